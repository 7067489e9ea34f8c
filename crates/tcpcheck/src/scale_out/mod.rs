//! Running several active directors (`--announce`, `--by-vip`).
//!
//! [`announce_interface`] puts VIPs on the interface when the daemon's `Announcement` decides so, and [`sync_daemon_rules`]
//! plans the directors' connection sync. [`by_vip`] limits the table to the local VIPs.

pub(crate) mod announce_interface;
pub(crate) mod by_vip;
pub(crate) mod sync_daemon_rules;
