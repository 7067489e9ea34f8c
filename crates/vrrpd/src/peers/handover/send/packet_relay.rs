//! Forwards packets that reached the new master but belong to connections that only the old master knows.
//!
//! The new master tunnels such packets (IP in IP) to the old master, which injects them into its own IPVS. This works
//! immediately, while the connection table may take a while to transfer. It is limited to IPv4, because a raw IPv6
//! socket does not return the IP header.

use std::io;
use std::net::IpAddr;

use lvs_core::addr::Family;
use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::sys::socket::raw::RawIp;

use crate::instance::Instance;
use crate::peers::handover::tcp_packet::{
    IPIP, MAX_PACKET_BYTES, RECEIVE_BATCH, TCP, established_port, segment,
};

/// The old master's end of the relay tunnel.
pub(in crate::peers) struct Relay {
    rx_socket: RawIp,
    tx_socket: RawIp,
    vips: Vec<IpAddr>,
    forwarded: u16,
}

impl Relay {
    /// Listens for tunneled packets to the instance's VIPs.
    ///
    /// # Errors
    /// `EPERM` without CAP_NET_RAW.
    pub(in crate::peers) fn open(instance: &Instance, poll: &Poll) -> io::Result<Self> {
        let (spec, link) = (&instance.spec, instance.link.ok_or(io::ErrorKind::NotFound)?);
        let rx_socket = RawIp::open(Family::Inet, IPIP, &spec.interface, link)?;
        let tx_socket = RawIp::open(Family::Inet, TCP, &spec.interface, link)?;
        poll.add(&rx_socket, 0, Interest::Read)?;
        let vips = spec.vips.iter().map(|vip| vip.prefix.addr).collect();
        Ok(Self { rx_socket, tx_socket, vips, forwarded: 0 })
    }

    /// Reads pending tunneled packets and injects them into IPVS.
    pub(in crate::peers) fn receive(&mut self) {
        let mut buffer = vec![0; MAX_PACKET_BYTES];
        for _ in 0..RECEIVE_BATCH {
            let Ok(Some(outer)) = self.rx_socket.receive(&mut buffer) else { return };
            // A successor is on the same link and sends with TTL 255. A lower TTL means that the packet was routed.
            if outer.ttl == u8::MAX {
                self.forward(&buffer[outer.payload]);
            }
        }
    }

    fn forward(&mut self, packet: &[u8]) {
        let Some((route, segment)) = segment(packet, self.forwarded) else { return };
        if !self.vips.contains(&route.dst) || established_port(segment).is_none() {
            return;
        }
        self.forwarded = self.forwarded.saturating_add(1);
        if let Err(e) = self.tx_socket.send(route, segment, &mut Vec::new()) {
            log::debug!("a packet of {} is lost in the handover: {e}", route.src);
        }
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        if self.forwarded > 0 {
            log::info!("{} packets forwarded for the successor during the handover", self.forwarded);
        }
    }
}
