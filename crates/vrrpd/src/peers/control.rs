//! The messages with which directors arrange a handover, sent to the multicast group of the kernel's sync daemons.
//!
//! Every message is repeated for as long as it is true, so a lost one needs no special treatment.
//!
//! The format of the control messages. Each is an IPVS sync message without connections, which the kernel ignores:
//!
//! ```text
//! IPVS header (8 bytes) | "handover" | kind | number of VIPs | VIPs | endpoints
//! ```
//!
//! VIPs and endpoints have 16 bytes for an IPv6 or IPv4-mapped address, and two for a port.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;

use lvs_core::addr::Endpoint;
use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::time::Time;

use crate::host::snapshot::HostSnapshot;
use crate::peers::datagram::{self, Datagram};
use crate::peers::handover::tcp_packet::RECEIVE_BATCH;
use crate::peers::multicast::Listener;
use crate::peers::sync_message::Notice;
use crate::peers::sync_target::{SyncSocket, SyncTarget};

const MAGIC: &[u8; 8] = b"handover";
pub(in crate::peers) const ITEM_BYTES: usize = 18;
/// With these limits, a message fits into an Ethernet frame.
const MAX_VIPS: usize = 12;
pub(in crate::peers) const MAX_ENDPOINTS: usize = 64;

/// The kind of the message with a director's checksums, which the state machines never see. No [`Kind`] may have this value.
pub(in crate::peers) const CHECKSUMS_KIND: u8 = 32;
/// The same for the message with a director's drains.
pub(in crate::peers) const DRAINS_KIND: u8 = 33;

/// What a message says about its VIPs. The number is the value on the wire.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::peers) enum Kind {
    /// The master would hand its connections over.
    Offer = 1,
    /// A backup could take them.
    Accept = 2,
    /// A backup has no service for them.
    NoServices = 3,
    /// A backup's kernel would stop forwarding while it receives them.
    BackupOnly = 4,
    /// A backup is about to preempt the master, and asks for a copy.
    Request = 5,
    /// The master is copying its table, and asks not to be preempted meanwhile.
    Copying = 6,
    /// The master is copying its table, but has a failure that should move the VIPs without delay.
    CopyingUrgently = 7,
    /// A backup's kernel is receiving. The message is sent on the interface on which it receives.
    Receiving = 8,
    /// The master has copied what it can, and will send the rest when it has removed the VIPs.
    Copied = 9,
    /// A backup's kernel runs another program's receiver, which would discard them.
    OtherReceiver = 10,
    /// [`Notice::Telling`], which has its own format.
    Telling,
    /// [`Notice::GivenUp`], which has its own format.
    GivenUp,
}

impl Kind {
    const NUMBERED: [Self; 10] = [
        Self::Offer,
        Self::Accept,
        Self::NoServices,
        Self::BackupOnly,
        Self::Request,
        Self::Copying,
        Self::CopyingUrgently,
        Self::Receiving,
        Self::Copied,
        Self::OtherReceiver,
    ];

    /// Returns true if the master is sending connections, or is about to.
    pub(in crate::peers) fn announces_connections(self) -> bool {
        matches!(self, Self::Copying | Self::CopyingUrgently | Self::Copied | Self::Telling)
    }
}

/// A control message about the instances that have one of `vips`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::peers) struct Message {
    pub(in crate::peers) kind: Kind,
    pub(in crate::peers) vips: BTreeSet<IpAddr>,
    /// From a master, the ports in use that no service names, such as those of a firewall mark. From a backup, the real
    /// servers that it knows, or none if there are too many.
    pub(in crate::peers) endpoints: Vec<Endpoint>,
}

impl Message {
    /// Creates a message about the instance with these VIPs. Notices name all of them, and other messages the lowest.
    pub(in crate::peers) fn new(kind: Kind, vips: &BTreeSet<IpAddr>) -> Self {
        let count = if matches!(kind, Kind::Telling | Kind::GivenUp) { vips.len() } else { 1 };
        Self { kind, vips: vips.iter().copied().take(count).collect(), endpoints: Vec::new() }
    }

