//! Checks for tables that load successfully but would fail in operation.

mod collector;
mod hash_schedulers;
mod host_facts;
mod persistence_timeout;
mod real_servers;
mod unknown_scheduler;

pub use collector::warnings;
pub use host_facts::{Host, Reach};
