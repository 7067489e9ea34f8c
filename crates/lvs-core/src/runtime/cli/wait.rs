//! The pauses of a command that polls for a condition, as with `--wait`.

use std::io;
use std::time::Duration;

use nix::sys::signal::Signal;

use crate::sys::clock;
use crate::sys::poll::{Signals, readable_within};
use crate::time::Time;

/// A wait that a timeout, SIGINT, SIGTERM or SIGHUP ends.
pub struct Wait {
    signals: Signals,
    deadline: Time,
}

/// Why a [`Wait`] ended before its condition held.
#[derive(Debug, thiserror::Error)]
pub enum WaitError {
    /// The timeout expired.
    #[error("timed out")]
    TimedOut,
    /// A signal arrived.
    #[error("ended by {0}")]
    Signal(Signal),
    /// Signals cannot be received.
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl Wait {
    /// Starts the timeout. From now on, the signals no longer terminate the process.
    ///
    /// # Errors
    /// Out of descriptors.
    pub fn start(timeout: Duration) -> io::Result<Self> {
        let signals = Signals::new(&[Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP])?;
        Ok(Self { signals, deadline: clock::now() + timeout })
    }

    /// Sleeps for at most `interval`. The last pause ends at the deadline and succeeds, which allows a final test.
    ///
    /// # Errors
    /// The timeout has expired, or a signal has arrived.
    pub fn pause(&self, interval: Duration) -> Result<(), WaitError> {
        let now = clock::now();
        if now >= self.deadline {
            return Err(WaitError::TimedOut);
        }
        readable_within(&self.signals, interval.min(self.deadline.since(now)));
        match self.signals.next()? {
            Some(signal) => Err(WaitError::Signal(signal)),
            None => Ok(()),
        }
    }
}
