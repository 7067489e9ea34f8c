//! Builds IP packets addressed to one MAC address: TCP SYN and RST probes, and unicast copies of multicast packets.

use std::net::{IpAddr, Ipv4Addr};

use pnet::packet::ethernet::EtherTypes;
use pnet::packet::ip::{IpNextHeaderProtocol, IpNextHeaderProtocols};
use pnet::packet::ipv4::{self, Ipv4Flags, MutableIpv4Packet};
use pnet::packet::tcp::{self, MutableTcpPacket, TcpFlags, TcpPacket};

use super::header::{ETHERNET, IPV6, ethernet, ipv6};
use crate::addr::{Endpoint, Mac};
use crate::sys::socket::raw::Route;

const IPV4: usize = 20;
const TCP: usize = 20;
/// The default TTL.
const HOPS: u8 = 64;
/// A maximum segment size of 1440, which suits both families. Firewalls against SYN floods drop a SYN without this option.
const MSS_OPTION: [u8; 4] = [2, 4, 0x05, 0xa0];

/// The source and destination of a TCP segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Path {
    /// The sender's MAC.
    pub own: Mac,
    /// The destination MAC address, which may differ from the one that `to` resolves to.
    pub mac: Mac,
    /// The sender's address and port.
    pub from: Endpoint,
    /// The receiver's address and port.
    pub to: Endpoint,
}

/// Builds a frame that carries an IP packet to `mac`, even if its destination is a multicast group. Such a frame passes
/// switches that drop multicast.
pub fn direct(own: Mac, mac: Mac, protocol: u8, route: Route, payload: &[u8]) -> Vec<u8> {
    match (route.src, route.dst) {
        (IpAddr::V4(from), IpAddr::V4(to)) => {
            let mut frame = ethernet(own, mac, EtherTypes::Ipv4, IPV4);
            frame.extend_from_slice(payload);
            ipv4(&mut frame[ETHERNET..], from, to, protocol, route.ttl, route.id);
            frame
        }
        (IpAddr::V6(from), IpAddr::V6(to)) => {
            let mut frame = ethernet(own, mac, EtherTypes::Ipv6, IPV6);
            frame.extend_from_slice(payload);
            ipv6(&mut frame[ETHERNET..], from, to, protocol, route.ttl);
            frame
        }
        // The addresses are of different families.
        _ => Vec::new(),
    }
}

/// Returns the frame of a segment on `path`, with its packet encapsulated in one to `server`, as IPVS does for IPIP.
pub fn tunneled(frame: &[u8], path: &Path, server: IpAddr) -> Vec<u8> {
    let protocol = if server.is_ipv4() { IpNextHeaderProtocols::Ipv4 } else { IpNextHeaderProtocols::Ipv6 };
    let outer = Route { src: path.from.addr, dst: server, ttl: HOPS, id: 0 };
    direct(path.own, path.mac, protocol.0, outer, frame.get(ETHERNET..).unwrap_or_default())
}

/// Returns a frame with another destination MAC address.
pub fn readdressed(mut frame: Vec<u8>, mac: Mac) -> Vec<u8> {
    if let Some(destination) = frame.first_chunk_mut() {
        *destination = mac.0;
    }
    frame
}

/// Builds a SYN that tests whether a port is open.
pub fn syn(path: &Path, sequence: u32) -> Vec<u8> {
    segment(path, TcpFlags::SYN, sequence, HOPS)
}

/// Builds a SYN with TTL 1, so that the receiver cannot forward it to another host that has the address.
pub fn single_hop_syn(path: &Path, sequence: u32) -> Vec<u8> {
    segment(path, TcpFlags::SYN, sequence, 1)
}

/// Builds the RST that aborts a half-open connection.
pub fn rst(path: &Path, sequence: u32) -> Vec<u8> {
    segment(path, TcpFlags::RST, sequence, HOPS)
}

fn options(flags: u8) -> &'static [u8] {
    if flags == TcpFlags::SYN { &MSS_OPTION } else { &[] }
}

fn segment(path: &Path, flags: u8, sequence: u32, hops: u8) -> Vec<u8> {
    let len = TCP + options(flags).len();
    match (path.from.addr, path.to.addr) {
        (IpAddr::V4(from), IpAddr::V4(to)) => {
            let mut frame = ethernet(path.own, path.mac, EtherTypes::Ipv4, IPV4 + len);
            ipv4(&mut frame[ETHERNET..], from, to, IpNextHeaderProtocols::Tcp.0, hops, 0);
            fill(&mut frame[ETHERNET + IPV4..], path, flags, sequence, |packet| {
                tcp::ipv4_checksum(packet, &from, &to)
            });
            frame
        }
        (IpAddr::V6(from), IpAddr::V6(to)) => {
            let mut frame = ethernet(path.own, path.mac, EtherTypes::Ipv6, IPV6 + len);
            ipv6(&mut frame[ETHERNET..], from, to, IpNextHeaderProtocols::Tcp.0, hops);
            fill(&mut frame[ETHERNET + IPV6..], path, flags, sequence, |packet| {
                tcp::ipv6_checksum(packet, &from, &to)
            });
            frame
        }
        // The addresses are of different families.
        _ => Vec::new(),
    }
}

fn ipv4(bytes: &mut [u8], from: Ipv4Addr, to: Ipv4Addr, protocol: u8, ttl: u8, id: u16) {
    let len = u16::try_from(bytes.len()).unwrap_or(0);
    if let Some(mut packet) = MutableIpv4Packet::new(bytes) {
        packet.set_version(4);
        packet.set_header_length(5);
        packet.set_total_length(len);
        packet.set_identification(id);
        packet.set_flags(Ipv4Flags::DontFragment);
        packet.set_ttl(ttl);
        packet.set_next_level_protocol(IpNextHeaderProtocol(protocol));
        packet.set_source(from);
        packet.set_destination(to);
        let sum = ipv4::checksum(&packet.to_immutable());
        packet.set_checksum(sum);
    }
}

fn fill(bytes: &mut [u8], path: &Path, flags: u8, sequence: u32, sum: impl Fn(&TcpPacket<'_>) -> u16) {
    bytes[TCP..].copy_from_slice(options(flags));
    let header_words = u8::try_from(bytes.len() / 4).unwrap_or(0);
    if let Some(mut packet) = MutableTcpPacket::new(bytes) {
        packet.set_source(path.from.port);
        packet.set_destination(path.to.port);
        packet.set_sequence(sequence);
        packet.set_data_offset(header_words);
        packet.set_flags(flags);
        packet.set_window(1024);
        let sum = sum(&packet.to_immutable());
        packet.set_checksum(sum);
    }
}
