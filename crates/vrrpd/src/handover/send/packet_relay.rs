//! Forwards packets that reached the new master but belong to connections that only the old master knows.
//!
//! The new master tunnels such packets (IP in IP) to the old master, which injects them into its own IPVS. This works
//! immediately, while the connection table may take a while to transfer. It is limited to IPv4, because a raw IPv6
//! socket does not return the IP header.

use std::io;
use std::net::IpAddr;

use lvs_core::addr::Family;
use lvs_core::sys::socket::raw::RawIp;
use lvs_core::time::Time;

use crate::handover::tcp_packet::{IPIP, MAX_PACKET_BYTES, RECEIVE_BATCH, TCP, established_port, segment};

/// The old master's end of the relay tunnel.
pub(super) struct Relay {
    rx_socket: RawIp,
    tx_socket: RawIp,
    vips: Vec<IpAddr>,
    /// When the relay ends.
    pub(super) until: Time,
    forwarded: u16,
}

impl Relay {
    /// Listens for tunneled packets to `vips` on the interface with this name and index.
    ///
    /// # Errors
    /// `EPERM` without CAP_NET_RAW.
    pub(super) fn open(interface: &str, link: u32, vips: Vec<IpAddr>, until: Time) -> io::Result<Self> {
        let rx = RawIp::open(Family::Inet, IPIP, interface, link)?;
        let tx = RawIp::open(Family::Inet, TCP, interface, link)?;
        Ok(Self { rx_socket: rx, tx_socket: tx, vips, until, forwarded: 0 })
    }

    /// Returns the tunnel socket, for polling.
    pub(super) fn rx_socket(&self) -> &RawIp {
        &self.rx_socket
    }

    /// Returns true if this relay forwards packets for `vip`.
    pub(super) fn is_for(&self, vip: IpAddr) -> bool {
        self.vips.contains(&vip)
    }

    /// Reads pending tunneled packets and injects them into IPVS.
    pub(super) fn receive(&mut self) {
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
        let inner = segment(packet, self.forwarded);
        let ours = inner.filter(|(route, s)| self.is_for(route.dst) && established_port(s).is_some());
        let Some((route, segment)) = ours else { return };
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
