//! Polls for conditions, with timeouts that adapt to machine load.

use std::process::Command;
use std::time::Duration;

use lvs_core::sys::clock;
use lvs_core::time::Time;

/// One second, so that a timeout can be written as `10 * SECONDS`.
pub const SECONDS: Duration = Duration::from_secs(1);

const MIN_POLL_INTERVAL: Duration = Duration::from_millis(20);
const MAX_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The pause after a poll is this many times as long as the poll itself.
const IDLE_RATIO: u32 = 30;

/// Polls until `condition` holds. Panics with `what` if that takes longer than `deadline`.
///
/// Most conditions start a process, which is expensive, so the polling interval grows with their cost and over time.
#[track_caller]
pub fn wait(deadline: Duration, what: &str, mut condition: impl FnMut() -> bool) {
    let (mut left, start) = (Deadline::new(deadline), clock::now());
    loop {
        let before = clock::now();
        if condition() {
            return;
        }
        let now = clock::now();
        assert!(!left.is_over(), "timed out after {deadline:?} waiting for {what}");
        pause(
            ((now - start) / 4).max((now - before) * IDLE_RATIO).clamp(MIN_POLL_INTERVAL, MAX_POLL_INTERVAL),
        );
    }
}

/// A timeout for detecting hung tests. On a busy machine it is extended to up to ten times its length.
pub struct Deadline {
    length: Duration,
    end: Time,
    renewals: u32,
}

impl Deadline {
    /// Creates a deadline that expires after `length`, unless the machine is busy.
    pub fn new(length: Duration) -> Self {
        Self { length, end: clock::now() + length, renewals: 9 }
    }

    /// Returns true if the deadline has expired.
    pub fn is_over(&mut self) -> bool {
        self.time().is_zero()
    }

    /// Returns the remaining time, after extending an expired deadline if the machine is busy.
    pub(crate) fn time(&mut self) -> Duration {
        let left = self.end.since(clock::now());
        if !left.is_zero() || self.renewals == 0 || !is_busy() {
            return left;
        }
        *self = Self { renewals: self.renewals - 1, ..Self::new(self.length) };
        self.length
    }
}

/// Returns true if running `true` takes longer than on any idle machine, including user-mode Linux.
fn is_busy() -> bool {
    let start = clock::now();
    // If the command cannot start, the machine counts as idle.
    let _ = Command::new("true").status();
    clock::now() - start > Duration::from_millis(25)
}

/// Sleeps for `time`. Tests use this to assert that nothing happens during a period.
pub fn pause(time: Duration) {
    // Sleeping is allowed here because tests and the demo have no event loop.
    #[allow(clippy::disallowed_methods)]
    std::thread::sleep(time);
}

/// Reports that the current test cannot check its subject on this machine. `./scripts/test` then lists it as skipped.
#[allow(clippy::print_stdout, reason = "the test harness attributes only this output to a test")]
pub fn skip(reason: &str) {
    println!("skipped: {reason}");
}

/// Fails the current test by panicking with `why`.
#[track_caller]
pub(crate) fn fail(why: &str) -> ! {
    // No caller can recover from a lab failure.
    #[allow(clippy::panic)]
    {
        panic!("{why}")
    }
}
