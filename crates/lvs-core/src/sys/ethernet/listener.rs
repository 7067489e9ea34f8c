//! Receives one kind of frame on an interface. A BPF filter discards all others in the kernel.

use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};

use nix::errno::Errno;
use nix::libc;
use nix::sys::socket::{AddressFamily, MsgFlags, SockFlag, SockType, bind, recv, socket};
use socket2::{SockFilter, Socket};

use crate::addr::Family;
use crate::sys::ethernet::sender::link_address;
use crate::sys::ethernet::vlan_filter;
use crate::sys::socket::raw::Received;

/// Frames are truncated to this length. A VRRP advertisement with 50 IPv4 addresses fits, but one with 255 does not.
const SNAP_BYTES: usize = 256;
const MAX_FRAMES_PER_CALL: usize = 64;
/// The most addresses that the ARP filter compares. Limited because a BPF jump can skip at most 255 instructions.
const MAX_FILTER_ADDRESSES: usize = 200;

/// The kind of frame that a [`Listener`] receives.
#[derive(Clone, Copy, Debug)]
pub enum Kind<'a> {
    /// ARP packets with one of these sender addresses. With more than 200 addresses, all ARP replies instead.
    Claims(&'a [Ipv4Addr]),
    /// Neighbour advertisements.
    Advertisements,
    /// Packets of this IP protocol.
    Protocol(Family, u8),
}

/// A packet socket for one [`Kind`] of frame. It needs CAP_NET_RAW and never blocks. It receives neither outgoing
/// frames nor frames of other VLANs.
pub struct Listener {
    socket: Socket,
}

impl Listener {
    /// Listens on the interface of this index.
    ///
    /// # Errors
    /// CAP_NET_RAW is missing, or the interface no longer exists.
    pub fn open(link: u32, kind: Kind<'_>) -> io::Result<Self> {
        let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
        // With protocol 0, nothing is received before the filter is attached.
        let socket = Socket::from(socket(AddressFamily::Packet, SockType::Raw, flags, None)?);
        let program =
            filter(kind).into_iter().map(|Op { code, k, yes, no }| SockFilter::new(code, yes, no, k));
        socket.attach_filter(&vlan_filter::restrict(link, program))?;
        let protocol = match kind {
            Kind::Claims(_) => libc::ETH_P_ARP,
            Kind::Protocol(Family::Inet, _) => libc::ETH_P_IP,
            Kind::Advertisements | Kind::Protocol(Family::Inet6, _) => libc::ETH_P_IPV6,
        };
        let protocol = u16::try_from(protocol).map_err(io::Error::other)?.to_be();
        bind(socket.as_raw_fd(), &link_address(link, protocol)?)?;
        Ok(Self { socket })
    }

    /// Calls `each` with the first 256 bytes of each pending frame. Each call reads a limited number of frames.
    pub fn receive(&self, mut each: impl FnMut(&[u8])) {
        let mut buffer = [0; SNAP_BYTES];
        for _ in 0..MAX_FRAMES_PER_CALL {
            match recv(self.socket.as_raw_fd(), &mut buffer, MsgFlags::MSG_DONTWAIT) {
                Ok(n) => each(&buffer[..n]),
                // A link going down is reported once, and earlier frames may still be queued.
                Err(Errno::ENETDOWN) => {}
                Err(_) => return,
            }
        }
    }
}

impl AsFd for Listener {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

/// An IP packet in a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IpPacket<'a> {
    /// The source address.
    pub src: IpAddr,
    /// The destination address.
    pub dst: IpAddr,
    /// TTL or hop limit.
    pub ttl: u8,
    /// The payload, without the padding of short frames.
    pub payload: &'a [u8],
}

/// Extracts the IP packet from a frame. Returns `None` if it is truncated or not IP.
pub fn packet(frame: &[u8]) -> Option<IpPacket<'_>> {
    let (ip, length) = (frame.get(14..)?, |at: usize| {
        Some(usize::from(u16::from_be_bytes(*frame.get(at..)?.first_chunk()?)))
    });
    match frame.get(12..14)? {
        [0x08, 0x00] => {
            let Received { src, dst, ttl, payload } = Received::of_v4(ip.get(..length(16)?)?)?;
            Some(IpPacket { src, dst, ttl, payload: ip.get(payload)? })
        }
        [0x86, 0xdd] => {
            let address = |at: usize| Some(IpAddr::from(*ip.get(at..)?.first_chunk::<16>()?));
            let payload = ip.get(40..40 + length(18)?)?;
            Some(IpPacket { src: address(8)?, dst: address(24)?, ttl: *ip.get(7)?, payload })
        }
        _ => None,
    }
}

/// A BPF instruction. `yes` and `no` are the numbers of instructions to skip if the condition is true or false.
struct Op {
    code: u16,
    k: u32,
    yes: u8,
    no: u8,
}

