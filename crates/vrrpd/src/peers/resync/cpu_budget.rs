//! Limits the CPU time that reading the kernel's tables uses.

use std::time::Duration;

use lvs_core::time::Time;
use nix::time::{ClockId, clock_gettime};

/// The work uses at most this fraction of one core on average: 4%.
const REST_FACTOR: u32 = 25;
/// The CPU time that routine work may use before it must rest.
pub(super) const PERIODIC_BURST: Duration = Duration::from_millis(200);
/// The CPU time that work may use before it must rest, if a backup is not in sync without it.
pub(super) const URGENT_BURST: Duration = Duration::from_secs(3);
/// The shortest pause between two readings of the services, and its least multiple of a reading's CPU time.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
const POLL_PAUSE_FACTOR: u32 = 100;

/// The CPU time that one role has used in advance.
#[derive(Default)]
pub(super) struct CpuBudget {
    /// The time at which the used CPU time is made up for.
    pub(super) rested_at: Time,
}

impl CpuBudget {
    pub(super) fn charge(&mut self, cpu_time: Duration, now: Time) {
        self.rested_at = self.rested_at.max(now) + cpu_time * REST_FACTOR;
    }

    /// Returns the earliest time of further work that may use `burst` in advance.
    pub(super) fn resumes_at(&self, burst: Duration) -> Time {
        self.rested_at - burst * REST_FACTOR
    }
}

/// Returns the pause after a reading of the services that began when [`cpu_time`] returned `before`.
pub(super) fn poll_pause(before: Duration) -> Duration {
    (cpu_time().saturating_sub(before) * POLL_PAUSE_FACTOR).max(POLL_INTERVAL)
}

/// Returns the CPU time that this thread has used.
pub(super) fn cpu_time() -> Duration {
    clock_gettime(ClockId::CLOCK_THREAD_CPUTIME_ID).map_or(Duration::ZERO, Duration::from)
}
