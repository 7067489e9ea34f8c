//! The first stage of the monitor: what each check has shown, when it runs, and whether it counts for its servers.

pub(super) mod attempts;
mod changed_checks;
pub(crate) mod ha_suspend;
pub(super) mod overdue_checks;
pub(super) mod patient_checks;
pub(super) mod provisional_checks;
pub(super) mod responses;
mod spread_checks;
mod standby_checks;
pub(super) mod vip_probes;
