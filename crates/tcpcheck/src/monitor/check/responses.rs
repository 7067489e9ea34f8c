//! Determines whether a server that fails its checks still responds.

use lvs_protocol::tcpcheck::Symptom;

use crate::checks::Task;
use crate::checks::outcome::{Outcome, Reason};
use crate::monitor::{MonitoredCheck, MonitoredServer};

/// A kept server counts as unreachable after this many consecutive attempts without a connection.
const MAX_UNCONNECTED: u8 = 3;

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
    pub(in crate::monitor) fn of(server: &MonitoredServer, checks: &[Option<MonitoredCheck>]) -> Self {
        let mut worst = Self::Passing;
        for check in server.checks().flat_map(|number| &checks[number as usize]) {
            let RecentAttempts { has_outcome, symptom, unconnected } = check.recent;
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

/// A summary of a check's attempts since it last passed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::monitor) struct RecentAttempts {
    has_outcome: bool,
    /// The worst symptom of the attempts that connected.
    symptom: Option<Symptom>,
    /// The consecutive attempts without a connection, up to [`MAX_UNCONNECTED`].
    unconnected: u8,
}

impl RecentAttempts {
    /// Adds an attempt. Returns true if that has changed the summary.
    pub(in crate::monitor) fn record(&mut self, outcome: &Outcome) -> bool {
        let (symptom, unconnected) = match outcome {
            Outcome::Unknown(_) => return false,
            Outcome::Pass { .. } => (None, 0),
            Outcome::Fail(Reason::Answer(_)) => (Some(Symptom::Error), 0),
            Outcome::Fail(Reason::SlowPage | Reason::SlowReply(_)) => {
                (self.symptom.or(Some(Symptom::Slow)), 0)
            }
            Outcome::Fail(_) => (self.symptom, (self.unconnected + 1).min(MAX_UNCONNECTED)),
        };
        let next = Self { has_outcome: true, symptom, unconnected };
        std::mem::replace(self, next) != next
    }
}

/// Returns true if a check of the server has got an error since it last passed, even if the server is unreachable now.
pub(in crate::monitor) fn has_error(server: &MonitoredServer, checks: &[Option<MonitoredCheck>]) -> bool {
    let mut own = server.checks().flat_map(|number| &checks[number as usize]);
    own.any(|check| check.recent.symptom == Some(Symptom::Error))
}

/// Returns true if a server responds, even if with an error. `allows_retries` overlooks the latest attempts without a response.
pub(in crate::monitor) fn responds(
    server: &MonitoredServer,
    checks: &[Option<MonitoredCheck>],
    allows_retries: bool,
) -> bool {
    let mut has_response = false;
    for check in server.checks().flat_map(|number| &checks[number as usize]) {
        let allowed = if allows_retries { check.key.schedule.retries } else { 0 };
        let is_request = !matches!(*check.key.task, Task::Tcp(_) | Task::Vip(_) | Task::Ping(_));
        if check.unanswered <= allowed {
            // A ping says nothing about the port.
            has_response |= !matches!(*check.key.task, Task::Ping(_));
        } else if !(is_request
            && matches!(check.last, Some(Outcome::Fail(Reason::TimedOut | Reason::SlowPage))))
        {
            // Only a health page may be slow, if another check shows that the port is open.
            return false;
        }
    }
    has_response
}

impl MonitoredCheck {
    /// Counts the attempts without a response, up to one more than the retries. Returns true if the count has changed.
    pub(in crate::monitor) fn count_unanswered(&mut self, outcome: &Outcome) -> bool {
        let count = match outcome {
            Outcome::Pass { .. } | Outcome::Fail(Reason::Answer(_)) => 0,
            Outcome::Fail(_) => self.unanswered.min(self.key.schedule.retries).saturating_add(1),
            Outcome::Unknown(_) => return false,
        };
        std::mem::replace(&mut self.unanswered, count) != count
    }
}
