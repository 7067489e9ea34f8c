//! The sockets of the routers, and the snapshot of the host that netlink notifications keep current.

use std::io;
use std::iter;
use std::net::IpAddr;

use lvs_core::addr::{Family, Mac};
use lvs_core::sys::ethernet::direct;
use lvs_core::sys::rtnl::{Change, Monitor, Rtnl};
use lvs_core::sys::socket::raw::{RawIp, Route};
use lvs_core::time::{Time, earliest};

use crate::config::{Gaps, Spec, Vmac};
use crate::host::error::HostError;
use crate::host::garp_sender::GarpSender;
use crate::host::snapshot::Host;
use crate::host::up_down_delays::LinkDelays;
use crate::host::vmac;
use crate::instance::Instance;
use crate::protocol::auth_ah::{self, Ipv4Header};
use crate::protocol::auth_hmac::Clocks;
use crate::protocol::packet::Packet;

/// The TTL of multicast advertisements (RFC 9568 5.1.1.3).
const TTL: u8 = 255;

/// A raw VRRP socket on one interface, with the instances that receive on it.
pub struct VrrpSocket {
    /// The interface index.
    pub link: u32,
    /// The address family of the socket.
    pub family: Family,
    /// The IP protocol number: VRRP, or AH for `auth_type AH`.
    pub protocol: u8,
    /// The raw IP socket.
    pub socket: RawIp,
    /// The index of the instance of each VRID.
    pub instances: [Option<u16>; 256],
    /// The indices of further instances with a VRID in `instances`. They have other peers, another source or another
    /// group, or are retiring after a reload.
    pub others: Vec<u16>,
}

impl VrrpSocket {
    fn is_for(&self, spec: &Spec, link: u32) -> bool {
        (self.link, self.family, self.protocol) == (link, spec.family, spec.protocol())
    }

    /// Returns an identifier that stays the same while other sockets are opened and closed.
    pub fn key(&self) -> u64 {
        let kind = match (self.family, self.protocol) {
            (Family::Inet, auth_ah::PROTOCOL) => 2,
            (Family::Inet, _) => 0,
            (Family::Inet6, _) => 1,
        };
        u64::from(self.link) << 2 | kind
    }
}

/// The daemon's VRRP, packet and netlink sockets, and its snapshot of the host.
pub struct Network {
    /// The snapshot of the host's links and addresses.
    pub host: Host,
    /// The netlink socket for requests.
    pub rtnl: Rtnl,
    /// The VRRP sockets, one per interface, family and protocol in use.
    pub sockets: Vec<VrrpSocket>,
    /// The sender of gratuitous ARP and neighbor advertisements.
    pub garp: GarpSender,
    packet: Vec<u8>,
    scratch: Vec<u8>,
    /// Readable when [`Network::read_changes`] has something to read.
    pub monitor: Monitor,
    /// The link changes that are being debounced.
    pub link_delays: LinkDelays,
    /// True if vrrpd has added or removed addresses since the instances last resolved their source addresses.
    pub has_changed_addresses: bool,
}

impl Network {
    /// Opens the sockets that do not depend on an interface.
    ///
    /// # Errors
    /// `EPERM` without CAP_NET_RAW.
    pub fn open(gaps: Gaps) -> io::Result<Self> {
        // Subscribe before reading, or a change in between would be missed.
        let monitor = Monitor::open()?;
        // The dump uses a temporary socket, so that its large buffers are freed.
        let host = Host::read(&mut Rtnl::open()?).map_err(io::Error::other)?;
        Ok(Self {
            host,
            rtnl: Rtnl::open()?,
            sockets: Vec::new(),
            garp: GarpSender::open(gaps)?,
            packet: Vec::new(),
            scratch: Vec::new(),
            monitor,
            link_delays: LinkDelays::default(),
            has_changed_addresses: false,
        })
    }

    /// Returns when a paced announcement or a debounced link change is due.
    pub fn deadline(&self) -> Option<Time> {
        earliest([self.garp.deadline(), self.link_delays.deadline()])
    }

