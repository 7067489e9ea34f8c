//! Parses received ARP, neighbour discovery and TCP frames.

use std::net::IpAddr;

use pnet::datalink::MacAddr;
use pnet::packet::Packet;
use pnet::packet::arp::{ArpOperations, ArpPacket};
use pnet::packet::ethernet::{EtherTypes, EthernetPacket};
use pnet::packet::icmpv6::Icmpv6Types;
use pnet::packet::icmpv6::ndp::NeighborAdvertPacket;
use pnet::packet::ip::IpNextHeaderProtocols;
use pnet::packet::ipv4::Ipv4Packet;
use pnet::packet::ipv6::Ipv6Packet;
use pnet::packet::tcp::{TcpFlags, TcpPacket};

use super::arp_ndp::HOP_LIMIT;
use crate::addr::{Endpoint, Mac};

/// The parts of a received frame that matter to a probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ParsedFrame {
    /// An ARP packet or neighbour advertisement that maps an IP address to a MAC address.
    Claim {
        /// The IP address.
        addr: IpAddr,
        /// The MAC address given in the message.
        mac: Mac,
        /// False for ARP requests and gratuitous ARP; true for other ARP replies and all neighbour advertisements.
        answer: bool,
    },
    /// A TCP segment.
    Tcp {
        /// The source address and port.
        from: Endpoint,
        /// The destination port.
        port: u16,
        /// Whether SYN and ACK are set.
        open: bool,
        /// Whether RST is set.
        reset: bool,
        /// The acknowledged sequence number.
        ack: u32,
        /// The MAC that sent the frame.
        mac: Mac,
    },
}

fn from_pnet(m: MacAddr) -> Mac {
    Mac(m.octets())
}

/// Parses a frame. Returns `None` if it is truncated or of another kind.
pub fn parse(frame: &[u8]) -> Option<ParsedFrame> {
    let frame = EthernetPacket::new(frame)?;
    let mac = from_pnet(frame.get_source());
    match frame.get_ethertype() {
        EtherTypes::Arp => parse_arp(frame.payload()),
        EtherTypes::Ipv4 => {
            let packet = Ipv4Packet::new(frame.payload())?;
            let from = packet.get_source().into();
            (packet.get_next_level_protocol() == IpNextHeaderProtocols::Tcp)
                .then(|| parse_tcp(packet.payload(), from, mac))?
        }
        EtherTypes::Ipv6 => {
            let packet = Ipv6Packet::new(frame.payload())?;
            match packet.get_next_header() {
                IpNextHeaderProtocols::Tcp => parse_tcp(packet.payload(), packet.get_source().into(), mac),
                IpNextHeaderProtocols::Icmpv6 if packet.get_hop_limit() == HOP_LIMIT => {
                    parse_advert(packet.payload(), mac)
                }
                _ => None,
            }
        }
        _ => None,
    }
}

fn parse_arp(bytes: &[u8]) -> Option<ParsedFrame> {
    let packet = ArpPacket::new(bytes)?;
    let sender = packet.get_sender_proto_addr();
    let ours = packet.get_protocol_type() == EtherTypes::Ipv4 && packet.get_proto_addr_len() == 4;
    (ours && !sender.is_unspecified()).then(|| ParsedFrame::Claim {
        addr: sender.into(),
        mac: from_pnet(packet.get_sender_hw_addr()),
        // A gratuitous reply has itself as its target.
        answer: packet.get_operation() == ArpOperations::Reply && packet.get_target_proto_addr() != sender,
    })
}

fn parse_advert(bytes: &[u8], sender: Mac) -> Option<ParsedFrame> {
    let packet = NeighborAdvertPacket::new(bytes)?;
    if packet.get_icmpv6_type() != Icmpv6Types::NeighborAdvert {
        return None;
    }
    let options = packet.get_options_raw();
    // A proxy answers with its own MAC as the sender of the frame but may name another.
    let named = match options {
        [2, 1, rest @ ..] => rest.first_chunk().map(|mac| Mac(*mac)),
        _ => None,
    };
    let addr = packet.get_target_addr().into();
    Some(ParsedFrame::Claim { addr, mac: named.unwrap_or(sender), answer: true })
}

fn parse_tcp(bytes: &[u8], from: IpAddr, mac: Mac) -> Option<ParsedFrame> {
    let packet = TcpPacket::new(bytes)?;
    let flags = packet.get_flags();
    Some(ParsedFrame::Tcp {
        from: Endpoint::new(from, packet.get_source()),
        port: packet.get_destination(),
        open: flags & TcpFlags::SYN != 0 && flags & TcpFlags::ACK != 0,
        reset: flags & TcpFlags::RST != 0,
        ack: packet.get_acknowledgement(),
        mac,
    })
}
