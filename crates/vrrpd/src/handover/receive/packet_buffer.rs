//! Buffers the client packets that a new master captures during a takeover.

use lvs_core::sys::socket::raw::Route;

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
