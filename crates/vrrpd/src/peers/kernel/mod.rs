//! The kernel's side of connection sync: its tables, its record format, and the roles and settings of its sync daemons.

pub(super) mod ipvs_table;
pub(super) mod listing;
pub(super) mod record;
pub(super) mod refresh_period;
pub(super) mod sync_daemon_roles;
pub(super) mod sync_threshold;
