//! Matches a `regex` on a thread of its own, because look-around can take minutes on a large page.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use lvs_core::sys::process::background_task::Background;

use super::regex::Accepted;
use super::{HttpError, Pattern, Response};

const STACK_BYTES: usize = 512 * 1024;

/// The number of searches for one pattern that still run although their attempt has ended.
///
/// A search cannot be interrupted. While one is overdue no other starts, so a slow pattern occupies one thread at most.
#[derive(Clone, Debug, Default)]
pub(super) struct Overdue(Arc<AtomicUsize>);

/// Counts one search as overdue until it is dropped.
struct OverdueGuard(Overdue);

impl Overdue {
    pub(super) fn any(&self) -> bool {
        self.0.load(Ordering::Relaxed) > 0
    }

    fn enter(&self) -> OverdueGuard {
        self.0.fetch_add(1, Ordering::Relaxed);
        OverdueGuard(self.clone())
    }
}

impl Drop for OverdueGuard {
    fn drop(&mut self) {
        self.0.0.fetch_sub(1, Ordering::Relaxed);
    }
}

/// The search of one window in the background. Its descriptor becomes readable when the result is ready.
pub(super) struct Search {
    work: Background<Accepted>,
    overdue: Overdue,
    /// Holds the guard that counts this search as overdue. It is shared with the search thread, so the guard lives
    /// until that thread has finished.
    guard: Arc<Mutex<Option<OverdueGuard>>>,
}

impl Search {
    /// Starts searching the current window of a response.
    pub(super) fn begin(pattern: &Arc<Pattern>, response: Response) -> io::Result<Self> {
        let guard = Arc::new(Mutex::new(None));
        let (thread_pattern, thread_guard) = (Arc::clone(pattern), Arc::clone(&guard));
        let work = Background::spawn("regex", STACK_BYTES, move || {
            let _guard = thread_guard;
            thread_pattern.accepts(&response)
        })?;
        Ok(Self { work, overdue: pattern.overdue.clone(), guard })
    }

    /// Returns the result. Call it once the descriptor is readable.
    pub(super) fn result(&self) -> Accepted {
        self.work.value().unwrap_or(Err(HttpError::SearchFailed))
    }
}

impl Drop for Search {
    fn drop(&mut self) {
        if let Ok(mut guard) = self.guard.lock() {
            *guard = Some(self.overdue.enter());
        }
    }
}

impl AsFd for Search {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.work.as_fd()
    }
}
