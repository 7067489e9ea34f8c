//! Opens the raw sockets on which advertisements are sent and received, and joins their multicast groups.

use std::io;

use lvs_core::addr::Family;
use lvs_core::sys::socket::raw::RawIp;

use crate::config::Spec;
use crate::host::sockets::network_io::NetworkIo;
use crate::host::sockets::send_advert::TRAFFIC_CLASS;
use crate::instance::Instance;
use crate::protocol::auth_ah;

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
    pub(super) fn is_for(&self, spec: &Spec, link: u32) -> bool {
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

impl NetworkIo {
    /// Returns false if the socket that an instance receives on is closed or is not the right one any more.
    pub fn is_listening(&self, instance: &Instance) -> bool {
        let Some(link) = instance.link.map(|base| self.rx_link(&instance.spec, base)) else { return true };
        instance.rx_link == Some(link)
            && self.sockets.iter().any(|socket| socket.is_for(&instance.spec, link))
    }

    /// Returns the index of the socket for an instance on `link`, opening it if necessary.
    fn socket_on(&mut self, spec: &Spec, link: u32) -> io::Result<usize> {
        if let Some(at) = self.sockets.iter().position(|socket| socket.is_for(spec, link)) {
            return Ok(at);
        }
        let name = self.host.link_at(link).map(|l| l.name.clone()).unwrap_or_default();
        let socket =
            RawIp::open_with_traffic_class(spec.family, spec.protocol(), &name, link, TRAFFIC_CLASS)?;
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

    /// Returns the index of the interface on which an instance receives. With a VMAC that is the VMAC: the kernel delivers
    /// frames from the virtual MAC address only to that macvlan, and copies all other multicast to it.
    pub fn rx_link(&self, spec: &Spec, base: u32) -> u32 {
        spec.rx_vmac().and_then(|v| v.link(&self.host)).map_or(base, |l| l.index)
    }

    /// Returns the index of the interface on which an instance sends.
    pub(super) fn tx_link(&self, spec: &Spec, base: u32) -> u32 {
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
}
