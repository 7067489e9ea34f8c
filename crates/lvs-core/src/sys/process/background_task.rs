//! Runs blocking work on a thread while the event loop continues.

use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::sync::mpsc::{Receiver, TryRecvError, channel};

use super::thread;

/// A task on a background thread. Dropping it discards the result but does not cancel the work.
pub struct Background<T> {
    value: Receiver<T>,
    end: UnixStream,
}

impl<T: Send + 'static> Background<T> {
    /// Runs `work` on a new thread with this name and a stack of `stack` bytes.
    ///
    /// # Errors
    /// Out of descriptors or threads.
    pub fn spawn(name: &str, stack: usize, work: impl FnOnce() -> T + Send + 'static) -> io::Result<Self> {
        let (end, write_end) = UnixStream::pair()?;
        let (done, value) = channel();
        thread::start(name, stack, move || {
            // This fails only if the task was dropped.
            let _ = done.send(work());
            // Closing makes the other end readable. Unwinding from a panic closes it too.
            drop(write_end);
        })?;
        Ok(Self { value, end })
    }

    /// Takes the result without blocking.
    ///
    /// # Errors
    /// `Empty` if the work is still running, and `Disconnected` if it panicked or the result was already taken.
    pub fn value(&self) -> Result<T, TryRecvError> {
        self.value.try_recv()
    }

    /// Discards the result and returns the descriptor that becomes readable when the work is done.
    pub(super) fn into_end(self) -> OwnedFd {
        self.end.into()
    }
}

/// Readable when the work is done.
impl<T> AsFd for Background<T> {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.end.as_fd()
    }
}

#[cfg(test)]
mod tests {
    use crate::sys::poll::{Interest, Poll, readable};

    use super::*;

    const STACK: usize = 128 * 1024;

    fn wait<T>(work: &Background<T>) {
        let mut poll = Poll::new().unwrap();
        poll.add(work, 0, Interest::Read).unwrap();
        poll.wait(None, &mut Vec::new()).unwrap();
    }

    #[test]
    fn becomes_readable_when_result_is_ready() {
        let (sender, receiver) = channel();
        let work = Background::spawn("test", STACK, move || receiver.recv().unwrap()).unwrap();
        assert!(!readable(&work));
        assert_eq!(work.value(), Err(TryRecvError::Empty));
        sender.send(7).unwrap();
        wait(&work);
        assert_eq!(work.value(), Ok(7));
    }

    #[test]
    fn panicking_work_has_no_result() {
        let work =
            Background::spawn("test", STACK, || -> u8 { std::panic::resume_unwind(Box::new(())) }).unwrap();
        wait(&work);
        while work.value() == Err(TryRecvError::Empty) {}
        assert_eq!(work.value(), Err(TryRecvError::Disconnected));
    }
}
