//! Captures client packets that reach the new master before their connection state does.
//!
//! A raw socket receives only the packets that IPVS did not recognize and passed to the local stack. Each is relayed to
//! the old master immediately, and also buffered and replayed into the local IPVS later. TCP tolerates the duplicates.

use std::io;
use std::net::IpAddr;
use std::time::Duration;

use lvs_core::addr::Family;
use lvs_core::sys::socket::raw::{RawIp, Route};
use lvs_core::time::Time;

use super::packet_buffer::PacketBuffer;
use crate::handover::tcp_packet::{IPIP, MAX_PACKET_BYTES, RECEIVE_BATCH, TCP, established_port};

/// When the buffered packets are replayed, counted from the takeover and again from the old master's final notice.
/// The old master removes the VIPs and sends its connections 50 ms after the new master's first advertisement.
const REPLAY_DELAYS: [Duration; 5] = [
    Duration::from_millis(60),
    Duration::from_millis(80),
    Duration::from_millis(120),
    Duration::from_millis(180),
    Duration::from_millis(300),
];

/// The packet capture of one takeover.
pub(super) struct Capture {
    socket: RawIp,
    begin: Time,
    replays: usize,
    packets: PacketBuffer,
    tunnel: Option<Tunnel>,
}

/// An IP-in-IP tunnel to the old master.
struct Tunnel {
    socket: RawIp,
    src: IpAddr,
    dst: IpAddr,
}

/// The two directors of a takeover.
#[derive(Clone, Copy, Debug)]
pub(super) struct Directors {
    /// The address of the new master, which is this host.
    pub(super) to: IpAddr,
    /// The address of the old master.
    pub(super) from: IpAddr,
}

impl Capture {
    /// Starts capturing on the interface with this name and index.
    ///
    /// # Errors
    /// `EPERM` without CAP_NET_RAW.
    pub(super) fn open(interface: &str, link: u32, directors: Directors, now: Time) -> io::Result<Self> {
        let family = Family::of(directors.to);
        let socket = RawIp::open(family, TCP, interface, link)?;
        socket.allow_nonlocal_source()?;
        let tunnel = if family == Family::Inet {
            Some(Tunnel {
                socket: RawIp::open(family, IPIP, interface, link)?,
                src: directors.to,
                dst: directors.from,
            })
        } else {
            None
        };
        Ok(Self { socket, begin: now, replays: 0, packets: PacketBuffer::default(), tunnel })
    }

    /// Returns the capture socket, for polling.
    pub(super) fn socket(&self) -> &RawIp {
        &self.socket
    }

    /// Restarts the replay schedule. Called when the old master has sent all its connections.
    pub(super) fn restart_replay(&mut self, now: Time) {
        (self.begin, self.replays) = (now, 0);
    }

    /// Returns the time at which the next replay is due.
    pub(super) fn deadline(&self) -> Option<Time> {
        REPLAY_DELAYS.get(self.replays).map(|after| self.begin + *after)
    }

    /// Replays the buffered packets into the local IPVS.
    pub(super) fn replay(&mut self) {
        self.replays += 1;
        let mut scratch = Vec::new();
        for (route, segment) in self.packets.iter() {
            if let Err(e) = self.socket.send(route, segment, &mut scratch) {
                log::debug!("a packet of {} is lost in the handover: {e}", route.src);
            }
        }
    }

    /// Reads pending packets, and buffers and relays those whose destination address and port are `wanted`.
    pub(super) fn receive(&mut self, wanted: impl Fn(IpAddr, u16) -> bool) {
        let mut buffer = vec![0; MAX_PACKET_BYTES];
        for _ in 0..RECEIVE_BATCH {
            let Ok(Some(packet)) = self.socket.receive(&mut buffer) else { return };
            let segment = &buffer[packet.payload.clone()];
            if !established_port(segment).is_some_and(|port| wanted(packet.dst, port)) {
                continue;
            }
            let id = u16::try_from(self.packets.len()).unwrap_or(0);
            let route = Route { src: packet.src, dst: packet.dst, ttl: packet.ttl, id };
            if self.packets.add(route, segment) {
                self.tunnel.iter().for_each(|tunnel| tunnel.send(&buffer[..packet.payload.end], id));
            }
        }
    }
}

impl Drop for Capture {
    fn drop(&mut self) {
        if self.packets.len() > 0 {
            log::info!(
                "{} packets arrived before their connection state during the handover",
                self.packets.len()
            );
        }
    }
}

impl Tunnel {
    /// Relays a packet. One that exceeds the MTU once encapsulated is dropped here and covered by the later replay.
    fn send(&self, packet: &[u8], id: u16) {
        let route = Route { src: self.src, dst: self.dst, ttl: u8::MAX, id };
        if let Err(e) = self.socket.send(route, packet, &mut Vec::new()) {
            log::debug!("cannot relay a packet to {}: {e}", self.dst);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_replay_precedes_unmuting() {
        assert!(
            REPLAY_DELAYS.is_sorted()
                && REPLAY_DELAYS[REPLAY_DELAYS.len() - 1] < super::super::takeover_timeouts::SETTLE_TIME
        );
    }
}
