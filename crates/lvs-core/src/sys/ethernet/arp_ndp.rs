//! Builds ARP and neighbour discovery frames. No I/O.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use pnet::packet::arp::{ArpHardwareTypes, ArpOperation, ArpOperations, MutableArpPacket};
use pnet::packet::ethernet::EtherTypes;
use pnet::packet::icmpv6::ndp::{
    MutableNdpOptionPacket, MutableNeighborAdvertPacket, MutableNeighborSolicitPacket, NdpOptionType,
    NdpOptionTypes,
};
use pnet::packet::icmpv6::{self, Icmpv6Packet, Icmpv6Types};
use pnet::packet::ip::IpNextHeaderProtocols;

use super::header::{ETHERNET, IPV6, ethernet, ipv6, mac};
use crate::addr::Mac;

const ARP: usize = 28;
/// The length of a neighbour solicitation or advertisement without options.
const NDP: usize = 24;
const OPTION: usize = 8;
/// Neighbour discovery requires this hop limit, which proves that no router forwarded it (RFC 4861 section 7.1).
pub(super) const HOP_LIMIT: u8 = 255;

pub(super) fn arp(own: Mac, operation: ArpOperation, sender: Ipv4Addr, target: (Mac, Ipv4Addr)) -> Vec<u8> {
    let mut frame = ethernet(own, Mac::BROADCAST, EtherTypes::Arp, ARP);
    if let Some(mut packet) = MutableArpPacket::new(&mut frame[ETHERNET..]) {
        packet.set_hardware_type(ArpHardwareTypes::Ethernet);
        packet.set_protocol_type(EtherTypes::Ipv4);
        packet.set_hw_addr_len(6);
        packet.set_proto_addr_len(4);
        packet.set_operation(operation);
        packet.set_sender_hw_addr(mac(own));
        packet.set_sender_proto_addr(sender);
        packet.set_target_hw_addr(mac(target.0));
        packet.set_target_proto_addr(target.1);
    }
    frame
}

/// Builds a query for `target` that updates no cache: an ARP probe (RFC 5227 section 1.1), or a neighbour solicitation
/// from the unspecified address (RFC 4862 section 5.4.2).
///
/// A booting host that is still testing `target` for duplicates takes this for a conflict, and gives up the address. Use
/// [`cache_update_request`] to resolve another host's address.
pub fn address_probe(own: Mac, target: IpAddr) -> Vec<u8> {
    match target {
        IpAddr::V4(target) => {
            arp(own, ArpOperations::Request, Ipv4Addr::UNSPECIFIED, (Mac::default(), target))
        }
        IpAddr::V6(target) => solicitation(own, Ipv6Addr::UNSPECIFIED, target),
    }
}

/// Builds an ordinary ARP request from `from`, which real servers with `arp_ignore=2` require. For IPv6, this is the
/// same as [`address_probe`].
pub fn request(own: Mac, from: IpAddr, target: IpAddr) -> Vec<u8> {
    match (from, target) {
        (IpAddr::V4(from), IpAddr::V4(target)) => {
            arp(own, ArpOperations::Request, from, (Mac::default(), target))
        }
        _ => address_probe(own, target),
    }
}

/// Builds a query that makes `target` cache `own` as the MAC address of `from`, even if its entry had failed: a
/// broadcast ARP request, or a neighbour solicitation with a source link-layer option (RFC 4861 section 7.2.3).
pub fn cache_update_request(own: Mac, from: IpAddr, target: IpAddr) -> Vec<u8> {
    match (from, target) {
        (IpAddr::V6(from), IpAddr::V6(target)) => solicitation(own, from, target),
        _ => request(own, from, target),
    }
}

/// Builds a gratuitous ARP or an unsolicited neighbour advertisement (RFC 4861 section 7.2.6), identical to
/// keepalived's. ARP uses the request form, because some hosts ignore unsolicited replies (RFC 5227 section 3).
pub fn announcement(own: Mac, addr: IpAddr) -> Vec<u8> {
    match addr {
        IpAddr::V4(addr) => arp(own, ArpOperations::Request, addr, (Mac::BROADCAST, addr)),
        IpAddr::V6(addr) => advertisement(own, addr, false),
    }
}

