//! Measures how long each open attempt has waited for its server, for `--suspect-after`.
//!
//! The clock advances in steps, and a late step counts as at most two. A server is therefore not blamed for the time in
//! which this process was paused or busy, and could not even send its request.

use std::time::Duration;

use lvs_core::time::Time;

use super::timer_heap::Timers;

/// The number of steps in the shortest limit. A pause counts as at most half of that limit.
const STEPS_PER_LIMIT: u32 = 4;

/// The waits of the open attempts. An attempt that ends within one step is never reported.
#[derive(Debug, Default)]
pub(crate) struct WaitClock {
    /// `None` while the clock is off.
    step: Option<Duration>,
    /// When the current step of each attempt ends.
    timers: Timers,
    /// For each check, when the current step of its attempt began, and the wait until then.
    waits: Vec<(Time, Duration)>,
}

impl WaitClock {
    /// Sets the shortest wait that matters, or turns the clock off.
    pub(crate) fn set_limit(&mut self, limit: Option<Duration>) {
        match limit {
            Some(limit) => self.step = Some(limit / STEPS_PER_LIMIT),
            None => *self = Self::default(),
        }
    }

    /// Begins to measure an attempt, which has left the queue for descriptors.
    pub(super) fn start(&mut self, check: u32, now: Time) {
        let Some(step) = self.step else { return };
        let index = check as usize;
        if self.waits.len() <= index {
            self.waits.resize(index + 1, Default::default());
        }
        self.waits[index] = (now, Duration::ZERO);
        self.timers.set(check, now + step);
    }

    pub(super) fn stop(&mut self, check: u32) {
        self.timers.remove(check);
    }

    /// Returns when [`Self::pop_wait`] should run next.
    pub(crate) fn deadline(&self) -> Option<Time> {
        self.timers.next()
    }

    /// Returns a check whose attempt has waited for another step, and the whole wait of that attempt.
    pub(crate) fn pop_wait(&mut self, now: Time) -> Option<(u32, Duration)> {
        let step = self.step?;
        let check = self.timers.pop_due(now)?;
        let (began, before) = self.waits[check as usize];
        let waited = before + now.since(began).min(2 * step);

        self.waits[check as usize] = (now, waited);
        self.timers.set(check, now + step);
        Some((check, waited))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> Time {
        Time::ZERO + Duration::from_millis(ms)
    }

    fn clock(limit: Option<u64>) -> WaitClock {
        let mut clock = WaitClock::default();
        clock.set_limit(limit.map(Duration::from_millis));
        clock.start(3, at(0));
        clock
    }

    /// Returns the waits that a clock reports if the event loop wakes at these times, all in milliseconds.
    fn waits(clock: &mut WaitClock, wakeups: &[u64]) -> Vec<u128> {
        let mut waits = Vec::new();
        for &now in wakeups {
            while let Some((_, waited)) = clock.pop_wait(at(now)) {
                waits.push(waited.as_millis());
            }
        }
        waits
    }

    #[test]
    fn pause_counts_as_at_most_half_of_the_limit() {
        assert_eq!(waits(&mut clock(Some(400)), &[99, 100, 230, 330, 430]), [100, 230, 330, 430]);
        assert_eq!(waits(&mut clock(Some(400)), &[60_000, 60_100]), [200, 300]);
    }

    #[test]
    fn each_attempt_is_measured_from_its_own_start_to_its_end() {
        let mut clock = clock(Some(400));
        assert_eq!(waits(&mut clock, &[100, 200]), [100, 200]);
        clock.stop(3);
        assert_eq!(clock.deadline(), None);

        clock.start(3, at(1000));
        assert_eq!(waits(&mut clock, &[1100]), [100]);
    }

    #[test]
    fn clock_that_is_off_has_no_timers() {
        assert_eq!(clock(None).deadline(), None);

        let mut running = clock(Some(400));
        running.set_limit(None);
        assert_eq!(running.deadline(), None);
    }
}
