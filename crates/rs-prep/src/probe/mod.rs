//! Network probes for `probe` and `heal`: which hosts answer for a VIP, and whether the real servers accept its traffic.

pub(crate) mod address_resolution;
mod advert_listener;
mod cache_repair;
pub(crate) mod findings;
pub(crate) mod instances;
pub(crate) mod networks;
pub mod packet_socket;
pub(crate) mod paths;
mod query_sender;
pub(crate) mod removed_servers;
mod stages;
pub(crate) mod survey;
mod syn_direct_routing;
mod syn_exchange;
pub(crate) mod syn_nat_tunnel;
pub(crate) mod targets;
pub(crate) mod timing;
mod vrrp_masters;

pub(crate) use stages::Probe;
