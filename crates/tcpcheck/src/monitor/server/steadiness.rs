//! Tracks the recent results of each server for `--fail-open`. A peak begins when no server is steady, and ends when servers
//! have recovered.

use std::time::Duration;

use lvs_core::time::Time;

use crate::checks::outcome::Outcome;
use crate::config::build_checks::{ServerId, servers};
use crate::monitor::Monitor;

/// A server is steady once none of its retries has timed out for this long.
const STEADY_AFTER: Duration = Duration::from_secs(10);
const BRIEF_RECOVERY: Duration = Duration::from_secs(10);
/// A server that is added in a peak starts with an empty queue, and passes for longer than [`BRIEF_RECOVERY`].
const LASTING_RECOVERY: Duration = Duration::from_secs(20);

/// How long a server has been up, with clients and without a timed-out retry. An idle server passes in any peak.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::monitor) enum Recovery {
    None,
    /// Long enough to end a peak, if that holds for half of the servers.
    Brief,
    /// Long enough to end a peak alone.
    Lasting,
}

impl Recovery {
    fn after(time: Duration) -> Self {
        if time >= LASTING_RECOVERY {
            Self::Lasting
        } else if time >= BRIEF_RECOVERY {
            Self::Brief
        } else {
            Self::None
        }
    }
}

impl Monitor {
    /// Updates the steadiness of a server after an attempt of its check `observed`.
    pub(super) fn review_steadiness(&mut self, id: ServerId, observed: u32, now: Time) {
        let (server, Some(check)) = (self.server(id), self.checks.get(observed)) else { return };
        if !server.checks().any(|own| own == observed) {
            return;
        }
        // A single timeout is common on a server that carries the load of failed ones, and must not bring those back.
        let is_retry = check.state.failures() > 1 || !check.state.is_up();
        match check.attempts.last() {
            Some(Outcome::Fail(reason)) if reason.is_timeout() && is_retry => {
                self.services.record_slow_retry(id, now);
            }
            Some(Outcome::Pass { .. })
                if server.slow_at().is_some_and(|at| now.since(at) >= STEADY_AFTER) =>
            {
                self.services.edit_server(id).set_slow_at(None);
            }
            _ => {}
        }
    }

    /// Updates whether a server has recovered, after [`Self::review_steadiness`] has recorded the attempt.
    pub(super) fn review_recovery(&mut self, id: ServerId, now: Time) {
        let server = self.server(id);
        let config = self.services.configured(id);
        let has_clients = server.serves() && server.health().effective(config) > 0;
        let is_up = server.health().up && server.has_passed_all(&self.checks);
        let has_retry_timed_out = server.slow_at() == Some(now);
        let is_coping = is_up && has_clients && !has_retry_timed_out;
        let since = if is_coping { server.coping_since() } else { now };
        self.services.record_recovery(id, since, Recovery::after(now.since(since)));
    }

    /// Restores the steadiness after a restart: a service that has kept servers had no steady one.
    pub(in crate::monitor) fn restore_steadiness(&mut self, now: Time) {
        for (id, ..) in servers(&self.config) {
            if self.services[id.vs].has_kept_server() {
                self.services.record_slow_retry(id, now);
            }
        }
    }
}
