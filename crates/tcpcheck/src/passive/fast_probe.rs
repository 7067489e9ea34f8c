//! Fast probes: what is sent, what an outcome means, and how often a server may be probed.

use std::collections::HashMap;
use std::time::Duration;

use lvs_core::time::Time;

use crate::checks::Task;
use crate::checks::outcome::{Outcome, Reason};

/// How long a probe waits. A probe without a response is repeated once, so one lost packet has no effect.
pub(crate) const PROBE_TIMEOUT: Duration = Duration::from_millis(300);
/// The time between two series of probes, unless the first one confirmed a fault.
const BUDGET_PERIOD: Duration = Duration::from_secs(60);
/// The minimum time between two series of probes of one target after the first confirmed that the server had failed.
const BUDGET_PERIOD_AFTER_FAULT: Duration = Duration::from_secs(1);
/// The time from a real server's failed fast probe to its first recheck. It outlasts a typical restart.
const FIRST_RECHECK: Duration = Duration::from_secs(3);
/// The time between further rechecks of a real server that keeps failing its fast probes.
pub(crate) const RECHECK_INTERVAL: Duration = Duration::from_secs(10);

/// Limits the burst of probes when a flood stalls all servers of a large configuration.
pub(super) const MAX_NEW_SERIES_PER_SAMPLE: usize = 32;
/// The maximum number of targets that are probed at the same time.
pub(super) const MAX_SERIES: usize = 128;
/// When a server fails a fast probe, the other failed servers of its services are probed again, unless their last probe
/// is more recent than this.
pub(super) const FRESH_PROBE_AGE: Duration = Duration::from_secs(1);

/// Returns the fast probe for a check, if it has one. Only the server's kernel has to respond to a probe, so a slow
/// application cannot fail it.
pub(crate) fn for_check(check: &Task) -> Option<Task> {
    match check {
        Task::Tcp(_) | Task::Vip(_) | Task::Ping(_) => Some(check.clone()),
        Task::Http(http) => Some(Task::Tcp(http.dial.clone())),
        Task::Smtp(smtp) => Some(Task::Tcp(smtp.dial.clone())),
        Task::Udp(_) | Task::Dns(_) | Task::File(_) | Task::Bfd(_) | Task::Host(_) | Task::Misc(_) => None,
    }
}

/// The position of a fast probe in its series.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    First,
    /// The first probe, or a regular attempt in its place, got no response.
    Repeat,
    /// An earlier probe marked the server as suspected, and this one tests whether it has recovered.
    Recheck,
}

/// What to do after a fast probe, given its outcome.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// Stop probing, and do not suspect the server of being down.
    Clear,
    /// Probe again at once.
    Repeat,
    /// Suspect the server of being down. `is_confirmed` is true if it refused the connection or also failed a recheck.
    Suspect { reason: Reason, is_confirmed: bool, recheck_in: Duration },
}

impl Stage {
    pub(crate) fn step(self, outcome: &Outcome) -> Step {
        let suspect = |reason: &Reason| Step::Suspect {
            reason: reason.clone(),
            is_confirmed: *reason == Reason::Refused || self == Self::Recheck,
            recheck_in: if self == Self::Recheck { RECHECK_INTERVAL } else { FIRST_RECHECK },
        };
        match outcome {
            Outcome::Fail(reason @ Reason::Refused) => suspect(reason),
            Outcome::Fail(reason @ (Reason::TimedOut | Reason::Silent(_) | Reason::Unreachable)) => {
                if self == Self::First { Step::Repeat } else { suspect(reason) }
            }
            // Other errors, such as a missing source address, are no evidence about the server.
            _ => Step::Clear,
        }
    }
}

/// Limits how often stalled connections start a series of probes. Checks of the same port share one budget.
#[derive(Debug, Default)]
pub(crate) struct Budget {
    blocked_until: HashMap<Task, Time>,
}

impl Budget {
    pub(crate) fn allows(&self, probe: &Task, now: Time) -> bool {
        self.blocked_until.get(probe).is_none_or(|until| *until <= now)
    }

    pub(crate) fn spend(&mut self, probe: &Task, now: Time) {
        self.blocked_until.retain(|_, until| *until > now);
        self.blocked_until.insert(probe.clone(), now + BUDGET_PERIOD);
    }

    /// Shortens the wait before this target may be probed again. Called after a confirmed failure, so that the server's
    /// next failure is detected as quickly.
    pub(crate) fn refund(&mut self, probe: &Task, now: Time) {
        if let Some(until) = self.blocked_until.get_mut(probe) {
            *until = (*until).min(now + BUDGET_PERIOD_AFTER_FAULT);
        }
    }
}

#[cfg(test)]
mod tests {
    use lvs_core::addr::Endpoint;
    use lvs_core::sys::socket::tcp::Dial;

    use super::*;

    #[test]
    fn one_refusal_or_two_timeouts_make_a_suspect() {
        let suspect = |reason, is_confirmed, recheck_in| Step::Suspect { reason, is_confirmed, recheck_in };
        let (refused, silent) = (Outcome::Fail(Reason::Refused), Outcome::Fail(Reason::TimedOut));
        assert_eq!(Stage::First.step(&refused), suspect(Reason::Refused, true, FIRST_RECHECK));
        assert_eq!(Stage::First.step(&silent), Step::Repeat);
        assert_eq!(Stage::Repeat.step(&silent), suspect(Reason::TimedOut, false, FIRST_RECHECK));
        assert_eq!(Stage::Recheck.step(&silent), suspect(Reason::TimedOut, true, RECHECK_INTERVAL));
    }

    #[test]
    fn a_pass_or_a_local_error_ends_the_series() {
        let outcomes =
            [Outcome::pass(Duration::ZERO), Outcome::Fail(Reason::Source), Outcome::from_errno(24)];
        for stage in [Stage::First, Stage::Repeat, Stage::Recheck] {
            outcomes.iter().for_each(|outcome| assert_eq!(stage.step(outcome), Step::Clear, "{outcome:?}"));
        }
    }

    #[test]
    fn a_healthy_server_is_probed_once_a_minute_at_most() {
        let probe = Task::Tcp(Dial { to: Endpoint::new([10, 0, 0, 1], 80), source: None, reset: false });
        let at = |seconds| Time::ZERO + Duration::from_secs(seconds);
        let mut budget = Budget::default();
        assert!(budget.allows(&probe, at(0)));
        budget.spend(&probe, at(0));
        assert_eq!([59, 60].map(|s| budget.allows(&probe, at(s))), [false, true]);
        budget.refund(&probe, at(5));
        assert_eq!([5, 6].map(|s| budget.allows(&probe, at(s))), [false, true]);
    }
}
