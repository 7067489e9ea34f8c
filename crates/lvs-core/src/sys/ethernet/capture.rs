//! Records the TCP and UDP packets for some destinations on all interfaces: incoming ones before the firewall has seen them,
//! and outgoing ones after it.

use std::io;
use std::net::IpAddr;
use std::os::fd::AsRawFd;
use std::time::Duration;

use nix::errno::Errno;
use nix::libc;
use nix::sys::socket::{
    AddressFamily, LinkAddr, SockFlag, SockType, bind, recvfrom, setsockopt, socket, sockopt,
};
use pnet::packet::ip::IpNextHeaderProtocols;
use pnet::packet::ipv4::Ipv4Packet;
use pnet::packet::ipv6::Ipv6Packet;
use pnet::packet::tcp::{TcpFlags, TcpPacket};
use pnet::packet::udp::UdpPacket;
use socket2::{SockFilter, Socket};

use super::sender::link_address;
use crate::addr::Endpoint;
use crate::sys::clock;
use crate::sys::poll::{Interest, Poll};
use crate::time::Time;

/// Only the headers of a packet are read.
const SNAP_BYTES: u16 = 128;
/// The most destinations that the filter compares. Further ones are ignored.
const MAX_DESTINATIONS: usize = 64;
/// The capture gives up after this many packets, before the queue can have lost one.
const MAX_PACKETS: usize = 4000;
const RECEIVE_QUEUE_BYTES: usize = 16 << 20;

/// The headers of a captured packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Packet {
    /// The source address and port.
    pub from: Endpoint,
    /// The destination address and port.
    pub to: Endpoint,
    /// The flags of a TCP segment, or `None` for UDP.
    pub tcp_flags: Option<u8>,
    /// True if this host has sent the packet.
    pub is_outgoing: bool,
}

impl Packet {
    /// Returns true for a TCP segment that completes a handshake or carries data.
    pub fn is_plain_ack(&self) -> bool {
        let tested = TcpFlags::SYN | TcpFlags::FIN | TcpFlags::RST | TcpFlags::ACK;
        self.tcp_flags.is_some_and(|flags| flags & tested == TcpFlags::ACK)
    }
}

/// The packets for some destinations.
#[derive(Debug, Default)]
pub struct Record {
    /// The packets in their order.
    pub packets: Vec<Packet>,
    /// The time until its end for which the record lacks no packet. It is zero if there were too many.
    pub complete_for: Duration,
}

/// Records the packets for `destinations` from now until `end`.
///
/// # Errors
/// CAP_NET_RAW or CAP_NET_ADMIN is missing.
pub fn record(destinations: &[Endpoint], end: Time) -> io::Result<Record> {
    let duration = end.since(clock::now());
    let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
    // With protocol 0, nothing is received before the filter is attached. A datagram socket omits the link's header.
    let socket = Socket::from(socket(AddressFamily::Packet, SockType::Datagram, flags, None)?);
    setsockopt(&socket, sockopt::RcvBufForce, &RECEIVE_QUEUE_BYTES)?;
    socket.attach_filter(&filter(destinations))?;
    let every = u16::try_from(libc::ETH_P_ALL).map_err(io::Error::other)?.to_be();
    bind(socket.as_raw_fd(), &link_address(0, every)?)?;

    let (mut poll, mut events) = (Poll::new()?, Vec::new());
    poll.add(&socket, 0, Interest::Read)?;
    let (mut packets, mut buffer) = (Vec::new(), [0; SNAP_BYTES as usize]);
    for _ in 0..MAX_PACKETS {
        let (length, link) = loop {
            match recvfrom::<LinkAddr>(socket.as_raw_fd(), &mut buffer) {
                Err(Errno::EAGAIN) if clock::now() >= end => {
                    return Ok(Record { packets, complete_for: duration });
                }
                Err(Errno::EAGAIN) => poll.wait(Some(end), &mut events)?,
                received => break received?,
            }
        };
        let kind = link.map(|link| link.pkttype());
        if kind != Some(libc::PACKET_OTHERHOST) {
            let packet = parse(&buffer[..length], kind == Some(libc::PACKET_OUTGOING));
            packets.extend(packet.filter(|packet| destinations.contains(&packet.to)));
        }
    }
    Ok(Record { packets, complete_for: Duration::ZERO })
}

fn parse(bytes: &[u8], is_outgoing: bool) -> Option<Packet> {
    let (from, to, protocol, start): (IpAddr, IpAddr, _, _) = if bytes.first()? >> 4 == 4 {
        let ip = Ipv4Packet::new(bytes).filter(|ip| ip.get_fragment_offset() == 0)?;
        let start = 4 * usize::from(ip.get_header_length());
        (ip.get_source().into(), ip.get_destination().into(), ip.get_next_level_protocol(), start)
    } else {
        let ip = Ipv6Packet::new(bytes)?;
        let start = Ipv6Packet::minimum_packet_size();
        (ip.get_source().into(), ip.get_destination().into(), ip.get_next_header(), start)
    };
    let payload = bytes.get(start..)?;
    let tcp_flags = match protocol {
        IpNextHeaderProtocols::Tcp => Some(TcpPacket::new(payload)?.get_flags()),
        IpNextHeaderProtocols::Udp => None,
        _ => return None,
    };
    // Both protocols begin with the ports.
    let ports = UdpPacket::new(payload)?;
    let (from, to) = (Endpoint::new(from, ports.get_source()), Endpoint::new(to, ports.get_destination()));
    Some(Packet { from, to, tcp_flags, is_outgoing })
}

/// Builds the BPF filter, which compares the destination port and the last four bytes of the destination address.
fn filter(destinations: &[Endpoint]) -> Vec<SockFilter> {
    // Opcodes are from linux/filter.h. The last two arguments of `op` are the instructions to skip if true and if false.
    let [word, half, byte, half_x, header_x] = [0x20, 0x28, 0x30, 0x48, 0xb1];
    let [store, load, a_to_x, x_to_a] = [0x02, 0x60, 0x07, 0x87];
    let [always, eq, ge, ret] = [0x05, 0x15, 0x35, 0x06];
    let op = |code, k: u32, jt, jf| SockFilter::new(code, jt, jf, k);

    // The address is kept in the first word of the memory, and the port in the register X.
    let mut program = vec![
        op(byte, 0, 0, 0),
        op(ge, 0x60, 5, 0),
        op(word, 16, 0, 0), // IPv4
        op(store, 0, 0, 0),
        op(header_x, 0, 0, 0),
        op(half_x, 2, 0, 0),
        op(always, 3, 0, 0),
        op(word, 36, 0, 0), // IPv6
        op(store, 0, 0, 0),
        op(half, 42, 0, 0),
        op(a_to_x, 0, 0, 0),
    ];
    for to in destinations.iter().take(MAX_DESTINATIONS) {
        let address = match to.addr {
            IpAddr::V4(address) => address.to_bits(),
            IpAddr::V6(address) => address.to_bits() as u32,
        };
        program.extend([
            op(load, 0, 0, 0),
            op(eq, address, 0, 3),
            op(x_to_a, 0, 0, 0),
            op(eq, to.port.into(), 0, 1),
            op(ret, SNAP_BYTES.into(), 0, 0),
        ]);
    }
    program.push(op(ret, 0, 0, 0));
    program
}
