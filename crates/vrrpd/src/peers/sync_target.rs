//! The destination of connection state: the kernel's default sync group, or the one that `lvs_sync_daemon` sets.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};

use lvs_core::addr::Mac;
use lvs_core::conf::model::SyncDaemon;
use lvs_core::ipvs::plan::{Daemon, DaemonRole, SYNC_GROUP, SYNC_PORT};
use lvs_core::sys::ethernet::direct;
use lvs_core::sys::ethernet::sender::FrameSender;
use lvs_core::sys::socket::raw::Route;
use nix::libc;

use crate::config::Spec;
use crate::host::snapshot::HostSnapshot;
use crate::host::sync_daemons::HANDOVER_TTL;
use crate::peers::multicast::MulticastSender;
use crate::peers::sync_message::Packer;

/// The protocol number of UDP.
const UDP: u8 = 17;
const UDP_HEADER_BYTES: u16 = 8;
/// The multicast MAC address of [`SYNC_GROUP`] (RFC 1112 section 6.4).
const GROUP_MAC: Mac = Mac([0x01, 0x00, 0x5e, 0, 0, 81]);

/// The interface, multicast group and options with which sync messages are sent.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SyncTarget {
    pub(super) interface: String,
    /// The IPVS sync ID.
    pub(super) id: u8,
    /// The multicast group and port.
    pub(super) group: SocketAddr,
    /// The multicast TTL, or 0 for the local network only.
    hops: u8,
    /// The maximum message size in bytes, or 0 for whatever fits into a frame.
    max_bytes: u16,
    /// The interface's index and MAC address, if it has no IPv4 address.
    unnumbered: Option<(u32, Mac)>,
}

/// A socket that sends sync messages to a [`SyncTarget`].
pub(super) enum SyncSocket {
    /// A UDP multicast socket, like that of the kernel's sync daemon.
    Socket(MulticastSender),
    /// A packet socket that sends from 0.0.0.0, with the index and MAC address of an interface without an IPv4 address.
    /// A UDP socket would use another interface's address as the source, and the receiver's `rp_filter` would drop it.
    Unnumbered { frames: FrameSender, link: u32, own: Mac, ttl: u8 },
}

impl SyncSocket {
    /// Sends one sync message.
    pub(super) fn send(&self, message: &[u8]) -> io::Result<()> {
        match self {
            Self::Socket(sender) => sender.send(message),
            Self::Unnumbered { frames, link, own, ttl } => {
                match frames.send(*link, &unnumbered(*own, *ttl, message)) {
                    // Treat a full queue as packet loss and continue with the remaining messages.
                    Err(e) if is_full(&e) => Ok(()),
                    other => other,
                }
            }
        }
    }
}

fn is_full(e: &io::Error) -> bool {
    e.kind() == io::ErrorKind::WouldBlock || e.raw_os_error() == Some(libc::ENOBUFS)
}

/// Builds an Ethernet frame that carries `message` from 0.0.0.0 to the default sync group.
fn unnumbered(own: Mac, ttl: u8, message: &[u8]) -> Vec<u8> {
    let length = u16::try_from(message.len()).unwrap_or(u16::MAX).saturating_add(UDP_HEADER_BYTES);
    // The UDP checksum is optional in IPv4.
    let mut datagram: Vec<u8> =
        [SYNC_PORT, SYNC_PORT, length, 0].iter().flat_map(|n| n.to_be_bytes()).collect();
    datagram.extend(message);
    let route = Route { src: Ipv4Addr::UNSPECIFIED.into(), dst: SYNC_GROUP.into(), ttl, id: 0 };
    direct(own, GROUP_MAC, UDP, route, &datagram)
}

impl SyncTarget {
    /// Returns the target of `lvs_sync_daemon` if it is configured, or else the default group on the instance's interface.
    pub(super) fn of(spec: &Spec, config: Option<&SyncDaemon>, host: &HostSnapshot) -> Self {
        let Some(c) = config else {
            let group = SocketAddr::new(SYNC_GROUP.into(), SYNC_PORT);
            let link = host.link(&spec.interface).filter(|link| !host.has_ipv4(link.index));
            let unnumbered = link.and_then(|link| Some((link.index, host.mac(link.index)?)));
            let interface = spec.interface.clone();
            return Self { interface, id: spec.vrid, group, hops: 0, max_bytes: 0, unnumbered };
        };
        let group = c.group.as_ref().map_or(SYNC_GROUP.into(), |g| g.value);
        Self {
            interface: c.interface.value.clone(),
            id: u8::try_from(*c.id).unwrap_or(spec.vrid),
            group: SocketAddr::new(group, if *c.port == 0 { SYNC_PORT } else { *c.port }),
            hops: *c.ttl,
            max_bytes: *c.max_len,
            unnumbered: None,
        }
    }

    /// Like [`Self::of`], but always on the interface of the instance's advertisements.
    pub(super) fn beside_adverts(spec: &Spec, config: Option<&SyncDaemon>, host: &HostSnapshot) -> Self {
        let (sync, default) = (Self::of(spec, config, host), Self::of(spec, None, host));
        if default.unnumbered.is_some() && sync.group.is_ipv4() {
            default
        } else if sync.interface == default.interface {
            sync
        } else {
            Self { group: sync.group, unnumbered: None, ..default }
        }
    }

    /// Returns this target with another multicast TTL.
    pub(super) fn with_hops(&self, hops: u8) -> Self {
        Self { hops, ..self.clone() }
    }

