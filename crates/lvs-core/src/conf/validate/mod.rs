//! The rules that involve several settings, several blocks or the host, with one module per subject.
//!
//! A rule reports a finding and may correct the configuration. `pass_order` runs most rules. The parser calls those that
//! need only one block as soon as it has read that block.

mod director_as_real_server;
pub(super) mod drop_invalid_blocks;
mod duplicate_blocks;
pub(super) mod duplicate_servers;
mod email;
mod firewall_drops_vrrp;
mod health_checks;
mod ineffective_trackers;
mod lvs_sync_daemon;
mod missing_on_host;
pub(super) mod pass_order;
pub(super) mod persistence;
pub(super) mod priority_and_preempt;
pub(super) mod protocol_and_scheduler;
pub(super) mod quorum;
mod readable_password;
pub(super) mod strict_mode;
mod sync_group_members;
mod sync_group_weights;
pub(super) mod track_references;
mod vips;
mod virtual_servers;
mod vmac_names;

pub use director_as_real_server::both_roles;
pub use vmac_names::avoid_vmac_names;

#[cfg(test)]
mod tests;
