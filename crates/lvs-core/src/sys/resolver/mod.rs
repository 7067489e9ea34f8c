//! Host and service names, resolved by the C library (/etc/hosts, DNS, /etc/services).
//!
//! [`host`] and [`port`] resolve one name. [`batch`] finds the names of many addresses and ports at once.

pub mod batch;
mod lookup;
mod per_load;

pub use lookup::{System, ask_getent, host, port};
pub use per_load::Lookups;