    pub(in crate::peers) fn encode(&self) -> Vec<Vec<u8>> {
        match self.kind {
            Kind::Telling => return Notice::Telling.messages(0, self.vips.clone()),
            Kind::GivenUp => return Notice::GivenUp.messages(0, self.vips.clone()),
            _ => {}
        }
        let vips: Vec<Endpoint> = self.vips.iter().map(|vip| Endpoint { addr: *vip, port: 0 }).collect();
        let endpoints: Vec<u8> = self.endpoints.iter().take(MAX_ENDPOINTS).flat_map(encode_item).collect();
        vips.chunks(MAX_VIPS).map(|vips| encode_frame(self.kind as u8, vips, &endpoints)).collect()
    }

    /// Returns `None` for connection data and for unknown messages.
    fn decode(datagram: &[u8]) -> Option<Self> {
        if let Some((notice, vips)) = Notice::read(datagram) {
            let kind = if notice == Notice::GivenUp { Kind::GivenUp } else { Kind::Telling };
            return Some(Self { kind, vips: vips.into_iter().collect(), endpoints: Vec::new() });
        }
        let (kind, vips, rest) = decode_frame(datagram)?;
        let kind = Kind::NUMBERED.into_iter().find(|known| *known as u8 == kind)?;
        let endpoints = rest.chunks_exact(ITEM_BYTES).filter_map(decode_item).take(MAX_ENDPOINTS).collect();
        Some(Self { kind, vips: vips.iter().map(|vip| vip.addr).collect(), endpoints })
    }
}

/// Returns the datagram of a control message. `rest` follows the VIPs.
pub(in crate::peers) fn encode_frame(kind: u8, vips: &[Endpoint], rest: &[u8]) -> Vec<u8> {
    let mut bytes = [&[0, 0, 0, 0, 0, 1, 0, 0][..], MAGIC, &[kind, vips.len() as u8]].concat();
    bytes.extend(vips.iter().flat_map(encode_item));
    bytes.extend(rest);
    set_frame_size(&mut bytes);
    bytes
}

/// Sets the size field of a control message to its length.
pub(in crate::peers) fn set_frame_size(frame: &mut [u8]) {
    let size = frame.len() as u16;
    frame[2..4].copy_from_slice(&size.to_be_bytes());
}

/// Returns the arguments of [`encode_frame`], or `None` if the datagram is no control message.
pub(in crate::peers) fn decode_frame(datagram: &[u8]) -> Option<(u8, Vec<Endpoint>, &[u8])> {
    let ([kind, count], items) = datagram.get(8..)?.strip_prefix(MAGIC)?.split_first_chunk()?;
    let (vips, rest) = items.split_at_checked(usize::from(*count) * ITEM_BYTES)?;
    Some((*kind, vips.chunks_exact(ITEM_BYTES).filter_map(decode_item).collect(), rest))
}

pub(in crate::peers) fn encode_item(item: &Endpoint) -> Vec<u8> {
    let address = match item.addr {
        IpAddr::V4(address) => address.to_ipv6_mapped(),
        IpAddr::V6(address) => address,
    };
    [&address.octets()[..], &item.port.to_be_bytes()].concat()
}

pub(in crate::peers) fn decode_item(item: &[u8]) -> Option<Endpoint> {
    let (address, port) = item.split_first_chunk::<16>()?;
    let addr = IpAddr::from(*address).to_canonical();
    Some(Endpoint { addr, port: u16::from_be_bytes(*port.first_chunk()?) })
}

/// Larger than any control message. Connection data may be truncated.
pub(in crate::peers) const MAX_MESSAGE_BYTES: usize = 2048;

/// A control message with its origin.
pub(in crate::peers) struct Envelope {
    pub(in crate::peers) channel: SyncTarget,
    pub(in crate::peers) from: IpAddr,
    pub(in crate::peers) message: Message,
}

struct Channel {
    /// The index of the interface. The sockets do not work on another interface with the same name.
    link: u32,
    listener: Listener,
    socket: SyncSocket,
    /// Sends with the TTL 255. It is opened when it is first needed.
    max_ttl_socket: Option<SyncSocket>,
    last_used: Time,
}