    /// Reads the pending notifications and closes the sockets of deleted links. The caller applies the changes to the snapshot,
    /// unless notifications were lost: then the snapshot has been read again.
    pub fn read_changes(&mut self, now: Time) -> Vec<Change> {
        let mut changes = self.monitor.changes().unwrap_or_else(|e| {
            log::warn!("cannot read link changes: {e}: reading all links again");
            vec![Change::Lost]
        });
        for change in &changes {
            if let Change::LinkGone(link) = change {
                self.sockets.retain(|socket| socket.link != link.index);
            }
        }
        if changes.contains(&Change::Lost) {
            match Host::read(&mut self.rtnl) {
                Ok(host) => {
                    self.host.renew(host, &mut changes);
                    self.link_delays.forget_all();
                }
                Err(e) => log::error!("cannot read links and addresses: {e}"),
            }
        }
        changes.into_iter().map(|change| self.delay(change, now)).collect()
    }

    /// Returns false if the socket that an instance receives on is closed or is not the right one any more.
    pub fn is_listening(&self, instance: &Instance) -> bool {
        let Some(link) = instance.link.map(|base| self.rx_link(&instance.spec, base)) else { return true };
        instance.rx_link == Some(link)
            && self.sockets.iter().any(|socket| socket.is_for(&instance.spec, link))
    }

    /// Applies the debounce delays to a change.
    fn delay(&mut self, change: Change, now: Time) -> Change {
        match change {
            Change::Link(new) => {
                let known = self.host.link_at(new.index);
                let below = new.parent.filter(|_| vmac::is_macvlan(&new)).and_then(|p| self.host.link_at(p));
                let base = below.map(|l| l.name.as_str());
                Change::Link(self.link_delays.pass(new, known, base, now))
            }
            Change::LinkGone(link) => {
                self.link_delays.forget(link.index);
                Change::LinkGone(link)
            }
            other => other,
        }
    }

    /// Returns the index of the socket for an instance on `link`, opening it if necessary.
    fn socket_on(&mut self, spec: &Spec, link: u32) -> io::Result<usize> {
        if let Some(at) = self.sockets.iter().position(|socket| socket.is_for(spec, link)) {
            return Ok(at);
        }
        let name = self.host.link_at(link).map(|l| l.name.clone()).unwrap_or_default();
        let socket = RawIp::open(spec.family, spec.protocol(), &name, link)?;
        self.sockets.push(VrrpSocket {
            link,
            family: spec.family,
            protocol: spec.protocol(),
            socket,
            instances: [None; 256],
            others: Vec::new(),
        });
        Ok(self.sockets.len() - 1)
    }

    /// Creates the missing VMACs and brings them up. Returns true if anything changed.
    ///
    /// # Errors
    /// A netlink request fails.
    pub fn create_vmacs(&mut self, vmacs: &[Vmac]) -> Result<bool, HostError> {
        let mut done = false;
        for vmac in vmacs {
            if vmac.create(&self.host, &mut self.rtnl)? {
                self.host = Host::read(&mut self.rtnl)?;
                done = true;
            }
        }
        Ok(done)
    }

    /// Returns the index of the interface on which an instance receives. With a VMAC that is the VMAC: the kernel delivers
    /// frames from the virtual MAC address only to that macvlan, and copies all other multicast to it.
    pub fn rx_link(&self, spec: &Spec, base: u32) -> u32 {
        spec.rx_vmac().and_then(|v| v.link(&self.host)).map_or(base, |l| l.index)
    }

    /// Returns the index of the interface on which an instance sends.
    fn tx_link(&self, spec: &Spec, base: u32) -> u32 {
        spec.tx_vmac().and_then(|v| v.link(&self.host)).map_or(base, |l| l.index)
    }

