//! Decides whether a check is overdue, for `--suspect-after`.

use std::collections::VecDeque;
use std::time::Duration;

use crate::checks::outcome::Outcome;

/// The number of recent passes that show how long a check usually takes.
const REMEMBERED_PASSES: usize = 10;
/// An overdue attempt has been open for this many times as long as the slowest of those passes.
const SLOWDOWN_FACTOR: u32 = 3;

/// How quickly a check is answered, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Pace {
    /// The latest attempt has passed within the limit, and the open one has not reached it.
    Quick,
    /// The check is not known to be quick, and is not overdue.
    Slow,
    /// An attempt has waited for this long, which exceeds both the limit and the check's usual time. None has passed since.
    Overdue(Duration),
}

/// How long the recent attempts of one check have taken.
#[derive(Debug, Default)]
pub(crate) struct ResponseTimes {
    /// The durations of the latest passes, from old to new.
    passes: VecDeque<Duration>,
    /// The longest wait of an attempt since the latest pass, including the open attempt.
    longest_wait: Duration,
    has_failed: bool,
}

impl ResponseTimes {
    /// Records for how long the open attempt has waited so far.
    pub(crate) fn record_wait(&mut self, waited: Duration) {
        self.longest_wait = self.longest_wait.max(waited);
    }

    /// Records the end of an attempt.
    pub(crate) fn record_outcome(&mut self, outcome: &Outcome) {
        match outcome {
            Outcome::Pass { latency, .. } => {
                if self.passes.len() == REMEMBERED_PASSES {
                    self.passes.pop_front();
                }
                self.passes.push_back(*latency);
                (self.longest_wait, self.has_failed) = (Duration::ZERO, false);
            }
            Outcome::Fail(_) => self.has_failed = true,
            Outcome::Unknown(_) => {}
        }
    }

    /// Rates the check for a service whose `--suspect-after` is `limit`.
    pub(crate) fn pace(&self, limit: Duration) -> Pace {
        if self.longest_wait >= limit {
            let slowest = self.passes.iter().max().copied().unwrap_or_default();
            let is_unusual = self.longest_wait >= slowest * SLOWDOWN_FACTOR;
            return if is_unusual { Pace::Overdue(self.longest_wait) } else { Pace::Slow };
        }

        match self.passes.back() {
            Some(latest) if *latest <= limit && !self.has_failed => Pace::Quick,
            _ => Pace::Slow,
        }
    }
}

impl Pace {
    pub(crate) fn is_overdue(self) -> bool {
        matches!(self, Self::Overdue(_))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::outcome::Reason;

    fn ms(count: u64) -> Duration {
        Duration::from_millis(count)
    }

    /// Returns the pace for a limit of 500 ms. In `history`, a number is a pass that took so many milliseconds, and one with
    /// `+` is the wait of an open attempt.
    fn pace(history: &str) -> Pace {
        let mut times = ResponseTimes::default();
        for word in history.split_whitespace() {
            match word {
                "fail" => times.record_outcome(&Outcome::Fail(Reason::SlowPage)),
                "unknown" => times.record_outcome(&Outcome::Unknown(Reason::Source)),
                _ if word.starts_with('+') => times.record_wait(ms(word.parse().unwrap())),
                _ => times.record_outcome(&Outcome::pass(ms(word.parse().unwrap()))),
            }
        }
        times.pace(ms(500))
    }

    #[test]
    fn attempt_is_overdue_after_the_limit_and_three_times_the_slowest_recent_pass() {
        let overdue = |waited| Pace::Overdue(ms(waited));
        for (history, expected) in [
            ("", Pace::Slow),
            ("+500", overdue(500)),
            ("5", Pace::Quick),
            ("5 +499", Pace::Quick),
            ("5 +500", overdue(500)),
            ("500", Pace::Quick),
            ("501", Pace::Slow),
            ("2000 5", Pace::Quick),
            ("400 5 +1199", Pace::Slow),
            ("400 5 +1200", overdue(1200)),
            ("400 5 5 5 5 5 5 5 5 5 +500", Pace::Slow),
            ("400 5 5 5 5 5 5 5 5 5 5 +500", overdue(500)),
            ("5 fail", Pace::Slow),
            ("5 unknown", Pace::Quick),
            ("5 +3000 fail +100", overdue(3000)),
            ("5 +600 unknown", overdue(600)),
            ("5 +3000 fail 5", Pace::Quick),
            ("5 +600 700", Pace::Slow),
        ] {
            assert_eq!(pace(history), expected, "{history}");
        }
    }
}
