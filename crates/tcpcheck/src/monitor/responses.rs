//! Determines whether a server that fails its checks still responds.

use super::{MonitoredCheck, MonitoredServer};
use crate::checks::Task;
use crate::checks::outcome::{Outcome, Reason};

/// Returns true if a server responds, even if with an error. `allows_retries` overlooks the latest attempts without a response.
pub(super) fn responds(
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
    pub(super) fn count_unanswered(&mut self, outcome: &Outcome) -> bool {
        let count = match outcome {
            Outcome::Pass { .. } | Outcome::Fail(Reason::Answer(_)) => 0,
            Outcome::Fail(_) => self.unanswered.min(self.key.schedule.retries).saturating_add(1),
            Outcome::Unknown(_) => return false,
        };
        std::mem::replace(&mut self.unanswered, count) != count
    }
}
