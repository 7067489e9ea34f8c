//! The directories for locks, sockets and state that must not outlive the network namespace.

mod expiry;
mod location;

pub use expiry::prepare;
pub use location::{Fallback, LVS, Location, VRRPD};
