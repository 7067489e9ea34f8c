//! The host's network state, the steps that change it, and the kernel access for both.

pub(crate) mod arp_settings;
pub(crate) mod kernel;
pub(crate) mod run_steps;
mod snapshot;
pub(crate) mod step;
#[cfg(test)]
pub(crate) mod testing;
mod vrrp_daemons;

pub(crate) use snapshot::{Address, HostState, Nic, Route, Settings};
