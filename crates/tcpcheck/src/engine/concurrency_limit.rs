//! Limits concurrent attempts to the available file descriptors and queues the rest.

use std::collections::VecDeque;
use std::io;

use lvs_core::sys::process::fd_limit;

/// Descriptors reserved for the log, netlink, control connections and scripts.
const RESERVED_DESCRIPTORS: u64 = 64;

/// Counts attempts in flight against the file descriptor limit.
pub(super) struct DescriptorBudget {
    /// Checks that are due and wait for a descriptor.
    queue: VecDeque<u32>,
    in_flight: usize,
    limit: usize,
    /// True if the system ran out of descriptors before `limit` was reached.
    exhausted: bool,
    /// True if a check had to wait since the last call of [`Self::take_shortage`].
    had_shortage: bool,
}

impl DescriptorBudget {
    /// Creates a budget for this many concurrent attempts, raising the descriptor limit as far as permitted.
    pub(super) fn new(attempts: usize) -> io::Result<Self> {
        let got = fd_limit::raise_descriptors(attempts as u64 + RESERVED_DESCRIPTORS)?;
        // The standard error of a MISC_CHECK or notify script takes a second descriptor.
        fd_limit::raise_descriptors(2 * (attempts as u64 + RESERVED_DESCRIPTORS))?;
        let limit = usize::try_from(got.saturating_sub(RESERVED_DESCRIPTORS)).unwrap_or(usize::MAX).max(8);
        Ok(Self { queue: VecDeque::new(), in_flight: 0, limit, exhausted: false, had_shortage: false })
    }

    /// Returns the maximum number of concurrent attempts.
    pub(super) fn limit(&self) -> usize {
        self.limit
    }

    #[cfg(test)]
    pub(super) fn set_limit(&mut self, limit: usize) {
        self.limit = limit;
    }

    pub(super) fn in_flight(&self) -> usize {
        self.in_flight
    }

    /// Returns true if no further attempt can start.
    pub(super) fn is_full(&self) -> bool {
        self.exhausted || self.in_flight >= self.limit
    }

    /// Returns true if a queued check can start now.
    pub(super) fn can_start(&self) -> bool {
        !self.queue.is_empty() && !self.is_full()
    }

    /// Counts an attempt that has started.
    pub(super) fn take(&mut self) {
        self.in_flight += 1;
    }

    /// Records that an attempt has finished, so that another can use its descriptor.
    pub(super) fn release(&mut self) {
        self.in_flight -= 1;
        self.exhausted = false;
    }

    pub(super) fn enqueue(&mut self, check: u32) {
        self.queue.push_back(check);
    }

    /// Requeues a check that got no descriptor. All checks then wait until an attempt finishes.
    pub(super) fn put_back(&mut self, check: u32) {
        self.queue.push_front(check);
        self.exhausted = true;
    }

    /// Removes and returns the oldest queued check, unless the budget is exhausted.
    pub(super) fn dequeue(&mut self) -> Option<u32> {
        if self.is_full() { None } else { self.queue.pop_front() }
    }

    /// Records a shortage if a check is waiting for a descriptor.
    pub(super) fn record_shortage(&mut self) {
        self.had_shortage |= self.is_full() && !self.queue.is_empty();
    }

    /// Returns true if a check had to wait since the last call.
    pub(super) fn take_shortage(&mut self) -> bool {
        std::mem::take(&mut self.had_shortage)
    }
}
