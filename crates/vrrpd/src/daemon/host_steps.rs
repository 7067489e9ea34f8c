//! Runs each instance's queued steps on the host between timers, and passes the reconciler's results to the routers.

use std::time::Duration;

use lvs_core::sys::clock;
use lvs_core::time::{Time, earliest};

use crate::config::ConfigSource;
use crate::daemon::Daemon;
use crate::host::addresses::ipv6_ready;
use crate::host::reconciler::Event;
use crate::instance::step_queue::{self, Step};
use crate::instance::{Instance, log_messages};
use crate::peers::HandoverEvent;
use crate::protocol::event::Input;

/// How long work on the host continues before sockets are polled again.
const TIME_SLICE: Duration = Duration::from_millis(1);
/// The polling interval while a step waits for IPv6 addresses to become usable. Most take a fraction of this.
const ADDRESS_POLL_INTERVAL: Duration = Duration::from_micros(100);

impl<S: ConfigSource> Daemon<S> {
    /// Returns when [`Self::work`] has something to do.
    pub(super) fn next_step(&self) -> Option<Time> {
        let is_ready = self.network.has_changed_addresses
            || self.notify_queue.is_deliverable(&self.instances, &self.reconciler);
        let step = step_queue::next_step(&self.deadlines).map(|(due, _)| due);
        earliest([is_ready.then_some(Time::ZERO), step, self.reconciler.deadline()])
    }

    /// Works on the host for one time slice, or until a timer is due. State changes come before background reconciliation.
    pub(super) fn work(&mut self) {
        let slice = clock::now() + TIME_SLICE;
        let end = self.deadline().map_or(slice, |deadline| deadline.min(slice));
        loop {
            let now = clock::now();
            if let Some((_, at)) = step_queue::next_step(&self.deadlines).filter(|(due, _)| *due <= now) {
                self.do_step(at, now);
                self.update_deadlines(at);
            } else if std::mem::take(&mut self.network.has_changed_addresses) {
                self.find_interfaces();
            } else if !self.reconciler.step(&mut self.network, now) {
                return self.notify_queue.deliver(&self.instances, &self.reconciler, end);
            }
            self.take_host_events(now);
            if clock::now() >= end {
                return;
            }
        }
    }

    fn do_step(&mut self, at: usize, now: Time) {
        let instance = &mut self.instances[at];
        let Some(step) = instance.work.take() else { return };
        let (garp, host) = (&mut self.network.garp, &self.network.host);
        match step {
            Step::PrepareHandover => self.hand_over(at, HandoverEvent::AddingVips, now),
            Step::Acquire | Step::Release => {
                if !self.reconciler.advance(instance.id, &mut self.network, now) {
                    instance.work.put_back(step, None);
                }
            }
            Step::StartConnectionSync => self.hand_over(at, HandoverEvent::VipsAdded, now),
            Step::AwaitVips(until) => {
                let set = instance
                    .spec
                    .vips
                    .iter()
                    .filter(|vip| !instance.is_unset(vip))
                    .map(|vip| vip.prefix.addr);
                if now < until && !ipv6_ready::are_usable(&mut self.network.rtnl, set) {
                    instance.work.put_back(step, Some(now + ADDRESS_POLL_INTERVAL));
                }
            }
            Step::Advertise => self.send_deferred_advert(at, None),
            Step::Garp(count) => {
                instance.stats.counters.garps += garp.announce(host, &instance.spec, now);
                if count > 1 {
                    instance.work.put_back(Step::Garp(count - 1), None);
                }
            }
            Step::ExtraGarp => {
                instance.stats.counters.garps += garp.announce_extra(host, &instance.spec, now);
            }
            Step::FinishHandover => self.hand_over(at, HandoverEvent::VipsRemoved, now),
        }
    }

    /// Passes the reconciler's events on to their instances.
    pub(super) fn take_host_events(&mut self, now: Time) {
        for event in self.reconciler.take_events() {
            let (Event::AddressesAdded(id) | Event::Restored(id, _) | Event::Settled(id)) = event;
            // New instances are appended, so the list is sorted by ID.
            match (event, self.instances.binary_search_by_key(&id, |instance| instance.id).ok()) {
                (Event::AddressesAdded(_), Some(at)) if !self.instances[at].work.has_garp() => {
                    self.handle_input(at, Input::Restored, now);
                }
                (Event::Restored(_, what), Some(at)) => {
                    log_messages::restored(&mut self.instances[at], &what, now);
                }
                (Event::Restored(_, what), None) => {
                    what.iter().for_each(|what| log::warn!("static: {what}: set again"));
                }
                (Event::Settled(_), Some(at)) => self.update_failures(at, now),
                _ => {}
            }
        }
    }

    /// Updates what an instance could not set. A master whose VIP the kernel rejects lowers its priority in favour of a router
    /// that can set it. It recovers once it has set all VIPs, after a reload, or when one of its interfaces is replaced.
    fn update_failures(&mut self, at: usize, now: Time) {
        let Instance { id, spec, router, tracking, unset_vips, unset_ip_lines, .. } = &mut self.instances[at];
        *unset_vips = self.reconciler.failed_addresses(*id);
        *unset_ip_lines = self.reconciler.failed_ip_lines(*id);
        let rejected = self.reconciler.has_rejected_address(*id);
        let has_all = router.may_transmit() && unset_vips.iter().all(|(vip, _)| vip.no_track);
        if (rejected || has_all) && tracking.set_addresses_rejected(&spec.name, rejected) {
            let then = if rejected {
                "the kernel rejects a VIP, so another router may take over"
            } else {
                "all VIPs are set"
            };
            log::warn!("{}: {then}: {tracking}", spec.name);
            self.update_all_tracked(now);
        }
    }
}
