//! A bounded queue of lines that a background thread writes, so that a stalled reader never blocks the sender.
//!
//! A full queue rejects further lines, and memory is allocated only for queued lines. The sender takes no lock that the
//! thread holds while writing.

use std::io::{self, ErrorKind, Write};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::Duration;

use crate::sys::process::thread;

/// How long [`LineQueue::flush`] waits for a reader that may be stuck.
const FLUSH_TIMEOUT: Duration = Duration::from_millis(250);
/// A pipe write of up to this size is atomic (pipe(7)), so lines of several writers do not interleave.
const PIPE_BUF: usize = 4096;
/// The writer thread's stack size. It is small because `mlockall` locks the whole stack in memory.
const STACK_BYTES: usize = 64 * 1024;

/// The sending end of a line queue. The writer thread exits when the last clone is dropped.
#[derive(Clone)]
pub struct LineQueue {
    queue: Sender<String>,
    shared: Arc<Shared>,
}

struct Shared {
    capacity: u64,
    survives_broken_pipe: bool,
    accepted: AtomicU64,
    written: AtomicU64,
    closed: AtomicBool,
    /// Used only to wait in `flush`.
    flush_lock: Mutex<()>,
    progress: Condvar,
}

/// The reason why a line was not queued.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SendError {
    /// The queue is full because the reader is too slow.
    Full,
    /// The reader has closed its end.
    Closed,
}

impl LineQueue {
    /// Starts the thread `name`, which writes queued lines to `out`. At most `capacity` lines are queued.
    ///
    /// A broken pipe closes the queue unless `survives_broken_pipe` is set, which suits a named pipe whose reader may return. `after_write`
    /// runs after each write, for example to report dropped lines.
    ///
    /// # Errors
    /// The thread cannot be started.
    pub fn start<W: Write + Send + 'static>(
        name: &str,
        capacity: u64,
        survives_broken_pipe: bool,
        out: W,
        after_write: impl Fn(&mut W) + Send + 'static,
    ) -> io::Result<Self> {
        let (queue, lines) = channel();
        let shared = Arc::new(Shared {
            capacity,
            survives_broken_pipe,
            accepted: AtomicU64::new(0),
            written: AtomicU64::new(0),
            closed: AtomicBool::new(false),
            flush_lock: Mutex::new(()),
            progress: Condvar::new(),
        });
        let writer = Arc::clone(&shared);
        thread::start(name, STACK_BYTES, move || writer.write(&lines, out, after_write))?;
        Ok(Self { queue, shared })
    }

    /// Queues a line, which must include its newline.
    ///
    /// # Errors
    /// The reader is too slow or gone.
    pub fn send(&self, line: String) -> Result<(), SendError> {
        if self.is_closed() {
            return Err(SendError::Closed);
        }
        let before = self.shared.accepted.fetch_add(1, Ordering::AcqRel);
        if before.saturating_sub(self.shared.written.load(Ordering::Acquire)) >= self.shared.capacity {
            self.shared.accepted.fetch_sub(1, Ordering::AcqRel);
            return Err(SendError::Full);
        }
        self.queue.send(line).map_err(|_| SendError::Closed)
    }

    /// Returns true if the reader has closed its end for good.
    pub fn is_closed(&self) -> bool {
        self.shared.closed.load(Ordering::Acquire)
    }

    /// Waits up to 250 ms for the queued lines to be written, so that a stuck reader cannot delay an exit.
    pub fn flush(&self) {
        let until = self.shared.accepted.load(Ordering::Acquire);
        let waits = |_: &mut ()| self.shared.written.load(Ordering::Acquire) < until && !self.is_closed();
        let flush_lock = self.shared.flush_lock.lock().unwrap_or_else(PoisonError::into_inner);
        let _ = self.shared.progress.wait_timeout_while(flush_lock, FLUSH_TIMEOUT, waits);
    }
}

impl Shared {
    fn write<W: Write>(&self, lines: &Receiver<String>, mut out: W, after_write: impl Fn(&mut W)) {
        let mut first = lines.recv().ok();
        while let Some(line) = first {
            let (text, count, rest) = coalesce(line, lines);
            let done = out.write_all(text.as_bytes()).and_then(|()| out.flush());
            after_write(&mut out);
            // Other errors, such as a full disk, may be temporary.
            let gone = !self.survives_broken_pipe && done.is_err_and(|e| e.kind() == ErrorKind::BrokenPipe);
            let flush_lock = self.flush_lock.lock().unwrap_or_else(PoisonError::into_inner);
            self.written.fetch_add(count, Ordering::AcqRel);
            self.closed.fetch_or(gone, Ordering::AcqRel);
            self.progress.notify_all();
            drop(flush_lock);
            first = rest.or_else(|| lines.recv().ok());
        }
    }
}

/// Joins `line` and the queued lines into one atomic write. Returns the text, its line count and the first line that
/// did not fit.
fn coalesce(line: String, lines: &Receiver<String>) -> (String, u64, Option<String>) {
    let (mut text, mut count) = (line, 1);
    while let Ok(next) = lines.try_recv() {
        if text.len() + next.len() > PIPE_BUF {
            return (text, count, Some(next));
        }
        text.push_str(&next);
        count += 1;
    }
    (text, count, None)
}

#[cfg(test)]
mod tests;
