//! Selects the nftables, iptables and arptables rules that affect a real server.

mod arp_rules;
mod classify;
mod dnat_rules;
mod mark_rules;
pub(crate) mod mark_targets;

pub(crate) use arp_rules::ArpRule;
pub(crate) use classify::{Rules, list_rules};
pub(crate) use dnat_rules::DnatRule;
pub(crate) use mark_rules::MarkRule;
