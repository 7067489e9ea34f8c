//! The host's network state: addresses, VMACs, routes, rules, sysctls and sync daemons, and the sockets that vrrpd uses.
//!
//! The [`reconciler`] derives what the host should have from an instance, compares that with the [`snapshot`] of the kernel's
//! state, and applies the difference after every event and periodically. What vrrpd is about to
//! create is first written to the [`state_file`], so that [`leftovers`] can remove it after a crash.

pub mod addresses;
pub mod balancing;
pub mod error;
pub(crate) mod interface_and_source;
pub mod interface_sysctls;
pub mod leftovers;
pub mod reconciler;
pub mod routes;
pub mod snapshot;
pub mod sockets;
pub mod state_file;
pub mod sync_daemons;
pub mod up_down_delays;
pub(crate) mod vip_subnets;
pub mod vmac;
