//! The up/down state machine of a health check: it counts retries and passes (`--rise`), and applies the hold-down.
//!
//! This module does no I/O. Outcomes and the current time are arguments.

use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use lvs_core::time::Time;

use crate::checks::outcome::Outcome;
use crate::checks::schedule::Schedule;

/// The state that a check assumes before its first attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum InitialState {
    /// The server is new. It counts as up, and its first failed attempt marks it down without retries.
    Assumed,
    /// The server was in the IPVS table at startup, so retries apply to its first failure.
    Alive,
    /// The server was missing from the IPVS table at startup.
    Dead,
    /// The server is new and has `alpha`, so it counts as down until it passes. As in keepalived, its first failure is
    /// reported as a down event.
    Unproven,
}

/// A state change of a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// The server came back up.
    Up,
    /// The server went down.
    Down,
    /// The server passes again, but the hold-down keeps it out for this much longer. Reported once per outage.
    Held(Duration),
}

/// The state of one check.
#[derive(Clone, Debug)]
pub(crate) struct CheckState {
    schedule: Arc<Schedule>,
    up: bool,
    /// True until the first attempt has finished. Until then, `up` is an assumption.
    assumed: bool,
    /// The number of consecutive failed attempts.
    failures: u32,
    /// When the first of the current consecutive failed attempts was due.
    failing_since: Time,
    /// The number of consecutive passed attempts.
    passes: u32,
    /// When a server that is down started to pass every attempt.
    passing_since: Option<Time>,
    /// True if [`Verdict::Held`] was already reported for the current outage.
    hold_reported: bool,
    /// The number of recent outages, which determines the hold-down time.
    outages: u32,
    /// When the server last went up or down.
    changed: Time,
    /// When the latest passed attempt began.
    last_pass_began: Time,
    /// When the latest failed attempt ended.
    last_failure: Time,
    due: Time,
    random: Rng,
}

impl CheckState {
    /// Creates the state of a new check. Its first attempt is due at a random time within the warmup, derived from `seed`.
    pub(crate) fn new(schedule: Arc<Schedule>, initial: InitialState, seed: u64, now: Time) -> Self {
        let mut random = Rng::with_seed(seed);

        let up = matches!(initial, InitialState::Assumed | InitialState::Alive);
        let due = schedule.first_attempt(up, now, &mut random);
        Self {
            schedule,
            up,
            assumed: matches!(initial, InitialState::Assumed | InitialState::Unproven),
            failures: 0,
            failing_since: now,
            passes: 0,
            passing_since: None,
            hold_reported: false,
            outages: 0,
            changed: now,
            last_pass_began: Time::ZERO,
            last_failure: Time::ZERO,
            due,
            random,
        }
    }

    /// Returns true if this check considers the server up.
    pub(crate) fn is_up(&self) -> bool {
        self.up
    }

    /// Returns true if the server counts as down only because no attempt has finished yet.
    pub(crate) fn is_unproven(&self) -> bool {
        !self.up && self.assumed
    }

    /// Returns true if a server that is down passes again and only needs more passes to reach `--rise`.
    pub(crate) fn is_rising(&self, now: Time) -> bool {
        !self.up && self.passes > 0 && self.held_down(now).is_none()
    }

    /// Returns true if the server is up, an attempt that began after `time` has passed, and none has failed since.
    pub(crate) fn has_passed_since(&self, time: Time) -> bool {
        self.up && self.failures == 0 && self.last_pass_began > time
    }

    /// Returns true if an attempt after `time` has passed, or has failed and left the server down.
    pub(crate) fn has_decided_since(&self, time: Time) -> bool {
        if self.failures == 0 { self.last_pass_began > time } else { !self.up && self.last_failure > time }
    }

    /// Makes the next attempt due now, unless one has failed after `time`. Retries keep their delay.
    pub(crate) fn hasten(&mut self, time: Time, now: Time) {
        if self.last_failure <= time {
            self.due = now;
        }
    }

    /// Returns when the latest passed attempt began.
    pub(crate) fn last_pass_began(&self) -> Time {
        self.last_pass_began
    }

    /// Returns when the next attempt should start.
    pub(crate) fn due(&self) -> Time {
        self.due
    }

    /// Returns the number of consecutive failed attempts.
    pub(crate) fn failures(&self) -> u32 {
        self.failures
    }

    /// Returns when the first of the current consecutive failed attempts was due, if the latest one has failed.
    pub(crate) fn failing_since(&self) -> Option<Time> {
        (self.failures > 0).then_some(self.failing_since)
    }

