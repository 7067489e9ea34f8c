//! The timing of a check: interval, warmup, jitter, timeout and retries.

use std::fmt;
use std::time::Duration;

use fastrand::Rng;
use lvs_core::time::Time;

use crate::checks::hold_down::HoldDown;

/// Due times are rounded to a common grid, because starting many attempts in one burst is cheaper than waking up for each.
/// A check uses the coarsest grid that fits its interval. Each grid divides the coarser ones and the usual intervals.
const GRIDS: [Duration; 4] = [
    Duration::from_millis(50),
    Duration::from_millis(10),
    Duration::from_millis(5),
    Duration::from_millis(1),
];

/// The shortest time between attempts, so that zeros in the configuration do not cause a busy loop.
const MIN_INTERVAL: Duration = Duration::from_millis(10);

/// The timing of a check. Each field names the keyword or flag that sets it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Schedule {
    /// The time between regular attempts (`delay_loop`).
    pub interval: Duration,
    /// The timeout of one attempt (`connect_timeout`, `misc_timeout`).
    pub timeout: Duration,
    /// The number of retries after a failed attempt before the server goes down (`retry`, `nb_get_retry`).
    pub retries: u32,
    /// The time from the end of a failed attempt to the retry (`delay_before_retry`).
    pub retry_delay: Duration,
    /// The first attempt starts at a random time within this period (`warmup`).
    pub warmup: Duration,
    /// The number of consecutive passes that bring a server back up (`--rise`).
    pub rise: u32,
    /// Flap damping (`--hold-down`).
    pub hold_down: Option<HoldDown>,
    /// The maximum percentage of the interval by which an attempt starts early (`--jitter`).
    pub jitter_percent: u8,
}

impl Default for Schedule {
    /// keepalived's defaults for TCP_CHECK.
    fn default() -> Self {
        Self {
            interval: Duration::from_secs(60),
            timeout: Duration::from_secs(5),
            retries: 1,
            retry_delay: Duration::from_secs(1),
            warmup: Duration::from_secs(60),
            rise: 1,
            hold_down: None,
            jitter_percent: 5,
        }
    }
}

impl Schedule {
    /// The time between two attempts on a server that is down. It is no shorter than for a healthy server, so that a rate limit
    /// that admits the regular checks cannot keep the server down.
    pub(crate) fn interval_while_down(&self) -> Duration {
        self.interval.max(MIN_INTERVAL)
    }

    /// Returns the delay of an attempt that should run soon: the first one on a server that is down, or the one after a
    /// local error.
    pub(crate) fn short_interval(&self) -> Duration {
        self.retry_delay.min(self.interval).max(MIN_INTERVAL)
    }

    /// Returns the longest time until a server that refuses connections is removed.
    pub(crate) fn removal_if_refused(&self) -> Duration {
        self.interval + self.retry_delay * self.retries
    }

    /// Returns the longest time until a server that does not respond is removed.
    pub(crate) fn removal_if_silent(&self) -> Duration {
        self.removal_if_refused() + self.timeout * (self.retries + 1)
    }

    /// Returns a random time within the warmup. A server that is down gets a shorter warmup, so that it returns sooner.
    pub(super) fn first_attempt(&self, is_up: bool, now: Time, random: &mut Rng) -> Time {
        let warmup = if is_up { self.warmup } else { self.warmup.min(self.short_interval()) };
        self.on_grid(now, now + random_below(warmup, random))
    }

    /// Returns the next regular due time. It counts from the previous due time, so slow responses do not stretch the
    /// interval. Jitter spreads the checks, and only ever makes an attempt earlier.
    pub(super) fn next_regular(&self, previous: Time, now: Time, random: &mut Rng) -> Time {
        let max_jitter = self.interval.mul_f64(f64::from(self.jitter_percent) / 100.0);
        let gap = (self.interval - random_below(max_jitter, random)).max(MIN_INTERVAL);
        let next = if previous + gap > now { previous + gap } else { now + gap };
        self.on_grid(now, next)
    }

    /// Rounds `when` down to the common grid, by at most 1% of the interval and never to `now` or earlier.
    pub(crate) fn on_grid(&self, now: Time, when: Time) -> Time {
        let Some(grid) = GRIDS.into_iter().find(|grid| *grid * 100 <= self.interval) else { return when };
        let grid = grid.as_nanos() as u64;
        let back = Time::from_nanos(when.as_nanos() / grid * grid);
        if back > now { back } else { when }
    }
}

impl fmt::Display for Schedule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (refused, silent) = (self.removal_if_refused(), self.removal_if_silent());
        write!(f, "every {:?}, timeout {:?}, ", self.interval, self.timeout)?;
        write!(f, "retry {}, retry delay {:?}: ", self.retries, self.retry_delay)?;
        write!(f, "down after at most {refused:?} (refused) or {silent:?} (no response), ")?;
        write!(f, "up within {:?}", self.interval_while_down() * self.rise)?;
        match self.hold_down {
            Some(hold) => write!(f, ", held down for {:?} or more from its second outage on", hold.base),
            None => Ok(()),
        }
    }
}

/// Returns a random duration below `limit`, or zero if `limit` is zero.
fn random_below(limit: Duration, random: &mut Rng) -> Duration {
    let nanos = u64::try_from(limit.as_nanos()).unwrap_or(u64::MAX);
    Duration::from_nanos(random.u64(..nanos.max(1)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the due time 1237567 us after rounding to the grid for `interval` milliseconds.
    fn moved(interval: u64, now: u64) -> u64 {
        let schedule = Schedule { interval: Duration::from_millis(interval), ..Schedule::default() };
        let at = |us: u64| Time::from_nanos(us * 1000);
        schedule.on_grid(at(now), at(1_237_567)).as_nanos() / 1000
    }

    #[test]
    fn grid_advances_by_at_most_one_percent() {
        for interval in [60_000, 5000] {
            assert_eq!(moved(interval, 0), 1_200_000);
        }
        for interval in [4999, 1000] {
            assert_eq!(moved(interval, 0), 1_230_000);
        }
        for interval in [999, 500] {
            assert_eq!(moved(interval, 0), 1_235_000);
        }
        assert_eq!(moved(499, 0), 1_237_000);
        assert_eq!(moved(100, 0), 1_237_000);
        assert_eq!(moved(99, 0), 1_237_567);
    }

    #[test]
    fn grid_never_moves_into_the_past() {
        assert_eq!(moved(1000, 1_230_000), 1_237_567);
        assert_eq!(moved(1000, 1_229_999), 1_230_000);
    }
}
