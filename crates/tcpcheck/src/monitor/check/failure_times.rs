//! Records when and how each check last failed, so that a roll also learns of the failures between its requests.

use lvs_core::time::Time;
use lvs_protocol::tcpcheck::FailureTimes;

use crate::checks::outcome::{Outcome, Reason};
use crate::config::build_checks::ServerId;
use crate::monitor::{Monitor, MonitoredCheck};

impl MonitoredCheck {
    /// Records a failed attempt, after it has updated the state and before it becomes the last outcome.
    pub(in crate::monitor) fn record_failure(&mut self, reason: &Reason, now: Time) {
        let is_repeated = matches!(self.last, Some(Outcome::Fail(_)));
        let was_503 = matches!(&self.last, Some(Outcome::Fail(last)) if last.is_http_503());
        let times = self.failure_times.get_or_insert_default();
        let time = match reason {
            Reason::Refused | Reason::PortUnreachable => &mut times.refusal,
            _ if reason.is_timeout() && !is_repeated => &mut times.single_timeout,
            _ => &mut times.other,
        };
        *time = Some(now.as_nanos());
        if reason.is_http_503() && !was_503 {
            times.first_503 = Some(now.as_nanos());
        }
        if !reason.is_http_503() && !self.state.is_up() {
            times.down_without_503 = Some(now.as_nanos());
        }
    }

    /// Returns when the check last failed in each way.
    pub(crate) fn failure_times(&self) -> FailureTimes {
        self.failure_times.as_deref().copied().unwrap_or_default()
    }
}

impl Monitor {
    /// Returns true if a server is up, and each of its checks and fast probes that is failing has timed out.
    pub(crate) fn is_only_slow(&self, id: ServerId) -> bool {
        let has_error = |check: &MonitoredCheck| {
            matches!(&check.last, Some(Outcome::Fail(reason)) if !reason.is_timeout())
                || check.suspicion().is_some_and(|reason| !reason.is_timeout())
        };
        self.server(id).health().up && !self.checks_of(id).any(has_error)
    }
}
