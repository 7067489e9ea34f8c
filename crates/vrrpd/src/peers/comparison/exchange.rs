//! Sends this director's checksums, and receives those of the others.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};

use lvs_core::conf::model::SyncDaemon;
use lvs_core::sys::poll::Poll;
use lvs_core::time::Time;
use lvs_protocol::running_table::Store;
use lvs_protocol::vrrpd::OtherDirector;

use super::directors::{Directors, Summary};
use super::message::ChecksumMessage;
use super::unicast::{Binding, UnicastSockets};
use super::vips::InstanceVips;
use crate::config::Spec;
use crate::host::snapshot::HostSnapshot;
use crate::instance::Instance;
use crate::peers::control::Channels;
use crate::peers::sync_target::SyncTarget;

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Destination {
    Group(SyncTarget),
    Peer(Binding, IpAddr),
}

/// Compares this director with the others. Without a running table, it sends nothing and has no socket.
#[derive(Default)]
pub(in crate::peers) struct Comparison {
    channels: Channels,
    unicast: UnicastSockets,
    /// This director's address in its messages. It stays while no instance has a source address.
    address: Option<IpAddr>,
    directors: Directors,
}

impl Comparison {
    /// Reads tcpcheck's checksums and sends them. New sockets are added to `poll`.
    pub(in crate::peers) fn review(
        &mut self,
        instances: &[Instance],
        sync_daemon: Option<&SyncDaemon>,
        host: &HostSnapshot,
        poll: &Poll,
        now: Time,
    ) {
        if !Store::exists() {
            *self = Self::default();
            return;
        }
        let own = own_summary(instances, host, now);
        let checksums = own.checksums;
        self.directors.review(own, now);
        self.address = naming_instance(instances).and_then(|instance| instance.source).or(self.address);
        let Some(address) = self.address else { return };
        let destinations = destinations(instances, sync_daemon, host);
        self.unicast.close_unless(|binding| {
            destinations.keys().any(|to| matches!(to, Destination::Peer(from, _) if from == binding))
        });
        for (destination, specs) in &destinations {
            let message = ChecksumMessage::new(address, checksums, specs);
            if let Err(e) = self.send(&message, destination, host, poll, now) {
                log::debug!("cannot send the checksums to the other directors: {e}");
            }
        }
        self.channels.close_unused(now);
    }

    fn send(
        &mut self,
        message: &ChecksumMessage,
        destination: &Destination,
        host: &HostSnapshot,
        poll: &Poll,
        now: Time,
    ) -> io::Result<()> {
        for datagram in message.encode() {
            match destination {
                Destination::Group(target) => self.channels.open(target, host, poll, now)?.send(&datagram)?,
                Destination::Peer(from, peer) => self.unicast.send(from, *peer, &datagram, poll)?,
            }
        }
        Ok(())
    }

    /// Reads a batch of messages, and records those of the directors that share one of the instances.
    pub(in crate::peers) fn receive(&mut self, instances: &[Instance], now: Time) {
        let mut record = |datagram: &[u8]| {
            let Some(message) = ChecksumMessage::decode(datagram) else { return };
            let is_shared =
                instances.iter().any(|instance| !instance.retired && message.shares(&instance.spec));
            if is_shared && Some(message.director) != self.address {
                self.directors.record(message.director, their_summary(&message, instances), now);
            }
        };
        self.channels.receive_datagrams(|_, _, datagram| record(datagram));
        self.unicast.receive(record);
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
        Some(self.directors.status(&own_summary(instances, host, now), &expected, now))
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
    let mut vips = BTreeMap::new();
    for instance in instances {
        if let Some(theirs) = message.vips_for(&instance.spec) {
            vips.insert(instance.id, theirs);
        }
    }
    Summary { checksums: message.checksums, vips, ..Summary::default() }
}

/// Returns the instance whose source address identifies this director. The choice does not depend on the configuration's order.
fn naming_instance(instances: &[Instance]) -> Option<&Instance> {
    let candidates = instances.iter().filter(|instance| !instance.retired && instance.source.is_some());
    candidates.min_by_key(|instance| instance.source)
}

/// Returns an instance's unicast peers. A configuration that the directors share also lists this host, which is omitted.
fn unicast_peers(instance: &Instance) -> impl Iterator<Item = IpAddr> {
    let peers = instance.spec.advert_filter.peers.iter().map(|peer| peer.addr);
    peers.filter(|peer| Some(*peer) != instance.source)
}

/// Returns where the checksums are sent, each with the instances that the message names.
fn destinations<'a>(
    instances: &'a [Instance],
    sync_daemon: Option<&SyncDaemon>,
    host: &HostSnapshot,
) -> BTreeMap<Destination, Vec<&'a Spec>> {
    let mut all: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for instance in instances.iter().filter(|instance| !instance.retired) {
        let spec = &instance.spec;
        let target = SyncTarget::of(spec, spec.sync_daemon.as_ref().or(sync_daemon), host).channel();
        if let (Some(link), Some(source)) = (instance.link, instance.source) {
            let address = SocketAddr::new(source, target.group.port());
            for peer in unicast_peers(instance) {
                let from = Binding { interface: spec.interface.clone(), link, address };
                all.entry(Destination::Peer(from, peer)).or_default().push(spec);
            }
        }
        all.entry(Destination::Group(target)).or_default().push(spec);
    }
    all
}