    /// The time from the start of the current series of failed attempts to the end of the latest one, while the server is up.
    pub(crate) fn failing_for(&self) -> Duration {
        if self.failures == 0 {
            return Duration::ZERO;
        }
        // A retry is due one retry delay after the end of the failed attempt.
        self.due.since(self.failing_since).saturating_sub(self.schedule.retry_delay)
    }

    /// Returns the remaining hold-down time of a server that passes again.
    pub(crate) fn held_down(&self, now: Time) -> Option<Duration> {
        let remaining = self.hold_down_time().checked_sub(now.since(self.passing_since?));
        remaining.filter(|remaining| !remaining.is_zero())
    }

    /// Returns the timeout of one attempt.
    pub(crate) fn timeout(&self) -> Duration {
        self.schedule.timeout
    }

    /// Replaces the schedule after a reload and keeps the health state.
    pub(crate) fn reschedule(&mut self, schedule: Arc<Schedule>, now: Time) {
        self.due = self.due.min(now + schedule.interval);
        self.schedule = schedule;
    }

    /// Sets the time of the next attempt, overriding the schedule.
    pub(crate) fn set_due(&mut self, when: Time) {
        self.due = when;
    }

    /// Restarts an idle check in place of another one, whose attempt at `failed_at` has failed. That attempt counts as the
    /// first failure, so that the late start does not delay the removal of a dead server.
    pub(crate) fn continue_after_failure(&mut self, is_up: bool, failed_at: Time, now: Time) {
        self.assumed &= !self.up && !is_up;
        self.up = is_up;
        (self.failures, self.failing_since) = (1, failed_at);
        (self.passes, self.passing_since) = (0, None);
        self.due = now;
    }

    /// Makes the next attempt due now, after a failed fast probe. Returns true if it did.
    ///
    /// It does so only if the configured retries span a whole interval. Otherwise a short outage that the regular
    /// attempts would have missed could remove the server.
    pub(crate) fn start_retries_early(&mut self, now: Time) -> bool {
        let Schedule { retry_delay, retries, interval, .. } = *self.schedule;
        let is_healthy = self.up && !self.assumed && self.failures == 0;
        let starts = is_healthy && retry_delay.saturating_mul(retries) >= interval;
        if starts {
            self.due = self.due.min(now);
        }
        starts
    }

    /// Records the outcome of an attempt, schedules the next one, and returns the resulting state change, if any.
    pub(crate) fn observe(&mut self, outcome: &Outcome, now: Time) -> Option<Verdict> {
        match outcome {
            Outcome::Unknown(_) => {
                self.due = now + self.schedule.short_interval();
                None
            }
            Outcome::Pass { latency, .. } => {
                self.last_pass_began = now - *latency;
                self.passed(now)
            }
            Outcome::Fail(_) => self.failed(now),
        }
    }

    fn hold_down_time(&self) -> Duration {
        self.schedule.hold_down.map_or(Duration::ZERO, |hold| hold.after_outage(self.outages))
    }

    fn passed(&mut self, now: Time) -> Option<Verdict> {
        self.failures = 0;
        self.assumed = false;
        self.passes = self.passes.saturating_add(1);
        if self.up {
            self.due = self.schedule.next_regular(self.due, now, &mut self.random);
            return None;
        }
        let passing = now.since(*self.passing_since.get_or_insert(now));
        if self.passes < self.schedule.rise || passing < self.hold_down_time() {
            self.due = now + self.schedule.interval_while_down();
            let remaining = self.held_down(now).filter(|_| !self.hold_reported);
            self.hold_reported |= remaining.is_some();
            return remaining.map(Verdict::Held);
        }
        self.up = true;
        self.changed = now;
        self.passing_since = None;
        self.due = self.schedule.next_regular(self.due, now, &mut self.random);
        Some(Verdict::Up)
    }

    fn failed(&mut self, now: Time) -> Option<Verdict> {
        self.last_failure = now;
        self.passes = 0;
        self.passing_since = None;
        if self.failures == 0 {
            self.failing_since = self.due;
        }
        self.failures = self.failures.saturating_add(1);
        if !self.up {
            self.due = now + self.schedule.interval_while_down();
            return std::mem::take(&mut self.assumed).then_some(Verdict::Down);
        }
        if !self.assumed && self.failures <= self.schedule.retries {
            self.due = now + self.schedule.retry_delay;
            return None;
        }
        let was_stable =
            self.schedule.hold_down.is_some_and(|hold| hold.resets_after(now.since(self.changed)));
        self.outages = if was_stable { 1 } else { self.outages.saturating_add(1) };
        self.up = false;
        self.hold_reported = false;
        self.assumed = false;
        self.changed = now;
        self.due = now + self.schedule.interval_while_down();
        Some(Verdict::Down)
    }
}

#[cfg(test)]
mod tests;
