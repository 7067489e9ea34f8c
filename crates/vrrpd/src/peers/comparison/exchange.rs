//! Sends this director's checksums, receives those of the others, and passes messages with drains to their relay.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::RangeInclusive;

use lvs_core::conf::model::SyncDaemon;
use lvs_core::sys::poll::Poll;
use lvs_core::time::Time;
use lvs_protocol::running_table::Store;
use lvs_protocol::shared_drains::DrainPeer;
use lvs_protocol::vrrpd::OtherDirector;

use super::directors::{Directors, Summary};
use super::drains::Relay;
use super::message::ChecksumMessage;
use super::sockets::{Path, Sockets, unicast_peers};
use super::vips::InstanceVips;
use crate::config::Spec;
use crate::host::snapshot::HostSnapshot;
use crate::instance::{Instance, OwnerId};
use crate::peers::sync_target::SyncTarget;
use crate::protocol::event::State;

/// Compares this director with the others. Without a running table or shared drains, it sends nothing and has no socket.
#[derive(Default)]
pub(in crate::peers) struct Comparison {
    /// True if no checksums are exchanged. The drains have an option of their own, and are relayed anyway.
    is_disabled: bool,
    sockets: Sockets,
    /// This director's address in its messages. It stays while no instance has a source address.
    address: Option<IpAddr>,
    /// `None` while no checksums are exchanged.
    directors: Option<Directors>,
    /// `None` unless a tcpcheck shares its drains.
    relay: Option<Relay>,
}

impl Comparison {
    pub(in crate::peers) fn new(is_disabled: bool) -> Self {
        Self { is_disabled, ..Self::default() }
    }

    /// Sends tcpcheck's checksums, and asks it for its drains. New sockets are added to `poll`.
    pub(in crate::peers) fn review(
        &mut self,
        instances: &[Instance],
        sync_daemon: Option<&SyncDaemon>,
        host: &HostSnapshot,
        poll: &Poll,
        now: Time,
    ) {
        self.address = naming_instance(instances).and_then(|instance| instance.source).or(self.address);
        let (mut checksums, mut destinations) = (None, BTreeMap::new());
        if self.is_disabled || !Store::exists() {
            self.directors = None;
        } else {
            let own = own_summary(instances, host, now);
            (checksums, destinations) = (own.checksums, checksum_destinations(instances, sync_daemon, host));
            self.directors.get_or_insert_default().review(own, now);
        }

        if self.relay.is_none() {
            self.relay = Relay::connect(poll);
        }
        if let Some(relay) = &mut self.relay {
            let live = self.directors.iter().flat_map(|directors| directors.live(now)).collect();
            relay.review(instances, live, sync_daemon, host, now);
        }

        let Some(address) = self.address else { return };
        let paths = destinations.keys().chain(self.relay.iter().flat_map(Relay::paths)).collect();
        self.sockets.reconcile(&paths, host, poll, now);
        for (path, specs) in &destinations {
            let mut message = ChecksumMessage::new(address, checksums, specs);
            // A release does not end the report. A backup whose checks fail would regain its priority, and accept the VIPs.
            let could_serve = |i: &&Instance| i.is_serving && i.router.state() != State::Fault;
            instances.iter().filter(could_serve).for_each(|instance| message.set_serving(&instance.spec));
            let datagrams = message.encode();
            if let Err(e) = datagrams.iter().try_for_each(|datagram| self.sockets.send(path, datagram)) {
                log::debug!("cannot send the checksums to the other directors: {e}");
            }
        }
    }

    /// Passes a change of this director's role on to tcpcheck.
    pub(in crate::peers) fn update_role(&mut self, instances: &[Instance]) {
        if let Some(relay) = &mut self.relay {
            relay.update_role(instances);
        }
    }

    /// Reads a batch of messages from the other directors and from tcpcheck.
    pub(in crate::peers) fn receive(&mut self, instances: &[Instance], now: Time) {
        self.sockets.receive(|datagram, is_its_path| {
            if let Some(relay) = &mut self.relay {
                relay.forward_to_tcpcheck(datagram, is_its_path, instances, self.address, now);
            }

            let (Some(directors), Some(message)) =
                (&mut self.directors, ChecksumMessage::decode(datagram.bytes))
            else {
                return;
            };
            let is_shared =
                instances.iter().any(|instance| !instance.retired && message.shares(&instance.spec));
            if is_shared && Some(message.director) != self.address {
                directors.record(message.director, their_summary(&message, instances), now);
            }
        });

        if self.relay.as_mut().is_some_and(|relay| !relay.receive_from_tcpcheck(now)) {
            self.relay = None;
        }
    }

