//! Finds the attempts whose SYN has had no response for a while, long before their timeout.

use std::os::fd::AsFd;
use std::time::Duration;

use lvs_core::sys::poll::{self, Interest};
use lvs_core::time::Time;

use super::{Engine, Running, State};

/// A handshake is late after this time. The server's kernel completes it, so a slow application does not delay it.
pub(super) const LATE_AFTER: Duration = Duration::from_millis(200);

impl Engine {
    /// Returns when [`Self::pop_late_handshake`] should run next.
    pub(crate) fn handshake_deadline(&self) -> Option<Time> {
        self.handshake_timers.next()
    }

    /// Returns a check whose attempt is still unconnected after [`LATE_AFTER`]. The attempt continues, and is returned
    /// only once.
    pub(crate) fn pop_late_handshake(&mut self, now: Time) -> Option<u32> {
        while let Some(check) = self.handshake_timers.pop_due(now) {
            if self.is_connecting(check) {
                return Some(check);
            }
        }
        None
    }

    fn is_connecting(&self, check: u32) -> bool {
        match &self.slots[check as usize].state {
            State::InFlight(Running::Frame(_), _) => true,
            // An SMTP_CHECK gets no event until the greeting, so only its socket shows whether it has connected.
            State::InFlight(Running::Connection(attempt), _) => {
                let events = poll::poll_now(std::iter::once(attempt.as_fd()), Interest::Write);
                matches!(events.as_deref(), Ok([event]) if !event.is_any())
            }
            _ => false,
        }
    }
}
