//! `--via vip`: TCP checks of the VIP on a real server, sent as raw Ethernet frames.

pub(crate) mod arp_waiters;
mod destinations;
pub(crate) mod source_address;
mod syn_probes;
mod vip_history;
mod vip_trust;

pub(crate) use syn_probes::{FrameProbes, RETRANSMIT_INTERVAL, first_retransmission, permitted};
pub(crate) use vip_trust::VipTrust;