    /// Opens a socket that sends to this target.
    pub(super) fn sender(&self) -> io::Result<SyncSocket> {
        if let Some((link, own)) = self.unnumbered {
            return Ok(SyncSocket::Unnumbered {
                frames: FrameSender::open()?,
                link,
                own,
                ttl: self.hops.max(1),
            });
        }
        self.remote_sender().map(SyncSocket::Socket)
    }

    /// Opens a socket that sends to other hosts only. A local receiver would overwrite live connections with their copies.
    pub(super) fn remote_sender(&self) -> io::Result<MulticastSender> {
        let sender = MulticastSender::open(&self.interface, self.group)?;
        if self.hops != 0 {
            sender.set_hops(self.hops)?;
        }
        sender.disable_loopback()?;
        Ok(sender)
    }

    /// Opens a socket that sends to this host only. The host must be a member of the group, or Linux transmits
    /// the datagrams despite their TTL of 0.
    pub(super) fn local_sender(&self) -> io::Result<MulticastSender> {
        let sender = MulticastSender::open(&self.interface, self.group)?;
        sender.set_hops(0)?;
        Ok(sender)
    }

    /// Returns this target without its sync ID, which control messages do not have.
    pub(super) fn channel(&self) -> Self {
        Self { id: 0, ..self.clone() }
    }

    /// Returns an empty message builder with this target's sync ID and size limit.
    pub(super) fn packer(&self) -> Packer {
        Packer::with_max_bytes(self.id, if self.max_bytes == 0 { usize::MAX } else { self.max_bytes.into() })
    }

    /// Returns a temporary kernel receiver for this target. Its sync ID of 0 accepts the messages of all instances.
    pub(super) fn receiver(self) -> Daemon {
        let (interface, group, port) = (self.interface, Some(self.group.ip()), self.group.port());
        Daemon { role: DaemonRole::Backup, interface, group, port, ttl: HANDOVER_TTL, ..Daemon::default() }
    }

    /// Returns true if a kernel receiver accepts the connections that are sent to this target.
    pub(super) fn reaches(&self, receiver: &Daemon) -> bool {
        receiver.interface == self.interface
            && [0, self.id.into()].contains(&receiver.sync_id)
            && [0, self.group.port()].contains(&receiver.port)
            && receiver.group.is_none_or(|group| group == self.group.ip())
    }
}

#[cfg(test)]
mod tests {
    use lvs_core::conf::At;
    use lvs_core::sys::ethernet::listener::packet;
    use lvs_core::sys::rtnl::{Address, Change, Link};

    use super::*;
    use crate::config::tests::plain;

    #[test]
    fn defaults_to_kernel_group_and_vrid() {
        let default = SyncTarget::of(&plain("ens192", 51, Vec::new()), None, &HostSnapshot::default());
        assert_eq!((default.interface.as_str(), default.id), ("ens192", 51));
        assert_eq!(default.group, "224.0.0.81:8848".parse().unwrap());
        let mut daemon = SyncDaemon {
            interface: At::assumed("eth1".to_owned()),
            instance: At::assumed("VI_1".to_owned()),
            id: At::assumed(7),
            max_len: At::assumed(0),
            port: At::assumed(0),
            ttl: At::assumed(0),
            group: None,
        };
        assert_eq!(
            SyncTarget::of(&plain("ens192", 51, Vec::new()), Some(&daemon), &HostSnapshot::default()).group,
            default.group
        );
        daemon.port = At::assumed(9000);
        daemon.group = Some(At::assumed("224.0.0.90".parse().unwrap()));
        let other = SyncTarget::of(&plain("ens192", 51, Vec::new()), Some(&daemon), &HostSnapshot::default());
        assert_eq!((other.interface.as_str(), other.id), ("eth1", 7));
        assert_eq!(other.group, "224.0.0.90:9000".parse().unwrap());
        assert_eq!((other.hops, other.max_bytes), (0, 0), "zero selects the kernel's defaults");
        (daemon.ttl, daemon.max_len) = (At::assumed(3), At::assumed(1024));
        let other = SyncTarget::of(&plain("ens192", 51, Vec::new()), Some(&daemon), &HostSnapshot::default());
        assert_eq!((other.hops, other.max_bytes), (3, 1024));
    }

    #[test]
    fn unnumbered_interface_sends_from_unspecified_address() {
        let link = Link {
            index: 2,
            name: "ens192".to_owned(),
            arp: true,
            mac: Some(Mac([2; 6])),
            ..Link::default()
        };
        let mut host = HostSnapshot::default();
        host.apply(&Change::Link(link));
        let mut after_adding = |index, address: &str| {
            host.apply(&Change::Address(Address::new(index, address.parse().unwrap())));
            SyncTarget::of(&plain("ens192", 51, Vec::new()), None, &host).unnumbered
        };
        assert_eq!(after_adding(2, "2001:db8::1/64"), Some((2, Mac([2; 6]))));
        assert_eq!(
            after_adding(3, "10.0.0.1/8"),
            Some((2, Mac([2; 6]))),
            "an address on another interface does not count"
        );
        assert_eq!(after_adding(2, "192.168.15.100/21"), None);
        let frame = unnumbered(Mac([2; 6]), 1, b"hello");
        let packet = packet(&frame).unwrap();
        assert_eq!((packet.src, packet.dst), (Ipv4Addr::UNSPECIFIED.into(), SYNC_GROUP.into()));
        assert_eq!(packet.payload, b"\x22\x90\x22\x90\x00\x0d\x00\x00hello");
    }
}
