//! Decides when the backup lists its table, and whether its templates count as correct.

use std::time::Duration;

use lvs_core::time::Time;

/// The pause between two rounds, in which the kernel processes the last records.
const MIN_PAUSE: Duration = Duration::from_millis(250);
/// Each round in a row that finds stale templates doubles the pause, up to this many times.
const MAX_SLOWDOWNS: u32 = 7;

/// Why a round is needed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Reason {
    /// The ledger has changed. Mostly a client has returned after its template had expired on both directors.
    Change,
    /// The master's whole table has arrived. The backup is not in sync until it has compared its own.
    Verification,
}

/// The schedule of the rounds. A round consists of one listing and the replacement of what it has found.
#[derive(Default)]
pub(super) struct Rounds {
    requested: Option<Reason>,
    running: Option<Reason>,
    /// The running round has found a stale template, or cannot rule one out.
    needs_repetition: bool,
    /// The number of rounds in a row that needed a repetition.
    repetitions: u32,
    last_end: Time,
}

impl Rounds {
    pub(super) fn request(&mut self, reason: Reason) {
        self.requested = self.requested.max(Some(reason));
    }

    /// Returns the start of the next round, or `None` if one is running or none is needed.
    pub(super) fn next_start(&self) -> Option<Time> {
        if self.is_running() {
            return None;
        }
        let slowdowns = if self.requested.is_some() { 0 } else { self.repetitions.checked_sub(1)? };
        Some(self.last_end + MIN_PAUSE * (1 << slowdowns.min(MAX_SLOWDOWNS)))
    }

    pub(super) fn start(&mut self) {
        self.running = Some(self.requested.take().unwrap_or(Reason::Verification));
    }

    /// Makes another round follow the running one.
    pub(super) fn repeat(&mut self) {
        self.needs_repetition = true;
    }

    /// Ends the running round. Returns true, once, if many rounds in a row have found stale templates.
    pub(super) fn end(&mut self, now: Time) -> bool {
        // New moves explain new stale templates, so they do not count as a failure.
        let step = u32::from(self.running == Some(Reason::Verification) || self.repetitions == 0);
        self.repetitions = if self.needs_repetition { self.repetitions.saturating_add(step) } else { 0 };
        (self.running, self.needs_repetition, self.last_end) = (None, false, now);
        step > 0 && self.repetitions == MAX_SLOWDOWNS
    }

    pub(super) fn is_running(&self) -> bool {
        self.running.is_some()
    }

    /// Returns true if the templates have been compared with the master's, and none is known to be stale.
    pub(super) fn is_settled(&self) -> bool {
        let is_verifying = self.requested.max(self.running) == Some(Reason::Verification);
        !is_verifying && !self.needs_repetition && self.repetitions == 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_round_that_starts_after_the_transfer_verifies_it() {
        let mut rounds = Rounds::default();
        rounds.request(Reason::Change);
        rounds.start();
        assert!(rounds.is_settled());
        rounds.request(Reason::Verification);
        rounds.end(Time::ZERO);
        rounds.start();
        assert!(!rounds.is_settled());
        rounds.end(Time::ZERO);
        assert_eq!((rounds.is_settled(), rounds.next_start()), (true, None));
    }

    #[test]
    fn futile_rounds_slow_down_and_warn_once_but_do_not_delay_the_next_move() {
        let (mut rounds, mut pauses, mut warnings) = (Rounds::default(), Vec::new(), 0);
        rounds.request(Reason::Change);
        for _ in 0..9 {
            rounds.start();
            rounds.repeat();
            warnings += u32::from(rounds.end(Time::ZERO));
            assert!(!rounds.is_settled());
            pauses.push(rounds.next_start().unwrap().since(Time::ZERO).as_secs());
        }
        assert_eq!((pauses, warnings), (vec![0, 0, 1, 2, 4, 8, 16, 32, 32], 1));

        rounds.request(Reason::Change);
        assert_eq!(rounds.next_start(), Some(Time::ZERO + MIN_PAUSE));
    }
}
