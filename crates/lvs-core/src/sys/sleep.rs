//! Sleeps outside an event loop.

use std::time::Duration;

/// Blocks this thread for `time`, also across signal handlers.
///
/// It is for commands, and for a daemon that is still starting. An event loop waits in [`Poll`](super::poll::Poll).
#[expect(clippy::disallowed_methods, reason = "this is the one place that may sleep")]
pub fn sleep(time: Duration) {
    std::thread::sleep(time);
}
