//! Rate limiting for repeated log messages.

use std::time::Duration;

use crate::time::Time;

/// A rate limiter that allows one event per interval and counts the suppressed ones.
#[derive(Clone, Copy, Debug, Default)]
pub struct RateLimiter {
    next_allowed: Option<Time>,
    suppressed: u64,
}

impl RateLimiter {
    /// The minimum time between two allowed events.
    pub const INTERVAL: Duration = Duration::from_secs(60);

    /// Records an event. If it may be logged, returns the number of events suppressed since the last allowed one.
    pub fn pass(&mut self, now: Time) -> Option<u64> {
        self.pass_all(1, now)
    }

    /// [`RateLimiter::pass`] for `count` events at once.
    pub fn pass_all(&mut self, count: u64, now: Time) -> Option<u64> {
        if self.next_allowed.is_some_and(|next_allowed| now < next_allowed) {
            self.suppressed += count;
            return None;
        }
        self.next_allowed = Some(now + Self::INTERVAL);
        Some(std::mem::take(&mut self.suppressed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn allows_one_event_per_interval_and_counts_the_rest() {
        let mut limiter = RateLimiter::default();
        let at = |s: u64| Time::ZERO + Duration::from_secs(s);
        assert_eq!(limiter.pass(at(0)), Some(0));
        assert_eq!((1..60).filter_map(|s| limiter.pass(at(s))).count(), 0);
        assert_eq!(limiter.pass(at(60)), Some(59));
        assert_eq!(limiter.pass_all(3, at(61)), None);
        assert_eq!(limiter.pass_all(2, at(120)), Some(3));
    }
}
