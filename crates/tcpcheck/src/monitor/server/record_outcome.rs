//! Updates the state of real servers from the outcome of a check attempt.

use lvs_core::addr::Endpoint;
use lvs_core::time::Time;

use super::real_server::Failure;
use crate::checks::outcome::{Outcome, Reason};
use crate::checks::up_down_state::Verdict;
use crate::config::build_checks::ServerId;
use crate::config::options::FailOpen;
use crate::monitor::check::{spread_checks, standby_checks};
use crate::monitor::effects::OutcomeEffects;
use crate::monitor::event::EventKind;
use crate::monitor::{Monitor, MonitoredCheck};

impl MonitoredCheck {
    /// Returns why this check considers the server down, if it does.
    fn down_reason(&self) -> Option<Reason> {
        match self.attempts.last() {
            _ if self.state.is_up() => None,
            Some(Outcome::Fail(why)) => Some(why.clone()),
            _ => Some(Reason::Unknown),
        }
    }
}

impl Monitor {
    /// Records the outcome of an attempt. Returns what the daemon must do at once.
    pub(crate) fn observe(&mut self, check: u32, outcome: Outcome, now: Time) -> OutcomeEffects {
        let mut effects = OutcomeEffects::default();
        self.record_response_time(check, &outcome);
        self.count_attempt(check, &outcome);
        let Some(watched) = self.checks.get_mut(check) else { return effects };
        watched.vip_trust.expire(now);
        let was_due = watched.state.due();
        let was_up = watched.state.is_up();
        let verdict = watched.state.observe(&outcome, now);
        let mut changed = matches!(verdict, Some(Verdict::Up | Verdict::Down));

        if let Outcome::Pass { weight, .. } = outcome {
            changed |= weight != watched.weight;
            watched.weight = weight;
        }

        let has_passed = matches!(outcome, Outcome::Pass { .. });
        let changes =
            watched.attempts.record(outcome, watched.key.schedule.retries, watched.state.is_up(), now);
        let servers = watched.servers.clone();
        let is_implicit_probe = watched.key.task.needs_proof();
        // A pass clears a suspicion, and a failure strengthens it.
        if let Some(reason) = watched.suspicion.take() {
            self.set_suspicion(check, (!has_passed).then_some(*reason));
        }

        // The next daemon must know which of these probes keep a server out.
        self.services.is_unsaved |= changed && is_implicit_probe;

        for &id in &servers {
            standby_checks::start(
                &mut self.checks,
                self.services.server(id),
                check,
                was_up,
                now,
                &mut effects.standby_starts,
            );
            let has_other_checks = self.review_probe(id, check, &mut effects.probe_warnings);
            // A new server is already up, but its first pass lets it replace a kept one.
            let may_replace_kept = changes.affects_last_server && self.services[id.vs].has_kept_server();
            if changed || has_other_checks || may_replace_kept {
                self.update(id, now);
            }
            self.review_fail_open(id, check, changes.affects_fail_open, now);
            self.report_confirmed_state(id);
        }

        if has_passed {
            spread_checks::spread(&mut self.checks, &self.services, check, was_due, now);
        }
        let due = self.checks.get(check).map(|watched| watched.state.due());
        if let Some(Verdict::Held(rest)) = verdict {
            for &id in &servers {
                self.add_event(id.vs, EventKind::Held(id, self.endpoint(id), rest));
            }
        }

        self.deferred.release(check, &self.checks, &mut self.services, now);
        let is_idle = standby_checks::idle_if_unneeded(&mut self.checks, &self.services, check, now);
        if self.checks.is_needed(check) && !is_idle {
            effects.next_attempt = due;
        }
        effects
    }

    /// Updates the counters of all attempts. A failure counts only if its check decides for a server.
    fn count_attempt(&mut self, number: u32, outcome: &Outcome) {
        let Some(check) = self.checks.get(number) else { return };
        match outcome {
            Outcome::Pass { latency, .. } => self.checks.latencies.add(*latency),
            Outcome::Fail(_) => {
                let counts = |id: &ServerId| self.server(*id).checks().any(|own| own == number);
                self.checks.failures += u64::from(check.servers.iter().any(counts));
            }
            Outcome::Unknown(_) => {}
        }
    }

    /// Updates the inputs of `--fail-open` after an attempt, and marks the service if the rule may decide differently.
    fn review_fail_open(&mut self, id: ServerId, check: u32, has_new_response: bool, now: Time) {
        if self.options.fail_open == FailOpen::Unavailable {
            return;
        }
        self.last_outcome_at = now;
        self.review_steadiness(id, check, now);
        self.review_recovery(id, now);
        if has_new_response && self.services[id.vs].may_fail_open() {
            self.services.edit(id.vs);
        }
    }

    /// The address and port of a real server in the configuration.
    pub(crate) fn endpoint(&self, id: ServerId) -> Endpoint {
        *self.services.configured(id).endpoint
    }

    /// Sets the state of a real server from its checks.
    fn update(&mut self, id: ServerId, now: Time) {
        let up = self.checks_of(id).all(|c| c.state.is_up());
        let weight = self.weight(id);
        // With `alpha`, there is nothing to report until all checks have passed or one has failed.
        let is_open = !up && self.checks_of(id).all(|c| !matches!(c.attempts.last(), Some(Outcome::Fail(_))));
        let server = self.services.edit_server(id);
        let has_changed = server.health().up != up || server.is_unproven() && !is_open;
        server.set_checked(up, weight, server.is_unproven() && is_open);
        if has_changed {
            self.changed_state(id, now);
        }
    }

    /// Returns why a real server is down, if it is. A failed check is a better reason than one that has not run yet.
    pub(in crate::monitor) fn down_reason(&self, id: ServerId) -> Option<Reason> {
        self.checks_of(id).filter_map(MonitoredCheck::down_reason).min_by_key(|why| *why == Reason::Unknown)
    }

    /// Describes the outage of a real server that has just gone down. Returns `None` if it is up, or had no clients.
    fn failure(&self, id: ServerId) -> Option<Failure> {
        let server = self.server(id);
        let weight = *self.services.configured(id).weight;
        if !server.serves() || server.health().drained || weight == 0 {
            return None;
        }
        let down = self.checks_of(id).filter(|check| !check.state.is_up());
        let began = down.filter_map(|check| check.state.failing_since()).min()?;
        Some(Failure { began, was_healthy: server.has_passed_all(&self.checks) })
    }

    /// Records that a real server went up or down, updates its slow start, and adds the event.
    pub(in crate::monitor) fn changed_state(&mut self, id: ServerId, now: Time) {
        let reason = self.down_reason(id);
        let endpoint = self.endpoint(id);
        let failure = self.failure(id);
        let server = self.services.edit_server(id);
        server.set_failure(failure);
        if let Some(whole) = self.options.slow_start {
            // A kept server already carries its full load, which the others could not take.
            let is_warm = server.health().kept && self.options.fail_open == FailOpen::On;
            server.set_share(self.slow_starts.changed(id, reason.is_none() && !is_warm, now, whole));
        }
        server.record_transition(reason.clone(), now);
        let is_deferred = self.deferred.contains(id.vs);
        let kind = match reason {
            Some(why) => {
                self.services.forget_manual_edits(id);
                EventKind::Down(id, endpoint, why)
            }
            None if is_deferred && server.died().is_none() => return self.deferred.passed.push(id),
            None => EventKind::Up(id, endpoint),
        };
        self.add_event(id.vs, kind);
    }
}
