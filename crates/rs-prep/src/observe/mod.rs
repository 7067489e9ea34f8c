//! Gathers the inputs of `check`: listeners, routes, gateways, firewall rules and boot files.

pub(crate) mod boot_config;
pub(crate) mod caller;
mod collect;
pub(crate) mod gateway_arp_query;
pub(crate) mod nat_reply_path;
pub(crate) mod persisted;
pub(crate) mod route_lookups;

pub(crate) use collect::{LENIENT_CONNTRACK, Observed, listeners, observe};