    /// Opens the sockets that an instance needs. Returns the indices of the new ones.
    ///
    /// # Errors
    /// A socket cannot be opened or configured.
    pub fn open_sockets(&mut self, spec: &Spec, base: u32) -> io::Result<std::ops::Range<usize>> {
        let before = self.sockets.len();
        let (rx, tx) = (self.rx_link(spec, base), self.tx_link(spec, base));
        let at = self.socket_on(spec, rx)?;
        if spec.advert_filter.peers.is_empty() {
            self.sockets[at].socket.join(spec.mcast_group)?;
        }
        if let Some(bytes) = spec.rx_buffer {
            self.sockets[at].socket.set_receive_buffer(bytes)?;
        }
        if rx != base {
            // IGMP and MLD snooping need a membership report from the parent, because a backup's VMAC does not transmit.
            let at = self.socket_on(spec, base)?;
            self.sockets[at].socket.join(spec.mcast_group)?;
        }
        let at = self.socket_on(spec, tx)?;
        if tx != base {
            self.sockets[at].socket.allow_nonlocal_source()?;
        }
        Ok(before..self.sockets.len())
    }

    /// Sends an advertisement, to every unicast peer or to the multicast group. A multicast advertisement is also
    /// copied to the MAC addresses in `direct_targets`.
    ///
    /// # Errors
    /// Returns the last send error. The remaining peers are still tried.
    pub fn advertise(
        &mut self,
        instance: &mut Instance,
        priority: u8,
        direct_targets: &[Mac],
    ) -> io::Result<()> {
        let (Some(link), Some(src)) = (instance.link, instance.source) else {
            return Err(io::ErrorKind::AddrNotAvailable.into());
        };
        let spec = &instance.spec;
        let link = self.tx_link(spec, link);
        let Some(own) = self.sockets.iter().find(|socket| socket.is_for(spec, link)) else {
            return Err(io::ErrorKind::NotConnected.into());
        };
        let packet = Packet {
            version: spec.params.version,
            vrid: spec.vrid,
            priority,
            interval: spec.params.advert_interval,
            auth: spec.advert_filter.auth,
            pseudo_header: spec.pseudo_header,
            vips: &spec.advert_filter.vips[..],
        };
        let old_sum =
            spec.advert_filter.old_checksum_group.filter(|_| spec.old_checksum || instance.old_checksum);
        let peers = &spec.advert_filter.peers;
        // A frame to a virtual MAC address that both hosts share would not leave the switch, so it is broadcast.
        let reached = direct_targets.iter().map(|mac| {
            let is_shared = spec.vmacs().any(|vmac| vmac.mac == *mac);
            Some(if is_shared { Mac::BROADCAST } else { *mac })
        });
        let group = iter::once(None).chain(reached).map(|mac| (spec.mcast_group, TTL, mac));
        let group = group.filter(|_| peers.is_empty());
        let targets = group.chain(peers.iter().map(|p| (p.addr, spec.unicast_ttl, None)));
        let mut result = Ok(());
        // All peers get the same sequence number, which must exceed that of the previous master.
        instance.ah.number = instance.ah.number.wrapping_add(1);
        let mut sign = instance.auth.signer(spec.auth_hmac.as_ref(), src, Clocks::now);
        for (dst, ttl, mac) in targets {
            // A router that also receives the multicast would reject a copy with the same number as a replay.
            instance.ah.number = instance.ah.number.wrapping_add(u32::from(mac.is_some()));
            if mac.is_some() {
                sign = instance.auth.signer(spec.auth_hmac.as_ref(), src, Clocks::now);
            }
            // The kernel would replace an ID of 0.
            instance.ip_id = instance.ip_id.wrapping_add(1).max(1);
            self.packet.clear();
            packet.emit(src, old_sum.unwrap_or(dst), &mut self.packet);
            sign(&mut self.packet, dst);
            if let (Some(key), IpAddr::V4(src), IpAddr::V4(dst)) = (&spec.ah_key, src, dst) {
                let header = Ipv4Header { src, dst, ttl, id: instance.ip_id };
                self.packet = auth_ah::seal(key, instance.ah, header, &self.packet);
            }
            let route = Route { src, dst, ttl, id: instance.ip_id };
            if let Some(mac) = mac {
                let frame =
                    self.host.mac(link).map(|own| direct(own, mac, spec.protocol(), route, &self.packet));
                // A lost copy is repeated with the next advertisement.
                let _ = frame.map(|frame| self.garp.frames.send(link, &frame));
            } else if let Err(e) = own.socket.send(route, &self.packet, &mut self.scratch) {
                result = Err(io::Error::new(e.kind(), format!("to {dst}: {e}")));
            }
        }
        result
    }
}
