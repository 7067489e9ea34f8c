//! Orders the notify scripts of one subject, such as a VRRP instance or a real server.
//!
//! A script starts when its predecessor has exited, so that the last state change takes effect last. A slow predecessor is
//! overtaken after a second and keeps running, because the next script may be the one that moves an address.

use std::collections::VecDeque;
use std::time::Duration;

use crate::time::Time;

/// The longest time that a running script blocks its queue and counts toward the concurrency limit. Both end
/// earlier if the next script starts without waiting for it.
pub(crate) const SCRIPT_TIMEOUT: Duration = Duration::from_secs(30);
/// The longest time that the predecessors of a script can delay it.
pub(crate) const MAX_DELAY: Duration = Duration::from_secs(1);
/// The delay between scripts that were queued together behind a slow one, so that quick ones still run in order.
const HEAD_START: Duration = Duration::from_millis(100);
/// Limits how many times `HEAD_START` is subtracted from a script's wait, to half of [`MAX_DELAY`] in total. In a
/// longer queue, only the newest scripts start `HEAD_START` apart.
const MAX_HEAD_STARTS: u32 = 5;
/// The limit on waiting scripts per queue, which bounds memory use when a state flaps.
const MAX_WAITING: usize = 64;

/// A bounded queue of scripts that run one at a time.
#[derive(Clone, Debug)]
pub(crate) struct Queue<T> {
    /// Each waiting script, with the time at which it began to wait for an earlier one.
    waiting: VecDeque<(T, Option<Time>)>,
    /// The ID of the running script and the time at which it started.
    running: Option<(u64, Time)>,
    lost: u64,
    max_delay: Duration,
}

impl<T> Default for Queue<T> {
    fn default() -> Self {
        Self { waiting: VecDeque::new(), running: None, lost: 0, max_delay: MAX_DELAY }
    }
}

impl<T> Queue<T> {
    /// Appends a script. If the queue is full, the oldest waiting script is dropped.
    pub(crate) fn push(&mut self, script: T) {
        if self.waiting.len() >= MAX_WAITING {
            self.waiting.pop_front();
            self.lost += 1;
        }
        self.waiting.push_back((script, None));
    }

    /// Starts the [`MAX_DELAY`] timer of each waiting script that has none.
    pub(crate) fn start_delay_timers(&mut self, now: Time) {
        for (_, since) in &mut self.waiting {
            since.get_or_insert(now);
        }
    }

    /// Resets the `MAX_DELAY` timers of the waiting scripts while the concurrency limit blocks the queue. Otherwise
    /// they would all start together later.
    pub(crate) fn reset_delay_timers(&mut self) {
        self.waiting.iter_mut().for_each(|(_, since)| *since = None);
    }

    /// Shortens the wait for predecessors to [`HEAD_START`], because the daemon is about to exit.
    pub(crate) fn hurry(&mut self) {
        self.max_delay = HEAD_START;
    }

    /// Returns when the next script must start even if the current one is still running. No script waits longer than
    /// [`MAX_DELAY`].
    pub(crate) fn overtake_at(&self) -> Option<Time> {
        self.running?;
        let due = |(ahead, (_, since)): (u32, &(T, Option<Time>))| {
            since.map(|since| since + self.max_delay.saturating_sub(HEAD_START * ahead.min(MAX_HEAD_STARTS)))
        };
        (0..).zip(&self.waiting).filter_map(due).min()
    }

    /// Stops waiting for the running script if the next one is due. Returns true if it did.
    pub(crate) fn overtake(&mut self, now: Time) -> bool {
        self.overtake_at().is_some_and(|at| at <= now) && self.running.take().is_some()
    }

    /// Removes and returns the next script, unless one is running. Call [`Queue::started`] after starting it.
    pub(crate) fn take(&mut self) -> Option<T> {
        if self.running.is_some() { None } else { self.waiting.pop_front().map(|(script, _)| script) }
    }

    /// Records that a script was started with the ID `number`.
    pub(crate) fn started(&mut self, number: u64, now: Time) {
        self.running = Some((number, now));
    }

    /// Records that the script with the ID `number` exited. Returns true if it was blocking this queue.
    pub(crate) fn ended(&mut self, number: u64) -> bool {
        self.running.take_if(|(n, _)| *n == number).is_some()
    }

