//! Scenarios in which a health checker could hurt a site, run with real traffic against tcpcheck and keepalived at once.
//!
//! Both programs get the same configuration text and check the same real servers, but each director has its own clients. Each
//! [`Scenario`] is one virtual server, so several run concurrently in one [`play`].

pub mod catalog;
mod clients;
mod faulty_server;
mod probe_counter;
mod runner;
mod scenario;

pub use clients::Impact;
pub use runner::{Comparison, play};
pub use scenario::Scenario;
