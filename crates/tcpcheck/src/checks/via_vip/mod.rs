//! The checks that send raw Ethernet frames: the probe of the VIP on a real server, and the ARP query of a host.

pub(crate) mod arp_waiters;
mod destinations;
mod host_queries;
mod lan;
pub(crate) mod source_address;
mod syn_probes;
mod vip_history;
mod vip_trust;

pub(crate) use host_queries::HostQuery;
pub(crate) use lan::Obstacle;
pub(crate) use syn_probes::{FrameProbes, RETRANSMIT_INTERVAL, first_retransmission, is_permitted};
pub(crate) use vip_trust::VipTrust;
