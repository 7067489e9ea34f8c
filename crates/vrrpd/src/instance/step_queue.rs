//! The ordered queue of steps that an instance still has to perform on the host.
//!
//! A thousand instances may each add 30 addresses at once, which takes seconds. Every step is short and the daemon runs
//! its timers between steps, so an advertisement is delayed by one step at most.

use std::collections::VecDeque;
use std::time::Duration;

use lvs_core::time::Time;

use crate::config::Spec;
use crate::instance::Deadlines;

/// The longest that a new master's first advertisement waits for its VIPs. The wait is also limited to half an interval,
/// or the backups would elect another master.
const MAX_FIRST_ADVERT_DELAY: Duration = Duration::from_millis(100);

/// One short piece of work on the host after a state change.
#[derive(Clone, Debug, PartialEq)]
pub enum Step {
    /// Prepare the connection handover for traffic to the VIPs, which are added next.
    PrepareHandover,
    /// Let the reconciler set the addresses, routes and rules. The step repeats for each operation.
    Acquire,
    /// Switch the kernel's connection sync to the master role, now that the VIPs are set.
    StartConnectionSync,
    /// Wait until the IPv6 VIPs are usable, at most until this time.
    AwaitVips(Time),
    /// Send the advertisement that was deferred until the VIPs are set.
    Advertise,
    /// Send this many rounds of gratuitous ARP for all VIPs.
    Garp(u32),
    /// Send the gratuitous ARP of `garp_extra_if`.
    ExtraGarp,
    /// Let the reconciler remove the addresses. The step repeats for each operation.
    Release,
    /// Send the last connections to the next master, now that the VIPs are removed.
    FinishHandover,
}

impl Step {
    /// Returns true for cleanup steps, which must run even after the router has left the master state.
    fn is_cleanup(&self) -> bool {
        matches!(self, Self::Release | Self::FinishHandover)
    }
}

/// The queue of work on the host that follows one instance's state changes, such as adding VIPs and sending gratuitous
/// ARP.
#[derive(Clone, Debug, Default)]
pub struct HostWork {
    steps: VecDeque<Step>,
    /// The earliest time of the first step.
    paused: Option<Time>,
    /// The advertisement that [`Step::Advertise`] will send.
    advert: Option<DeferredAdvert>,
}

/// An advertisement that is deferred until the VIPs are set.
#[derive(Clone, Copy, Debug)]
struct DeferredAdvert {
    priority: u8,
    max_wait: Duration,
    /// The time at which the advertisement is sent even if the VIPs are not set.
    latest: Time,
}

impl HostWork {
    /// Appends a step. Consecutive gratuitous ARP steps are merged.
    pub fn push(&mut self, step: Step) {
        match (self.steps.back_mut(), &step) {
            (Some(Step::Garp(last)), Step::Garp(count)) => *last = *count.max(last),
            _ => self.steps.push_back(step),
        }
    }

    /// Queues the steps that set a master's addresses, routes and rules.
    pub fn take_vips(&mut self, spec: &Spec) {
        self.steps.extend([Step::PrepareHandover, Step::Acquire]);
        if spec.sync_daemon.is_some() {
            self.push(Step::StartConnectionSync);
        }
    }

    /// Cancels a master's pending steps and queues the removal of its addresses, routes and rules.
    pub fn drop_vips(&mut self) {
        self.cancel();
        self.steps.extend([Step::Release, Step::FinishHandover]);
    }

    /// Returns true while the removal of the VIPs is unfinished.
    pub fn is_dropping(&self) -> bool {
        self.steps.contains(&Step::FinishHandover)
    }

    /// Defers an advertisement until the queued steps are done, for a limited time.
    pub fn advertise(&mut self, priority: u8, now: Time, interval: Duration) {
        let max_wait = MAX_FIRST_ADVERT_DELAY.min(interval / 2);
        self.advert = Some(DeferredAdvert { priority, max_wait, latest: now + max_wait });
        self.push(Step::Advertise);
    }