/// The open channels. Targets that differ only in their sync ID share one.
#[derive(Default)]
pub(in crate::peers) struct Channels(BTreeMap<SyncTarget, Channel>);

impl Channels {
    /// Opens the channel of `target` unless it is open, and returns its sending socket.
    pub(in crate::peers) fn open(
        &mut self,
        target: &SyncTarget,
        host: &HostSnapshot,
        poll: &Poll,
        now: Time,
    ) -> io::Result<&SyncSocket> {
        let link = host.link(&target.interface).ok_or(io::ErrorKind::NotFound)?.index;
        let channel = match self.0.remove(&target.channel()) {
            Some(open) if open.link == link => Channel { last_used: now, ..open },
            _ => {
                let listener = Listener::open(&target.interface, link, target.group)?;
                datagram::report_ttl(&listener, target.group.ip())?;
                poll.add(&listener, 0, Interest::Read)?;
                Channel { link, listener, socket: target.sender()?, max_ttl_socket: None, last_used: now }
            }
        };
        Ok(&self.0.entry(target.channel()).or_insert(channel).socket)
    }

    /// Sends a datagram on an open channel.
    pub(in crate::peers) fn send(&self, target: &SyncTarget, datagram: &[u8]) -> io::Result<()> {
        self.0.get(&target.channel()).ok_or(io::ErrorKind::NotConnected)?.socket.send(datagram)
    }

    /// Sends a datagram on an open channel with the TTL 255, which proves to a receiver that no router has forwarded it.
    pub(in crate::peers) fn send_with_max_ttl(
        &mut self,
        target: &SyncTarget,
        datagram: &[u8],
    ) -> io::Result<()> {
        let channel = self.0.get_mut(&target.channel()).ok_or(io::ErrorKind::NotConnected)?;
        let socket = match &mut channel.max_ttl_socket {
            Some(socket) => socket,
            closed => closed.insert(target.with_hops(u8::MAX).sender()?),
        };
        socket.send(datagram)
    }

    pub(in crate::peers) fn close_unused(&mut self, since: Time) {
        self.0.retain(|_, channel| channel.last_used >= since);
    }

    /// Returns a batch of received messages.
    pub(in crate::peers) fn receive(&self) -> Vec<Envelope> {
        let mut messages = Vec::new();
        self.receive_datagrams(|channel, datagram| {
            if let Some(message) = Message::decode(datagram.bytes) {
                messages.push(Envelope { channel: channel.clone(), from: datagram.source, message });
            }
        });
        messages
    }

    /// Passes a batch of received datagrams to `handle`, each with its channel.
    pub(in crate::peers) fn receive_datagrams(&self, mut handle: impl FnMut(&SyncTarget, Datagram<'_>)) {
        let mut buffer = [0; MAX_MESSAGE_BYTES];
        for (target, channel) in &self.0 {
            for _ in 0..RECEIVE_BATCH {
                let Some(datagram) = datagram::receive(&channel.listener, &mut buffer) else { break };
                handle(target, datagram);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_messages_fit_a_frame_and_round_trip() {
        let endpoints = vec!["[2001:db8::1]:443".parse::<Endpoint>().unwrap(); MAX_ENDPOINTS];
        let vips: BTreeSet<_> = (0..30).map(|last| IpAddr::from([10, 0, 0, last])).collect();
        for kind in Kind::NUMBERED {
            let mut received = BTreeSet::new();
            for bytes in (Message { kind, vips: vips.clone(), endpoints: endpoints.clone() }).encode() {
                assert!(bytes.len() <= 1400 && bytes[4] == 0, "the kernel finds no connection in it");
                assert!((0..18).all(|length| Message::decode(&bytes[..length]).is_none()));
                let message = Message::decode(&bytes).unwrap();
                assert_eq!((message.kind, &message.endpoints), (kind, &endpoints));
                received.extend(message.vips);
            }
            assert_eq!(received, vips);
        }
    }
}
