//! The first stage of the monitor: what each check has shown, when it runs, and whether it counts for its servers.

pub(super) mod attempts;
pub(crate) mod changed_checks;
pub(super) mod check_set;
pub(crate) mod excused_failures;
pub(crate) mod ha_suspend;
pub(super) mod monitored_check;
pub(super) mod overdue_checks;
pub(super) mod patient_checks;
pub(crate) mod provisional_checks;
pub(super) mod responses;
pub(super) mod spread_checks;
pub(super) mod standby_checks;
pub(super) mod vip_probes;