/// Builds an unsolicited neighbour advertisement with the Router flag. Without the flag, hosts drop their routes
/// through the address (RFC 4861 section 7.2.5).
pub fn router_announcement(own: Mac, addr: Ipv6Addr) -> Vec<u8> {
    advertisement(own, addr, true)
}

/// Builds the [`announcement`] and, for IPv4, also a gratuitous ARP reply, because some hosts accept only replies.
pub fn announcements(own: Mac, addr: IpAddr) -> Vec<Vec<u8>> {
    let reply = match addr {
        IpAddr::V4(addr) => Some(arp(own, ArpOperations::Reply, addr, (own, addr))),
        IpAddr::V6(_) => None,
    };
    [announcement(own, addr)].into_iter().chain(reply).collect()
}

/// The Ethernet address of an IPv6 multicast group (RFC 2464 section 7).
fn multicast(group: Ipv6Addr) -> Mac {
    let [.., a, b, c, d] = group.octets();
    Mac([0x33, 0x33, a, b, c, d])
}

/// Builds a frame for an ICMPv6 message. The caller fills in the message and calls [`set_checksum`].
fn icmp(own: Mac, from: Ipv6Addr, to: Ipv6Addr, len: usize) -> Vec<u8> {
    let mut frame = ethernet(own, multicast(to), EtherTypes::Ipv6, IPV6 + len);
    ipv6(&mut frame[ETHERNET..], from, to, IpNextHeaderProtocols::Icmpv6.0, HOP_LIMIT);
    frame
}

fn set_checksum(mut frame: Vec<u8>, from: Ipv6Addr, to: Ipv6Addr) -> Vec<u8> {
    let body = &mut frame[ETHERNET + IPV6..];
    let sum = Icmpv6Packet::new(body).map_or(0, |packet| icmpv6::checksum(&packet, &from, &to));
    body[2..4].copy_from_slice(&sum.to_be_bytes());
    frame
}

/// A solicitation from the unspecified address must not carry the sender's MAC address (RFC 4861 section 4.3).
fn solicitation(own: Mac, from: Ipv6Addr, target: Ipv6Addr) -> Vec<u8> {
    let [.., a, b, c] = target.octets();
    // The solicited-node group, RFC 4291 section 2.7.1.
    let group = Ipv6Addr::from([0xff, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0xff, a, b, c]);
    let len = if from.is_unspecified() { NDP } else { NDP + OPTION };
    let mut frame = icmp(own, from, group, len);
    if let Some(mut packet) = MutableNeighborSolicitPacket::new(&mut frame[ETHERNET + IPV6..]) {
        packet.set_icmpv6_type(Icmpv6Types::NeighborSolicit);
        packet.set_target_addr(target);
    }
    // Does nothing if the frame was sized without the option.
    option(&mut frame[ETHERNET + IPV6 + NDP..], NdpOptionTypes::SourceLLAddr, own);
    set_checksum(frame, from, group)
}

fn advertisement(own: Mac, addr: Ipv6Addr, is_router: bool) -> Vec<u8> {
    /// Makes neighbours replace a cached MAC address.
    const OVERRIDE: u8 = 0x20;
    const ROUTER: u8 = 0x80;
    let nodes = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1);
    let mut frame = icmp(own, addr, nodes, NDP + OPTION);
    if let Some(mut packet) = MutableNeighborAdvertPacket::new(&mut frame[ETHERNET + IPV6..]) {
        packet.set_icmpv6_type(Icmpv6Types::NeighborAdvert);
        packet.set_flags(if is_router { OVERRIDE | ROUTER } else { OVERRIDE });
        packet.set_target_addr(addr);
    }
    option(&mut frame[ETHERNET + IPV6 + NDP..], NdpOptionTypes::TargetLLAddr, own);
    set_checksum(frame, addr, nodes)
}

fn option(bytes: &mut [u8], kind: NdpOptionType, own: Mac) {
    if let Some(mut option) = MutableNdpOptionPacket::new(bytes) {
        option.set_option_type(kind);
        option.set_length(1);
        option.set_data(&own.0);
    }
}