    /// Returns when [`Self::tick`] is due.
    pub(in crate::peers) fn deadline(&self) -> Option<Time> {
        self.relay.as_ref()?.deadline()
    }

    /// Sends the messages with drains that are due.
    pub(in crate::peers) fn tick(&mut self, instances: &[Instance], now: Time) {
        if let Some(relay) = &mut self.relay {
            relay.forward_to_directors(&mut self.sockets, instances, self.address, now);
        }
    }

    /// Returns the first and the latest time at which another director has reported that it could serve an instance.
    pub(in crate::peers) fn serving_peer(
        &self,
        instance: OwnerId,
        now: Time,
    ) -> Option<RangeInclusive<Time>> {
        self.directors.as_ref()?.serving(instance, now)
    }

    /// Returns the drains of the other directors, or `None` unless a tcpcheck shares its own.
    pub(in crate::peers) fn shared_drains(&self, now: Time) -> Option<Vec<DrainPeer>> {
        self.relay.as_ref()?.peers(now)
    }

    /// Returns the other directors, or `None` without a running table.
    pub(in crate::peers) fn status(
        &self,
        instances: &[Instance],
        host: &HostSnapshot,
        now: Time,
    ) -> Option<Vec<OtherDirector>> {
        if !Store::exists() {
            return None;
        }
        let mut expected = Vec::new();
        if let Some(instance) = naming_instance(instances) {
            expected.extend(unicast_peers(instance));
            expected.extend(instance.router.master().filter(|master| Some(*master) != instance.source));
        }
        let own = own_summary(instances, host, now);
        Some(self.directors.as_ref().unwrap_or(&Directors::default()).status(&own, &expected, now))
    }
}

fn own_summary(instances: &[Instance], host: &HostSnapshot, now: Time) -> Summary {
    let mut summary = Summary { checksums: Store::read_checksums(now), ..Summary::default() };
    for instance in instances.iter().filter(|instance| !instance.retired) {
        summary.vips.insert(instance.id, InstanceVips::of(&instance.spec));
        let interface = summary.interfaces.entry(instance.spec.interface.clone()).or_default();
        if interface.instances.is_empty() {
            let addresses = host.addresses().filter(|address| Some(address.link) == instance.link);
            interface.subnets.extend(addresses.map(|address| address.prefix));
        }
        interface.instances.push(instance.id);
        interface.subnets.extend(instance.spec.vips.iter().map(|vip| vip.prefix));
    }
    summary
}

fn their_summary(message: &ChecksumMessage, instances: &[Instance]) -> Summary {
    let (mut vips, mut serving) = (BTreeMap::new(), BTreeMap::new());
    for instance in instances {
        serving.extend(message.is_serving(&instance.spec).map(|is_serving| (instance.id, is_serving)));
        if let Some(theirs) = message.vips_for(&instance.spec) {
            vips.insert(instance.id, theirs);
        }
    }
    Summary { checksums: message.checksums, vips, serving, ..Summary::default() }
}

/// Returns the instance whose source address identifies this director. The choice does not depend on the configuration's order.
fn naming_instance(instances: &[Instance]) -> Option<&Instance> {
    let candidates = instances.iter().filter(|instance| !instance.retired && instance.source.is_some());
    candidates.min_by_key(|instance| instance.source)
}

/// Returns where the checksums are sent, each with the instances that the message names.
fn checksum_destinations<'a>(
    instances: &'a [Instance],
    sync_daemon: Option<&SyncDaemon>,
    host: &HostSnapshot,
) -> BTreeMap<Path, Vec<&'a Spec>> {
    let mut all: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for instance in instances.iter().filter(|instance| !instance.retired) {
        let spec = &instance.spec;
        let target = SyncTarget::of(spec, spec.sync_daemon.as_ref().or(sync_daemon), host).channel();
        for path in Path::to_peers(instance, target.group.port()) {
            all.entry(path).or_default().push(spec);
        }
        all.entry(Path::Group(target)).or_default().push(spec);
    }
    all
}
