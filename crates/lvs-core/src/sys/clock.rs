//! The monotonic clock, the wall clock, and sleeping outside an event loop.

use std::time::Duration;

use nix::time::{ClockId, clock_gettime};

use crate::time::Time;

/// Returns the monotonic time, which does not advance while the machine is suspended.
pub fn now() -> Time {
    // Every supported kernel has CLOCK_MONOTONIC.
    clock_gettime(ClockId::CLOCK_MONOTONIC).map_or(Time::ZERO, |t| {
        let nanos = i128::from(t.tv_sec()) * 1_000_000_000 + i128::from(t.tv_nsec());
        Time::from_nanos(u64::try_from(nanos).unwrap_or(0))
    })
}

/// Returns the wall-clock time since the Unix epoch. Use it for timestamps, never for timers.
pub fn unix() -> Duration {
    clock_gettime(ClockId::CLOCK_REALTIME).map_or(Duration::ZERO, |t| {
        let (seconds, nanos) =
            (u64::try_from(t.tv_sec()).unwrap_or(0), u32::try_from(t.tv_nsec()).unwrap_or(0));
        Duration::new(seconds, nanos)
    })
}

/// Blocks this thread for `time`, also across signal handlers.
///
/// It is for commands, and for a daemon that is still starting. An event loop waits in [`Poll`](super::poll::Poll).
#[expect(clippy::disallowed_methods, reason = "this is the one place that may sleep")]
pub fn sleep(time: Duration) {
    std::thread::sleep(time);
}
