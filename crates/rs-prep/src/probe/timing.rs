//! The pace and the time limits of probes.

use std::time::Duration;

use lvs_core::sys::clock;
use lvs_core::time::Time;

/// Retransmission times, counted from the first request. RFC 5227, section 2.1.1, also sends three requests.
const RESEND_AFTER: [Duration; 2] = [Duration::from_millis(100), Duration::from_millis(300)];
/// The number of requests to send before reading responses. A socket's default buffer holds only a few hundred.
pub(super) const BATCH_SIZE: usize = 32;
/// How long to read responses after a batch of requests.
pub(super) const BATCH_INTERVAL: Duration = Duration::from_millis(2);

/// How long a probe may take.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Timing {
    /// How long each stage waits for responses, not counting the time that it needs to send.
    pub timeout: Duration,
    /// When all stages give up.
    pub deadline: Option<Time>,
}

impl Timing {
    pub(crate) fn without_deadline(timeout: Duration) -> Self {
        Self { timeout, deadline: None }
    }

    /// Returns the wait after each transmission. The waits add up to the timeout.
    pub(super) fn waits(self) -> Vec<Duration> {
        let (mut waits, mut elapsed) = (Vec::new(), Duration::ZERO);
        for after in RESEND_AFTER.into_iter().filter(|after| *after < self.timeout).chain([self.timeout]) {
            waits.push(after - elapsed);
            elapsed = after;
        }
        waits
    }

    pub(super) fn has_expired(self) -> bool {
        self.deadline.is_some_and(|deadline| clock::now() >= deadline)
    }
}
