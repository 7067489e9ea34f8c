//! Schedules the transfers and relays of all instances that are handing over.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::thread::JoinHandle;
use std::time::Duration;

use lvs_core::addr::Family;
use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::time::Time;

use super::packet_relay::Relay;
use super::table_dump::{PendingTransfers, Selection, announce_transfer, start};
use crate::config::Spec;
use crate::handover::services::Site;
use crate::handover::sync_target::SyncTarget;
use crate::instance::Instance;

/// The delay between priority 0 and the first transfer, in which the successor starts its kernel's receiver.
const FIRST_TRANSFER_DELAY: Duration = Duration::from_millis(50);
/// The minimum time between two transfers, so that VIPs that are removed together share one.
const MIN_TRANSFER_GAP: Duration = Duration::from_millis(20);
/// How often the sending thread is checked for completion.
const THREAD_POLL_INTERVAL: Duration = Duration::from_millis(5);
/// How long relayed packets are still forwarded after the final notice.
pub(in crate::handover) const RELAY_DURATION: Duration = Duration::from_millis(400);

/// The sending side of all handovers in progress.
#[derive(Default)]
pub(in crate::handover) struct StateSender {
    relays: Vec<Relay>,
    /// The VIPs for which the successor expects a final notice.
    leaving: BTreeSet<IpAddr>,
    pending: PendingTransfers,
    due: Option<Time>,
    last_transfer: Option<Time>,
    thread: Option<JoinHandle<()>>,
}

impl StateSender {
    /// Starts the handover of an instance that holds its VIPs until `end` at the latest. `waits` is true if it has sent
    /// priority 0 and waits for a successor, and false if it was preempted.
    pub(in crate::handover) fn leave(
        &mut self,
        instance: &Instance,
        target: SyncTarget,
        waits: bool,
        end: Time,
        poll: &Poll,
        now: Time,
    ) {
        let spec = &instance.spec;
        self.leaving.extend(spec.vips.iter().map(|v| v.prefix.addr));
        // The transfer may be delayed, so announce it immediately.
        if let Err(e) = announce_transfer(&target, spec.vips.iter().map(|v| v.prefix.addr)) {
            log::debug!("{}: cannot notify the successor: {e}", spec.name);
        }
        if waits {
            self.schedule(spec, target, now + FIRST_TRANSFER_DELAY);
        }
        let Some(link) = instance.link.filter(|_| spec.family == Family::Inet) else { return };
        let vips = spec.vips.iter().map(|v| v.prefix.addr).collect();
        let relay = Relay::open(&spec.interface, link, vips, end);
        match relay.and_then(|r| poll.add(r.rx_socket(), 0, Interest::Read).map(|()| r)) {
            Ok(relay) => self.relays.push(relay),
            Err(e) => log::debug!("{}: cannot relay packets for the successor: {e}", spec.name),
        }
    }

    /// Returns true if the handover of this instance has started and its VIPs are not removed yet.
    pub(in crate::handover) fn is_leaving(&self, spec: &Spec) -> bool {
        spec.vips.iter().any(|v| self.leaving.contains(&v.prefix.addr))
    }

    /// Schedules the final transfer for an instance that has removed its VIPs.
    pub(in crate::handover) fn on_vips_removed(
        &mut self,
        instance: &Instance,
        target: SyncTarget,
        now: Time,
    ) {
        self.leaving.retain(|vip| !instance.spec.has_vip(*vip));
        let next = self.last_transfer.map_or(now, |t| (t + MIN_TRANSFER_GAP).max(now));
        let selection = self.schedule(&instance.spec, target, next);
        // Other instances with the same target may still hold their VIPs.
        selection.given_up.extend(instance.spec.vips.iter().map(|v| v.prefix.addr));
        let has = |r: &Relay| instance.spec.vips.iter().any(|v| r.is_for(v.prefix.addr));
        self.relays.iter_mut().filter(|r| has(r)).for_each(|r| r.until = now + RELAY_DURATION);
    }

    fn schedule(&mut self, spec: &Spec, target: SyncTarget, at: Time) -> &mut Selection {
        self.due = Some(self.due.map_or(at, |due| due.min(at)));
        let selection = self.pending.entry(target).or_default();
        selection.vips.extend(spec.vips.iter().map(|v| v.prefix.addr));
        selection
    }

    /// Forwards the packets that the successor has relayed to this host.
    pub(in crate::handover) fn receive(&mut self) {
        self.relays.iter_mut().for_each(Relay::receive);
    }

    /// Returns true while a transfer is pending or running, or a relay is open.
    pub(in crate::handover) fn is_handing_over(&self) -> bool {
        self.is_sending() || !self.relays.is_empty()
    }

    fn is_sending(&self) -> bool {
        self.due.is_some() || self.thread.is_some()
    }

    /// Returns the time at which [`StateSender::tick`] is due.
    pub(in crate::handover) fn deadline(&self) -> Option<Time> {
        // Relays stay open while a transfer is pending.
        self.due.or_else(|| self.relays.iter().map(|r| r.until).min())
    }

    /// Starts the transfer that is due and closes expired relays.
    pub(in crate::handover) fn tick(&mut self, site: impl FnOnce() -> Site, now: Time) {
        if self.due.is_some_and(|due| due <= now) {
            self.start_transfer(site, now);
        }
        if !self.is_sending() {
            self.relays.retain(|r| r.until > now);
        }
    }

    /// Starts the pending transfer once the previous one has ended, which may have missed the newest connections.
    fn start_transfer(&mut self, site: impl FnOnce() -> Site, now: Time) {
        if self.thread.take_if(|t| t.is_finished()).is_some() {
            self.relays.iter_mut().for_each(|r| r.until = r.until.max(now + RELAY_DURATION));
        }
        if self.thread.is_none() && !self.pending.is_empty() {
            self.last_transfer = Some(now);
            match start(std::mem::take(&mut self.pending), site()) {
                Ok(thread) => self.thread = Some(thread),
                Err(e) => log::warn!("cannot send the connections to the successor: {e}"),
            }
        }
        self.due = self.thread.is_some().then(|| now + THREAD_POLL_INTERVAL);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Vip;
    use crate::config::tests::plain;
    use crate::host::snapshot::HostSnapshot;

    #[test]
    fn final_notice_covers_only_removed_vips() {
        let with = |vip: &str| plain("ens192", 51, vec![Vip::plain("ens192", vip.parse().unwrap())]);
        let (leaving, gone) = (with("10.0.0.100/32"), Instance::new(with("10.0.0.101/32")));
        let (mut sender, target) =
            (StateSender::default(), SyncTarget::of(&leaving, None, &HostSnapshot::default()));
        sender.schedule(&leaving, target.clone(), Time::ZERO);
        sender.on_vips_removed(&gone, target.clone(), Time::ZERO);
        let selection = &sender.pending[&target];
        assert_eq!((selection.vips.len(), selection.given_up.len()), (2, 1));
        assert!(selection.given_up.contains(&gone.spec.vips[0].prefix.addr));
    }
}
