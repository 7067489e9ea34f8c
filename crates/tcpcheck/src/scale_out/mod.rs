//! Running several active directors (`--announce`, `--by-vip`).
//!
//! [`announce_interface`] puts VIPs on the interface when `daemon::announce_timing` decides so. [`mh_order`] gives all
//! directors the same `mh` table, and [`sync_daemon_rules`] plans their connection sync. [`by_vip`] limits the table to the
//! local VIPs.

pub(crate) mod announce_interface;
pub(crate) mod by_vip;
pub(crate) mod mh_order;
pub(crate) mod sync_daemon_rules;
