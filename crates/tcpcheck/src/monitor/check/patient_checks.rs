//! Distinguishes slow servers from hung ones at the end of a peak, for `--fail-open`.
//!
//! A patient check is an extra attempt with a longer timeout. It never changes whether a server is up.

use std::time::Duration;

use lvs_protocol::tcpcheck::Symptom;

use crate::checks::outcome::Outcome;
use crate::config::build_checks::ServerId;
use crate::config::options::FailOpen;
use crate::monitor::CheckSet;
use crate::monitor::server::steadiness::Recovery;
use crate::monitor::{Monitor, MonitoredServer};

/// Clients commonly give up after 10 s, so a server that is slower than this is of little use to them.
const MIN_TIMEOUT: Duration = Duration::from_secs(8);

/// Returns true if a server has failed the latest patient check of one of its checks.
pub(in crate::monitor) fn has_missed(server: &MonitoredServer, checks: &CheckSet) -> bool {
    let mut own = checks.of(server);
    own.any(|check| check.attempts.has_missed_patient_check())
}

impl Monitor {
    /// Returns the timeout of the patient check that this check needs now, if it needs one.
    pub(crate) fn patient_timeout(&self, number: u32) -> Option<Duration> {
        let check = self.checks.get(number)?;
        if self.options.fail_open != FailOpen::On || check.attempts.recent().symptom != Some(Symptom::Slow) {
            return None;
        }

        let is_needed = check.servers.iter().any(|id| self.may_leave_soon(*id));
        is_needed.then(|| check.state.timeout().max(MIN_TIMEOUT))
    }

    /// Returns true if a server is kept, and its peak is ending or over. Earlier checks would only add load.
    fn may_leave_soon(&self, id: ServerId) -> bool {
        let (service, server) = (&self.services[id.vs], self.server(id));
        if !server.health().kept || !server.is_qualified() {
            return false;
        }
        !service.is_in_peak() || service.servers().any(|(.., other)| other.recovery() != Recovery::None)
    }

    /// Records the outcome of a patient check.
    pub(crate) fn observe_patient_check(&mut self, number: u32, outcome: &Outcome) {
        let Some(check) = self.checks.get_mut(number) else { return };
        let has_missed = match outcome {
            Outcome::Pass { .. } => false,
            Outcome::Fail(_) => true,
            Outcome::Unknown(_) => return,
        };

        if check.attempts.record_patient_check(has_missed) {
            for id in &check.servers {
                self.services.edit(id.vs);
            }
        }
    }
}