const WORD: u16 = 0x20;
const HALF: u16 = 0x28;
const BYTE: u16 = 0x30;
const EQUAL: u16 = 0x15;
const RETURN: u16 = 0x06;

fn filter(kind: Kind<'_>) -> Vec<Op> {
    let op = |code, k: u32, yes, no| Op { code, k, yes, no };
    let ends = [op(RETURN, 0, 0, 0), op(RETURN, SNAP_BYTES as u32, 0, 0)];
    let mut program = match kind {
        Kind::Claims(addresses) if addresses.len() <= MAX_FILTER_ADDRESSES => {
            let left = (0..=MAX_FILTER_ADDRESSES as u8).rev().skip(MAX_FILTER_ADDRESSES - addresses.len());
            let is = |(addr, left): (&Ipv4Addr, u8)| op(EQUAL, u32::from(*addr), left, 0);
            let mut program = vec![op(WORD, 28, 0, 0)];
            program.extend(addresses.iter().zip(left).map(is));
            program
        }
        Kind::Claims(_) => vec![op(HALF, 20, 0, 0), op(EQUAL, 2, 1, 0)],
        Kind::Advertisements => {
            vec![op(BYTE, 20, 0, 0), op(EQUAL, 58, 0, 2), op(BYTE, 54, 0, 0), op(EQUAL, 136, 1, 0)]
        }
        Kind::Protocol(family, protocol) => {
            let at = if family == Family::Inet { 23 } else { 20 };
            vec![op(BYTE, at, 0, 0), op(EQUAL, protocol.into(), 1, 0)]
        }
    };
    program.extend(ends);
    program
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Interprets the few BPF instructions that the filters use.
    fn passes(kind: Kind<'_>, frame: &[u8]) -> bool {
        let program = filter(kind);
        let (mut at, mut a) = (0, 0_u32);
        loop {
            let Op { code, k, yes, no } = program[at];
            let load = |len: usize| {
                let bytes = frame.get(k as usize..k as usize + len).unwrap_or(&[]);
                bytes.iter().fold(0, |sum, b| sum << 8 | u32::from(*b))
            };
            match code {
                WORD => a = load(4),
                HALF => a = load(2),
                BYTE => a = load(1),
                EQUAL => at += usize::from(if a == k { yes } else { no }),
                RETURN => return k > 0,
                _ => panic!("{code}"),
            }
            at += 1;
        }
    }

    fn arp(sender: u8, operation: u8) -> Vec<u8> {
        let mut frame = vec![0; 42];
        (frame[12], frame[13], frame[21]) = (8, 6, operation);
        frame[28..32].copy_from_slice(&[10, 0, 0, sender]);
        frame
    }

    #[test]
    fn arp_filter_matches_only_listed_senders() {
        for count in [1, 2, 7, 200_u8] {
            let addresses: Vec<_> = (1..=count).map(|n| Ipv4Addr::new(10, 0, 0, n)).collect();
            for sender in 0..=255 {
                let wanted = (1..=count).contains(&sender);
                assert_eq!(passes(Kind::Claims(&addresses), &arp(sender, 1)), wanted, "{sender} of {count}");
            }
        }
        assert!(!passes(Kind::Claims(&[]), &arp(1, 1)));
        let many = [Ipv4Addr::LOCALHOST; 201];
        assert_eq!([1, 2].map(|operation| passes(Kind::Claims(&many), &arp(9, operation))), [false, true]);
    }

    #[test]
    fn filter_matches_ip_protocol() {
        let (mut ipv4, mut ipv6) = ([0; 60], [0; 60]);
        (ipv4[12], ipv4[14], ipv4[23], ipv4[29]) = (8, 0x45, 112, 7);
        (ipv6[12], ipv6[13], ipv6[20], ipv6[54]) = (0x86, 0xdd, 58, 136);
        assert!(passes(Kind::Protocol(Family::Inet, 112), &ipv4));
        assert!(!passes(Kind::Protocol(Family::Inet, 6), &ipv4));
        assert!(passes(Kind::Advertisements, &ipv6) && !passes(Kind::Protocol(Family::Inet6, 112), &ipv6));
        ipv6[54] = 135;
        assert!(!passes(Kind::Advertisements, &ipv6));
        (ipv4[17], ipv6[19], ipv6[21]) = (30, 6, 255);
        let read = |frame| packet(frame).map(|p| (p.src.to_string(), p.ttl, p.payload.len()));
        assert_eq!(read(&ipv4), Some(("0.0.0.7".to_owned(), 0, 10)));
        assert_eq!(read(&ipv6), Some(("::".to_owned(), 255, 6)));
        assert_eq!(
            (read(&ipv4[..40]), read(&ipv6[..59]), read(&[])),
            (None, None, None),
            "truncated frames are rejected"
        );
    }
}
