//! The invariants, as pure functions of what the operator ordered and what was observed.

mod agreement;
mod doctor;
mod election;
mod expected;
mod growth;
mod host_state;
pub(crate) mod jobs;
mod lifecycle;
mod probe;
mod shared_drains;
mod snapshot;
mod table;
mod violation;

pub use growth::{Trend, Usage};
pub use violation::{Invariant, Violation};

pub(crate) use doctor::{Diagnosis, check_alarm, outage};
pub(crate) use expected::{Expected, Outcome};
pub(crate) use growth::check_growth;
pub(crate) use lifecycle::{ExitContext, check_exit, check_stopped};
pub(crate) use probe::{Probe, had_no_reason_to_announce, probes};
pub(crate) use snapshot::{InstanceStatus, Rule, ServiceStatus, Snapshot};
pub(crate) use violation::check_converged;

#[cfg(test)]
mod tests;
