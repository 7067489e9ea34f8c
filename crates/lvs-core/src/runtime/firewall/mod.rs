//! The host's firewall: listing its rules, parsing them, and predicting whether they drop a packet.

mod access;
mod fixes;
mod iptables;
mod later_packets;
mod listing;
mod nft;
mod packet;
mod placement;
mod port_sets;
mod rule;
mod ruleset;
mod service;
mod values;
mod verdict;
mod vrrp;

pub use access::{AllowList, allow_list};
pub use fixes::{UfwLine, iptables_program};
pub use later_packets::singles_out_later_packets;
pub use listing::{Rulesets, rulesets};
pub use packet::{ConnectionState, Inbound};
pub use placement::{Position, drops_unlisted_traffic, end_of_specific_rules};
pub use rule::{Action, Rule};
pub use ruleset::{Chain, Ruleset, Syntax};
pub use service::{Service, Stage};
pub use values::Field;
pub use verdict::{Dropped, Translation};
pub use vrrp::allow_vrrp;
pub(crate) use vrrp::dropped_advertisements;

#[cfg(test)]
mod property_tests;
#[cfg(test)]
mod tests;
