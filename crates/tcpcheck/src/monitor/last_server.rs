//! With `--rules`: selects the failed server that stays in the table because no other can take its clients. The check may be
//! wrong, and an empty service would certainly refuse them.

use std::cmp::Reverse;
use std::time::Duration;

use lvs_core::conf::model::RealServer;

use super::{MonitoredCheck, MonitoredServer, MonitoredService};
use crate::checks::Task;
use crate::checks::outcome::{Outcome, Reason};

/// Servers that began to fail within this time of each other probably share a cause, such as a dependency of the health page.
const COMMON_FAILURE_WINDOW: Duration = Duration::from_secs(10);

/// Returns the index of the server to keep, if no healthy one gets clients.
pub(super) fn select(service: &MonitoredService, checks: &[Option<MonitoredCheck>]) -> Option<u32> {
    let last = last_with_clients(service, checks)?;
    let server = service.server(last);
    // A server that is already kept gets its retries, so that one lost packet does not cut its connections.
    if responds(server, checks, server.health().kept) {
        return Some(last);
    }
    Some(replacement(service, checks).unwrap_or(last))
}

/// Returns the failed server that still gets clients, unless a healthy one can take them.
///
/// A kept server outlasts a graceful drain, since nothing could add it back afterwards. A new server replaces it only after
/// passing its checks.
fn last_with_clients(service: &MonitoredService, checks: &[Option<MonitoredCheck>]) -> Option<u32> {
    let mut failed = Vec::new();
    for (id, config, server) in service.servers() {
        let health = server.health();
        if *config.weight == 0 || health.removed || (health.drained && (health.up || !health.kept)) {
            continue;
        }
        if health.up && (!service.has_kept_server() || server.has_passed_all(checks)) {
            return None;
        }
        if !health.up && server.serves() {
            // Prefer the server that has been kept the longest, so that the choice is stable, and else the last to fail.
            let kept_since = health.kept.then_some(Reverse((server.changed(), id.rs)));
            failed.push((!health.drained, kept_since, server.changed(), id.rs));
        }
    }
    failed.into_iter().max().map(|(.., rs)| rs)
}

/// Returns a server that responds, and that was healthy until about the time of the service's latest failure. One that has been
/// failing for longer may do so on purpose, like the replica of a database.
fn replacement(service: &MonitoredService, checks: &[Option<MonitoredCheck>]) -> Option<u32> {
    let latest = service.servers().filter_map(|(.., server)| Some(server.failure()?.began)).max()?;
    let may_get_clients = |config: &RealServer, server: &MonitoredServer| {
        *config.weight > 0 && !server.health().drained && responds(server, checks, false)
    };
    let mut candidates = Vec::new();
    for (id, config, server) in service.servers() {
        let Some(failure) = server.failure().filter(|failure| failure.was_healthy) else { continue };
        if latest.since(failure.began) <= COMMON_FAILURE_WINDOW && may_get_clients(config, server) {
            candidates.push((failure.began, id.rs));
        }
    }
    candidates.into_iter().max().map(|(_, rs)| rs)
}

/// Returns true if a server responds, even if with an error. `allows_retries` overlooks the latest attempts without a response.
fn responds(server: &MonitoredServer, checks: &[Option<MonitoredCheck>], allows_retries: bool) -> bool {
    let mut has_response = false;
    for check in server.checks().flat_map(|number| &checks[number as usize]) {
        let allowed = if allows_retries { check.key.schedule.retries } else { 0 };
        let is_request = !matches!(*check.key.task, Task::Tcp(_) | Task::Vip(_) | Task::Ping(_));
        if check.unanswered <= allowed {
            // A ping says nothing about the port.
            has_response |= !matches!(*check.key.task, Task::Ping(_));
        } else if !(is_request && check.last == Some(Outcome::Fail(Reason::TimedOut))) {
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
