//! The only reader of the clock.

use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

use crate::time::Time;

/// The monotonic clock now. It stands still while the machine sleeps, as do the peers' timers on it.
pub fn now() -> Time {
    let t = clock_gettime(ClockId::Monotonic);
    Time::from_nanos(u64::try_from(t.tv_sec * 1_000_000_000 + t.tv_nsec).unwrap_or(0))
}

/// The time of day: since 1970, for people and for what leaves this machine; no decision hangs on it.
pub fn unix() -> Duration {
    clock_gettime(ClockId::Realtime).try_into().unwrap_or_default()
}
