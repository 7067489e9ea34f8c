//! Decides from its health checks whether an updated server works.

use std::ops::Range;

use lvs_core::time::Time;
use lvs_protocol::tcpcheck::RollState;

/// How often a timeout may start the settling of one server again.
const MAX_RESTARTS: u32 = 2;

/// The state of an updated server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Passing,
    /// An attempt has timed out, and its retry will decide.
    Retrying,
    Failed(Failure),
}

/// What is known about a failure even after the server has recovered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Failure {
    #[error("connection refused")]
    Refused,
    #[error("it went down")]
    WentDown,
    #[error("its checks keep timing out")]
    Timeouts,
    #[error("see 'tcpcheck status'")]
    Other,
}

/// Which responses with status 503 during a later update are failures of an updated server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Strictness {
    All,
    /// Those on its own port, where a proxy reports a crashed application. An agent on another port may report a donor.
    OwnPort,
    Lenient,
}

impl Strictness {
    pub(super) fn excuses_503(self, state: &RollState, since: Time) -> bool {
        match self {
            Self::All => false,
            Self::OwnPort => !is_after(state.history.own_503, since),
            Self::Lenient => true,
        }
    }
}

/// Returns the state of a server that has settled at `since`. Of its past failures, only the signs of a crash count,
/// because a long roll would otherwise fail on any sporadic error.
pub(super) fn after_settling(state: &RollState, since: Time) -> Verdict {
    let verdict = without_outages(state, since);
    let went_down = is_after(state.history.went_down, since);
    if went_down && verdict != Verdict::Failed(Failure::Refused) {
        return Verdict::Failed(Failure::WentDown);
    }
    verdict
}

/// Like [`after_settling`], but counts only refusals and present failures.
pub(super) fn without_outages(state: &RollState, since: Time) -> Verdict {
    let history = state.history;
    if is_after(history.latest.refusal, since) {
        Verdict::Failed(Failure::Refused)
    } else if state.is_passing {
        Verdict::Passing
    } else if history.is_only_slow {
        Verdict::Retrying
    } else {
        Verdict::Failed(Failure::Other)
    }
}

/// Returns true if a server began to respond with 503 during the `update` of another, has recovered, and has had no other
/// failure that counts after `since`. A replica does so while the updated one copies its data.
pub(super) fn has_only_paused(state: &RollState, since: Time, update: &Range<Time>) -> bool {
    let latest = state.history.latest;
    latest.first_503.is_some_and(|began| update.contains(&Time::from_nanos(began)))
        && !is_after(latest.down_without_503, since)
        && !matches!(without_outages(state, since), Verdict::Failed(_))
}

fn is_after(nanoseconds: Option<u64>, time: Time) -> bool {
    nanoseconds > Some(time.as_nanos())
}

/// The observation of a server that has just returned to service.
pub(super) struct Settling {
    resumed: Time,
    /// When the settling has last started.
    started: Time,
    restarts: u32,
    last_timeout: Option<u64>,
    /// True from a timeout until all checks pass again. One pause of the server may delay several checks.
    is_recovering: bool,
}

impl Settling {
    pub(super) fn new(state: &RollState, now: Time) -> Self {
        Self {
            resumed: now,
            started: now,
            restarts: 0,
            last_timeout: state.history.latest.single_timeout,
            is_recovering: false,
        }
    }

    /// Returns when the settling has last started.
    pub(super) fn started(&self) -> Time {
        self.started
    }

    /// Returns the server's state, and starts the settling again after a single timeout.
    pub(super) fn observe(&mut self, state: &RollState, now: Time) -> Verdict {
        let verdict = after_settling(state, self.resumed);
        if matches!(verdict, Verdict::Failed(_)) {
            return verdict;
        }
        let history = state.history;
        if is_after(history.latest.other, self.resumed) {
            return Verdict::Failed(Failure::Other);
        }
        if history.latest.single_timeout > self.last_timeout && !self.is_recovering {
            if self.restarts == MAX_RESTARTS {
                return Verdict::Failed(Failure::Timeouts);
            }
            self.restarts += 1;
            self.started = now;
            self.is_recovering = true;
        }
        self.last_timeout = history.latest.single_timeout;
        self.is_recovering &= !state.is_passing;
        verdict
    }
}

#[cfg(test)]
mod tests {
    use lvs_protocol::tcpcheck::{CheckHistory, FailureTimes};

    use super::*;

    fn passing_after(latest: FailureTimes) -> RollState {
        let history = CheckHistory { latest, ..CheckHistory::default() };
        RollState { is_passing: true, history, ..RollState::default() }
    }

    fn timed_out(time: u64, has_recovered: bool) -> RollState {
        let latest = FailureTimes { single_timeout: Some(time), ..FailureTimes::default() };
        let history = CheckHistory { latest, is_only_slow: !has_recovered, ..CheckHistory::default() };
        RollState { is_passing: has_recovered, history, ..RollState::default() }
    }

    fn at(nanoseconds: u64) -> Time {
        Time::from_nanos(nanoseconds)
    }

    #[test]
    fn third_pause_fails_the_settling_however_many_checks_each_delays() {
        let mut settling = Settling::new(&timed_out(5, true), at(10));
        for pause in [20, 30] {
            assert_eq!(settling.observe(&timed_out(pause, false), at(pause)), Verdict::Retrying);
            assert_eq!(settling.observe(&timed_out(pause + 1, true), at(pause + 2)), Verdict::Passing);
            assert_eq!(settling.started(), at(pause));
        }
        assert_eq!(settling.observe(&timed_out(40, true), at(41)), Verdict::Failed(Failure::Timeouts));
    }

    #[test]
    fn past_error_counts_only_while_settling() {
        let state = passing_after(FailureTimes { other: Some(20), ..FailureTimes::default() });
        assert_eq!(Settling::new(&state, at(10)).observe(&state, at(30)), Verdict::Failed(Failure::Other));
        assert_eq!(after_settling(&state, at(10)), Verdict::Passing);
    }

    #[test]
    fn crash_counts_unless_it_precedes_the_settling() {
        let refused = passing_after(FailureTimes { refusal: Some(20), ..FailureTimes::default() });
        let history = CheckHistory { went_down: Some(20), ..CheckHistory::default() };
        let was_down = RollState { history, ..refused.clone() };
        for (state, failure) in [(refused, Failure::Refused), (was_down, Failure::WentDown)] {
            assert_eq!(after_settling(&state, at(10)), Verdict::Failed(failure));
            assert_eq!(after_settling(&state, at(30)), Verdict::Passing);
        }
    }

    #[test]
    fn pause_must_begin_during_the_update_and_hide_no_other_failure() {
        let pause = FailureTimes { first_503: Some(25), other: Some(35), ..FailureTimes::default() };
        for (state, expected) in [
            (passing_after(pause), true),
            (passing_after(FailureTimes { refusal: Some(5), down_without_503: Some(5), ..pause }), true),
            (passing_after(FailureTimes { first_503: Some(15), ..pause }), false),
            (passing_after(FailureTimes { first_503: Some(31), ..pause }), false),
            (passing_after(FailureTimes { first_503: None, ..pause }), false),
            (passing_after(FailureTimes { refusal: Some(22), ..pause }), false),
            (passing_after(FailureTimes { down_without_503: Some(22), ..pause }), false),
            (RollState { is_passing: false, ..passing_after(pause) }, false),
        ] {
            assert_eq!(has_only_paused(&state, at(10), &(at(20)..at(30))), expected, "{state:?}");
        }
    }
}
