//! The host's firewall: listing its rules, parsing them, and predicting whether they drop a packet.

pub(crate) mod access;
pub(crate) mod fixes;
mod iptables;
mod listing;
mod nft;
mod packet;
pub(crate) mod placement;
mod port_sets;
mod rule;
mod ruleset;
mod values;
mod verdict;
mod vrrp;

pub use listing::{Rulesets, rulesets};
pub use packet::{ConnectionState, Inbound};
pub use rule::{Action, Rule};
pub use ruleset::{Chain, Ruleset, Syntax};
pub use values::Field;
pub use verdict::{Dropped, Translation};
pub(crate) use vrrp::dropped_advertisements;
pub use vrrp::{Packet, allow_vrrp, dropped_by, dropped_vrrp};

#[cfg(test)]
mod property_tests;
#[cfg(test)]
mod tests;
