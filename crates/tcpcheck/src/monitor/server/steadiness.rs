//! Tracks the recent results of each server for `--fail-open`. A peak begins when no server is steady, and ends when enough of
//! them have recovered.

use std::time::Duration;

use lvs_core::time::Time;

use crate::checks::outcome::Outcome;
use crate::config::build_checks::{ServerId, servers};
use crate::monitor::Monitor;

/// A server is steady once none of its retries has timed out for this long.
const STEADY_AFTER: Duration = Duration::from_secs(10);
/// A server has recovered once it has had clients, and passed every check, for this long. An idle server passes in any peak.
const RECOVERED_AFTER: Duration = Duration::from_secs(10);

impl Monitor {
    /// Updates the steadiness of a server after an attempt of its check `observed`.
    pub(super) fn review_steadiness(&mut self, id: ServerId, observed: u32, now: Time) {
        let (server, Some(check)) = (self.server(id), self.check(observed)) else { return };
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

    /// Updates whether a server has recovered, after an attempt of one of its checks.
    pub(super) fn review_recovery(&mut self, id: ServerId, now: Time) {
        let server = self.server(id);
        let config = &self.services[id.vs].config().real_servers[id.rs as usize];
        let has_clients = server.serves() && server.health().effective(config) > 0;
        let is_coping = has_clients && self.is_passing(id) && server.has_passed_all(&self.checks);
        let since = if is_coping { server.coping_since() } else { now };
        self.services.record_recovery(id, since, now.since(since) >= RECOVERED_AFTER);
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
