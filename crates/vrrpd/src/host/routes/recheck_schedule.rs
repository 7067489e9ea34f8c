//! Rate-limits the check that routes and rules still exist. Each check runs `ip`, so related events are combined into one.

use std::time::Duration;

use lvs_core::time::Time;

/// Events within this window share one check.
const COALESCE_WINDOW: Duration = Duration::from_millis(20);
/// The shortest time between two checks.
const MIN_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Where `ip` is slow, the pause after a check is this multiple of its duration.
const PAUSE_FACTOR: u32 = 20;

/// Returns the pause after a check that lasted `took`.
fn pause_after(took: Duration) -> Duration {
    MIN_CHECK_INTERVAL.max(took * PAUSE_FACTOR)
}

/// The schedule of the next check that the installed routes and rules still exist.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Recheck {
    due: Option<Time>,
    not_before: Option<Time>,
}

impl Recheck {
    /// Requests a check after an event that may have removed a route or rule.
    pub(super) fn request(&mut self, now: Time) {
        let not_before = self.not_before.map_or(now, |not_before| now.max(not_before));
        self.due.get_or_insert(not_before.max(now + COALESCE_WINDOW));
    }

    /// Schedules another attempt after `ip` timed out or could not start. The long pause between slow checks does not apply,
    /// because the routes are known to be wrong.
    pub(super) fn retry(&mut self, now: Time, took: Duration) {
        let due = Some(now + MIN_CHECK_INTERVAL.max(took));
        *self = Self { due, not_before: due };
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        self.due
    }

    pub(super) fn is_due(&self, now: Time) -> bool {
        self.due.is_some_and(|due| due <= now)
    }

    /// Records that a check has finished, and how long it took.
    pub(super) fn done(&mut self, now: Time, took: Duration) {
        *self = Self { due: None, not_before: Some(now + pause_after(took)) };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_coalesced_and_rate_limited() {
        let at = |ms: u64| Time::ZERO + Duration::from_millis(ms);
        let checks = |took: u64| {
            let mut recheck = Recheck::default();
            let checks = (0..6000_u64).filter(|ms| {
                recheck.request(at(*ms));
                let due = recheck.is_due(at(*ms));
                if due {
                    recheck.done(at(*ms), Duration::from_millis(took));
                }
                due
            });
            let checks: Vec<u64> = checks.collect();
            assert!(recheck.deadline().is_some(), "the last request is still pending");
            checks
        };
        assert_eq!(checks(3), [20, 1020, 2020, 3020, 4020, 5020]);
        assert_eq!(checks(100), [20, 2020, 4020]);
    }

    #[test]
    fn timeout_does_not_delay_the_retry_by_a_minute() {
        let (mut recheck, took) = (Recheck::default(), Duration::from_secs(3));
        recheck.done(Time::ZERO, took);
        recheck.retry(Time::ZERO, took);
        assert_eq!(recheck.deadline(), Some(Time::ZERO + took));
    }
}
