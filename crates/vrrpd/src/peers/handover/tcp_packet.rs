//! Parses the client TCP packets that are captured and relayed during a handover.

use lvs_core::sys::socket::raw::{Received, Route};
use pnet::packet::tcp::{TcpFlags, TcpPacket};

/// IPPROTO_TCP.
pub(in crate::peers) const TCP: u8 = 6;
/// IPPROTO_IPIP: an IPv4 packet in another one.
pub(super) const IPIP: u8 = 4;
/// The largest IP packet, in bytes.
pub(super) const MAX_PACKET_BYTES: usize = 65_536;
/// The number of packets read before timers are checked again, so that a flood cannot delay an advertisement.
pub(in crate::peers) const RECEIVE_BATCH: usize = 64;
/// The offset of the protocol field in an IPv4 header.
const PROTOCOL_OFFSET: usize = 9;

/// Returns the destination port of a TCP segment, or `None` for a SYN, which needs no connection state.
pub(super) fn established_port(segment: &[u8]) -> Option<u16> {
    let header = TcpPacket::new(segment)?;
    if header.get_flags() & TcpFlags::SYN == 0 { Some(header.get_destination()) } else { None }
}

/// Splits an IPv4 packet into its header fields and its TCP segment. Returns `None` for any other packet.
pub(super) fn segment(packet: &[u8], id: u16) -> Option<(Route, &[u8])> {
    let inner = Received::of_v4(packet)?;
    if packet[PROTOCOL_OFFSET] != TCP {
        return None;
    }
    let route = Route { src: inner.src, dst: inner.dst, ttl: inner.ttl, id };
    Some((route, &packet[inner.payload]))
}

#[cfg(test)]
mod tests {
    use super::*;

    const FLAGS_OFFSET: usize = 13;

    #[test]
    fn syn_and_truncated_segments_have_no_port() {
        let mut segment = [0; 20];
        segment[2..4].copy_from_slice(&7885_u16.to_be_bytes());
        segment[FLAGS_OFFSET] = TcpFlags::ACK;
        assert_eq!(established_port(&segment), Some(7885));
        segment[FLAGS_OFFSET] = TcpFlags::SYN;
        assert_eq!(established_port(&segment), None);
        assert_eq!(established_port(&segment[..12]), None);
    }

    #[test]
    fn segment_is_extracted_from_ipv4_tcp_only() {
        let mut packet = vec![0x45, 0, 0, 40, 0, 7, 0x40, 0, 63, TCP, 0, 0, 10, 0, 0, 1, 10, 0, 0, 200];
        packet.extend([0; 20]);
        let (route, found) = segment(&packet, 7).unwrap();
        assert_eq!((route.src, route.dst), ("10.0.0.1".parse().unwrap(), "10.0.0.200".parse().unwrap()));
        assert_eq!((route.ttl, route.id, found.len()), (63, 7, 20));
        assert!((0..20).all(|n| segment(&packet[..n], 7).is_none()), "a truncated IP header");
        for (offset, value) in [(PROTOCOL_OFFSET, 17), (0, 0x65)] {
            let mut other = packet.clone();
            other[offset] = value;
            assert!(segment(&other, 7).is_none(), "byte {offset} is {value}");
        }
    }
}
