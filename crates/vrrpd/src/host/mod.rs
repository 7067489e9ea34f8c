//! The host's network state: addresses, VMACs, routes, rules, sysctls and sync daemons, and the sockets that vrrpd uses.
//!
//! [`desired_state`] derives what the host should have from an instance, [`change_order`] compares that with the [`snapshot`] of
//! the kernel's state, and the [`reconciler`] applies the difference after every event and periodically. What vrrpd is about to
//! create is first written to the [`state_file`], so that [`leftovers`] can remove it after a crash.

pub mod addresses;
pub mod arp_rate_limit;
pub mod change_order;
pub mod desired_state;
pub mod error;
pub mod garp_sender;
pub(crate) mod interface_and_source;
pub mod interface_sysctls;
pub mod ipv6_ready;
pub mod leftovers;
pub mod network_io;
pub mod no_accept;
mod owner_state;
mod primary_address;
pub mod reconciler;
pub mod routes;
mod send_advert;
pub mod snapshot;
pub mod state_file;
pub mod sync_daemons;
pub mod up_down_delays;
pub mod vmac;
pub mod vmac_sysctls;
pub mod vrrp_sockets;