    /// Returns true while an advertisement is deferred. No other advertisement may overtake it.
    pub fn has_deferred_advert(&self) -> bool {
        self.advert.is_some()
    }

    /// Restarts the wait of a deferred advertisement if the process was stalled for more than a quarter of the maximum
    /// wait. `time` is the duration of the stall.
    pub fn on_stall(&mut self, time: Duration, now: Time) {
        let waits = self.advert.iter_mut().filter(|advert| time > advert.max_wait / 4);
        waits.for_each(|advert| advert.latest = now + advert.max_wait);
    }

    /// Removes the deferred advertisement and returns its priority. With `now`, it does so only if the wait has expired.
    pub fn take_advert(&mut self, now: Option<Time>) -> Option<u8> {
        self.advert.take_if(|advert| now.is_none_or(|now| advert.latest <= now)).map(|advert| advert.priority)
    }

    /// Returns when the deferred advertisement must be sent.
    pub fn advert_deadline(&self) -> Option<Time> {
        self.advert.map(|advert| advert.latest)
    }

    /// Cancels everything except cleanup steps, after the router has left the master state.
    pub fn cancel(&mut self) {
        self.steps.retain(Step::is_cleanup);
        (self.paused, self.advert) = (None, None);
    }

    /// Returns when the next step may run. Removals sort first, because another host already has those VIPs.
    pub fn deadline(&self) -> Option<Time> {
        let next = self.steps.front()?;
        Some(if next.is_cleanup() { Time::ZERO } else { self.paused.unwrap_or(Time::from_nanos(1)) })
    }

    /// Removes and returns the next step.
    pub fn take(&mut self) -> Option<Step> {
        self.paused = None;
        self.steps.pop_front()
    }

    /// Returns a step to the front of the queue, optionally delayed until `not_before`.
    pub fn put_back(&mut self, step: Step, not_before: Option<Time>) {
        self.steps.push_front(step);
        self.paused = not_before;
    }

    /// Returns true if no step is pending.
    pub fn is_empty(&self) -> bool {
        self.steps.is_empty()
    }

    /// Returns true if gratuitous ARP for all addresses is queued.
    pub fn has_garp(&self) -> bool {
        self.steps.iter().any(|step| matches!(step, Step::Garp(_)))
    }
}

/// Returns the due time and instance index of the earliest queued host change.
pub fn next_step(all: &[Deadlines]) -> Option<(Time, usize)> {
    all.iter().enumerate().filter_map(|(at, due)| Some((due.host?, at))).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_preempted_master_cancels_pending_work_and_releases_first() {
        let mut work = HostWork::default();
        [Step::Acquire, Step::Release, Step::Garp(5)].into_iter().for_each(|step| work.push(step));
        let acquire_deadline = work.deadline();
        work.cancel();
        assert!(work.deadline() < acquire_deadline);
        assert_eq!((work.take(), work.take()), (Some(Step::Release), None));
    }

    #[test]
    fn consecutive_garp_steps_are_merged() {
        let mut work = HostWork::default();
        [1, 5, 1].into_iter().for_each(|count| work.push(Step::Garp(count)));
        assert_eq!((work.take(), work.take()), (Some(Step::Garp(5)), None));
    }

    #[test]
    fn first_advert_waits_for_the_vips_for_a_limited_time() {
        let (mut work, now) = (HostWork::default(), Time::ZERO);
        work.push(Step::Acquire);
        work.advertise(100, now, Duration::from_secs(1));
        assert_eq!(work.take_advert(Some(now)), None);
        assert!(work.has_deferred_advert());
        let latest = work.advert_deadline();
        assert!(latest.is_some_and(|latest| latest <= now + Duration::from_millis(100)));
        work.on_stall(Duration::from_millis(5), now + Duration::from_millis(50));
        assert_eq!(work.advert_deadline(), latest);
        work.on_stall(Duration::from_millis(200), now + Duration::from_millis(300));
        assert_eq!(work.take_advert(latest), None);
        let latest = work.advert_deadline();
        assert_eq!((work.take_advert(latest), work.take_advert(None)), (Some(100), None));
    }
}