    /// Unblocks the queue and returns true if the running script has exceeded its timeout. The script is not killed.
    pub(crate) fn expire_running(&mut self, now: Time) -> bool {
        self.running.take_if(|(_, start)| *start + SCRIPT_TIMEOUT <= now).is_some()
    }

    /// Returns when the running script times out, at which point [`Queue::expire_running`] should be called.
    pub(crate) fn deadline(&self) -> Option<Time> {
        self.running.map(|(_, start)| start + SCRIPT_TIMEOUT)
    }

    /// Returns true if a script is waiting to start.
    pub(crate) fn is_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Returns true if no script is waiting or running.
    pub(crate) fn is_idle(&self) -> bool {
        self.waiting.is_empty() && self.running.is_none()
    }

    /// Returns the number of scripts dropped since the last call.
    pub(crate) fn take_lost(&mut self) -> u64 {
        std::mem::take(&mut self.lost)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scripts_run_in_sequence() {
        let mut q = Queue::default();
        q.push("a");
        q.push("b");
        assert_eq!(q.take(), Some("a"));
        q.started(1, Time::ZERO);
        assert_eq!(q.take(), None, "the first one runs");
        assert!(!q.ended(2) && q.ended(1));
        assert_eq!(q.take(), Some("b"));
        assert!(q.is_idle());
    }

    #[test]
    fn hung_script_blocks_until_timeout() {
        let mut q = Queue::default();
        q.push("forever");
        q.take();
        q.started(1, Time::ZERO);
        q.push("next");
        let end = Time::ZERO + SCRIPT_TIMEOUT;
        assert_eq!(q.deadline(), Some(end));
        assert!(!q.expire_running(Time::from_nanos(end.as_nanos() - 1)) && q.expire_running(end));
        assert_eq!(q.take(), Some("next"));
        assert!(!q.ended(1), "the script no longer blocks the queue");
    }

    #[test]
    fn full_queue_drops_oldest() {
        let mut q = Queue::default();
        for i in 0..1000 {
            q.push(i);
        }
        assert_eq!((q.take(), q.take_lost(), q.take_lost()), (Some(1000 - 64), 1000 - 64, 0));
    }

    /// Returns when each of `count` scripts starts, in milliseconds, if all are queued behind a hung one and hang too.
    fn start_times(count: u64) -> Vec<u128> {
        let mut q = Queue::default();
        q.started(u64::MAX, Time::ZERO);
        (0..count).for_each(|number| q.push(number));
        q.start_delay_timers(Time::ZERO);
        let (mut now, mut times) = (Time::ZERO, Vec::new());
        while let Some(at) = q.overtake_at() {
            now = now.max(at);
            assert!(q.overtake(now));
            let number = q.take().unwrap();
            q.started(number, now);
            times.push(now.since(Time::ZERO).as_millis());
        }
        times
    }

    #[test]
    fn hung_predecessors_delay_a_script_by_one_second_in_total() {
        assert_eq!(start_times(1), [1000]);
        assert_eq!(start_times(3), [800, 900, 1000]);
        assert_eq!(start_times(64)[57..], [500, 500, 600, 700, 800, 900, 1000]);
    }

    #[test]
    fn script_waits_its_second_for_a_slow_predecessor() {
        let (mut q, later) = (Queue::default(), Time::ZERO + 5 * MAX_DELAY);
        q.started(1, Time::ZERO);
        q.push("master");
        q.start_delay_timers(later);
        assert_eq!(q.overtake_at(), Some(later + MAX_DELAY));
        assert!(q.expire_running(Time::ZERO + SCRIPT_TIMEOUT), "one that never ends delays no later event");
    }

    #[test]
    fn waiting_for_a_free_slot_does_not_count_as_delay() {
        let mut q = Queue::default();
        q.push("down");
        q.push("up");
        q.start_delay_timers(Time::ZERO);
        q.reset_delay_timers();
        let later = Time::ZERO + 10 * MAX_DELAY;
        q.take();
        q.started(1, later);
        q.start_delay_timers(later);
        assert!(!q.overtake(later));
        assert_eq!(q.overtake_at(), Some(later + MAX_DELAY));
    }
}
