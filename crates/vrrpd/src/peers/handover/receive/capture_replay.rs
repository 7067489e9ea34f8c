//! Captures client packets that reach the new master before their connection state does.
//!
//! A raw socket receives only the packets that IPVS did not recognize and passed to the local stack. Each is relayed to
//! the old master immediately, and also buffered and replayed into the local IPVS later. TCP tolerates the duplicates.

use std::io;
use std::time::Duration;

use lvs_core::addr::Family;
use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::sys::socket::raw::{RawIp, Route};
use lvs_core::time::Time;

use super::ReplyMute;
use crate::instance::Instance;
use crate::peers::handover::tcp_packet::{IPIP, MAX_PACKET_BYTES, RECEIVE_BATCH, TCP, established_port};

/// When the buffered packets are replayed, counted from the takeover and again from the old master's final notice.
/// The old master removes the VIPs and sends its connections 50 ms after the new master's first advertisement.
const REPLAY_DELAYS_MS: [u64; 5] = [60, 80, 120, 180, 300];

/// The packet capture of one takeover.
pub(in crate::peers) struct Capture {
    socket: RawIp,
    begin: Time,
    replays: usize,
    packets: PacketBuffer,
    /// An IP-in-IP tunnel to the old master, and its outer header.
    tunnel: Option<(RawIp, Route)>,
}

impl Capture {
    /// Starts capturing on the instance's interface.
    ///
    /// # Errors
    /// `EPERM` without CAP_NET_RAW; `NotFound` without a live old master.
    pub(in crate::peers) fn open(instance: &Instance, poll: &Poll, now: Time) -> io::Result<Self> {
        let Instance { spec, router, link, source, .. } = instance;
        let (Some(link), Some(src), Some(dst)) = (*link, *source, router.predecessor()) else {
            return Err(io::ErrorKind::NotFound.into());
        };
        let socket = RawIp::open(spec.family, TCP, &spec.interface, link)?;
        socket.allow_nonlocal_source()?;
        poll.add(&socket, 0, Interest::Read)?;
        let mut tunnel = None;
        if spec.family == Family::Inet {
            let outer = Route { src, dst, ttl: u8::MAX, id: 0 };
            tunnel = Some((RawIp::open(spec.family, IPIP, &spec.interface, link)?, outer));
        }
        Ok(Self { socket, begin: now, replays: 0, packets: PacketBuffer::default(), tunnel })
    }

    /// Restarts the replay schedule. Called when the old master has sent all its connections.
    pub(in crate::peers) fn restart_replay(&mut self, now: Time) {
        (self.begin, self.replays) = (now, 0);
    }

    /// Returns the time at which the next replay is due.
    pub(in crate::peers) fn deadline(&self) -> Option<Time> {
        Some(self.begin + Duration::from_millis(*REPLAY_DELAYS_MS.get(self.replays)?))
    }

    /// Replays the buffered packets into the local IPVS.
    pub(in crate::peers) fn replay(&mut self) {
        self.replays += 1;
        let mut scratch = Vec::new();
        for (route, segment) in self.packets.iter() {
            if let Err(e) = self.socket.send(route, segment, &mut scratch) {
                log::debug!("a packet of {} is lost in the handover: {e}", route.src);
            }
        }
    }

    /// Reads pending packets, and buffers and relays those whose destination address and port are muted.
    pub(in crate::peers) fn receive(&mut self, muted: &ReplyMute) {
        let mut buffer = vec![0; MAX_PACKET_BYTES];
        for _ in 0..RECEIVE_BATCH {
            let Ok(Some(packet)) = self.socket.receive(&mut buffer) else { return };
            let segment = &buffer[packet.payload.clone()];
            if !established_port(segment).is_some_and(|port| muted.covers(packet.dst, port)) {
                continue;
            }
            let id = u16::try_from(self.packets.len()).unwrap_or(0);
            let route = Route { src: packet.src, dst: packet.dst, ttl: packet.ttl, id };
            if self.packets.add(route, segment) {
                let Some((tunnel, outer)) = &self.tunnel else { continue };
                // A packet that exceeds the MTU once encapsulated is dropped here and covered by the later replay.
                let whole = &buffer[..packet.payload.end];
                if let Err(e) = tunnel.send(Route { id, ..*outer }, whole, &mut Vec::new()) {
                    log::debug!("cannot relay a packet to {}: {e}", outer.dst);
                }
            }
        }
    }
}

impl Drop for Capture {
    fn drop(&mut self) {
        let count = self.packets.len();
        if count > 0 {
            log::info!("{count} packets arrived before their connection state during the handover");
        }
    }
}

/// Limits the memory that a flood can use.
const MAX_PACKETS: usize = 1024;

/// Captured TCP segments with their IP header fields, without duplicates.
///
/// If the old master has no connection for a relayed packet either, the packet comes back once. Rejecting the duplicate
/// prevents a loop.
#[derive(Default)]
pub(super) struct PacketBuffer(Vec<(Route, Vec<u8>)>);

impl PacketBuffer {
    /// Adds a packet. Returns false if the buffer is full or already contains it.
    pub(super) fn add(&mut self, route: Route, segment: &[u8]) -> bool {
        let known = |(r, s): &(Route, Vec<u8>)| (r.src, r.dst) == (route.src, route.dst) && s == segment;
        let new = self.0.len() < MAX_PACKETS && !self.0.iter().any(known);
        if new {
            self.0.push((route, segment.to_vec()));
        }
        new
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (Route, &[u8])> {
        self.0.iter().map(|(route, segment)| (*route, segment.as_slice()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::peers::handover::machine::SETTLE_TIME;

    #[test]
    fn last_replay_precedes_unmuting() {
        assert!(
            REPLAY_DELAYS_MS.is_sorted()
                && REPLAY_DELAYS_MS.iter().all(|ms| Duration::from_millis(*ms) < SETTLE_TIME)
        );
    }

    fn route(ttl: u8) -> Route {
        Route { src: [10, 0, 0, 1].into(), dst: [10, 0, 0, 200].into(), ttl, id: u16::from(ttl) }
    }

    #[test]
    fn duplicates_are_rejected() {
        let mut packets = PacketBuffer::default();
        assert!(packets.add(route(64), b"ack"));
        assert!(!packets.add(route(63), b"ack"), "a lower TTL does not make it a new packet");
        assert!(packets.add(route(64), b"data"));
        let elsewhere = Route { src: [10, 0, 0, 2].into(), ..route(64) };
        assert!(packets.add(elsewhere, b"ack"));
        assert_eq!(packets.iter().count(), 3);
    }

    #[test]
    fn buffer_size_is_limited() {
        let mut packets = PacketBuffer::default();
        let taken = (0..3000_u32).filter(|n| packets.add(route(64), &n.to_be_bytes())).count();
        assert_eq!((taken, packets.len()), (MAX_PACKETS, MAX_PACKETS));
    }
}
