//! Determines whether a server that fails its checks still responds.

use lvs_protocol::tcpcheck::Symptom;

use super::attempts::{MAX_UNCONNECTED, RecentAttempts};
use crate::checks::outcome::{Outcome, Reason};
use crate::config::build_checks::ServerId;
use crate::monitor::CheckSet;
use crate::monitor::{Monitor, MonitoredCheck, MonitoredServer};

/// How a server responds to its checks, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::monitor) enum Response {
    Passing,
    /// No attempt has finished yet.
    Unknown,
    Failing(Symptom),
    Unreachable,
}

impl Response {
    /// Returns the worst response among the checks that count for a server.
    pub(in crate::monitor) fn of(server: &MonitoredServer, checks: &CheckSet) -> Self {
        let mut worst = Self::Passing;
        for check in checks.of(server) {
            let RecentAttempts { has_outcome, symptom, unconnected } = check.attempts.recent();
            // One lost packet must not cut the connections of a kept server.
            let may_retry = check.state.is_up() || (server.health().kept && symptom.is_some());
            if unconnected == MAX_UNCONNECTED || (unconnected > 0 && !may_retry) {
                return Self::Unreachable;
            }
            worst = worst.max(match symptom {
                Some(symptom) => Self::Failing(symptom),
                None if has_outcome => Self::Passing,
                None => Self::Unknown,
            });
        }
        worst
    }

    pub(in crate::monitor) fn symptom(self) -> Option<Symptom> {
        if let Self::Failing(symptom) = self { Some(symptom) } else { None }
    }
}

/// Returns true if a check of the server has got an error since it last passed, even if the server is unreachable now.
pub(in crate::monitor) fn has_error(server: &MonitoredServer, checks: &CheckSet) -> bool {
    let mut own = checks.of(server);
    own.any(|check| check.attempts.recent().symptom == Some(Symptom::Error))
}

/// Returns true if a server responds, even if with an error. `allows_retries` overlooks the latest attempts without a response.
pub(in crate::monitor) fn responds(
    server: &MonitoredServer,
    checks: &CheckSet,
    allows_retries: bool,
) -> bool {
    let mut has_response = false;
    for check in checks.of(server) {
        let allowed = if allows_retries { check.key.schedule.retries } else { 0 };
        let is_request = check.key.task.tests_application() && !check.key.task.only_connects();
        if check.attempts.unanswered() <= allowed {
            has_response |= check.key.task.tests_application();
        } else if !(is_request
            && matches!(check.attempts.last(), Some(Outcome::Fail(Reason::TimedOut | Reason::SlowPage))))
        {
            // Only a health page may be slow, if another check shows that the port is open.
            return false;
        }
    }
    has_response
}

impl Monitor {
    /// Returns true if a check of another port than the server's own has taken it down with an answer, as the agent of a
    /// stale replica gives.
    pub(crate) fn is_rejected_by_agent(&self, id: ServerId) -> bool {
        self.checks_of(id).filter(|check| !check.state.is_up()).any(|check| {
            let has_answer =
                matches!(check.attempts.last(), Some(Outcome::Fail(reason)) if reason.is_response());
            has_answer && check.is_agent_of(self.endpoint(id))
        })
    }

    /// Returns true if a server is up, and each of its checks and fast probes that is failing has timed out.
    pub(crate) fn is_only_slow(&self, id: ServerId) -> bool {
        let has_error = |check: &MonitoredCheck| {
            matches!(check.attempts.last(), Some(Outcome::Fail(reason)) if !reason.is_timeout())
                || check.suspicion().is_some_and(|reason| !reason.is_timeout())
        };
        self.server(id).health().up && !self.checks_of(id).any(has_error)
    }
}
