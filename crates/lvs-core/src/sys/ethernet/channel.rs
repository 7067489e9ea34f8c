//! A layer-2 channel for health checks and probes. It sends frames on one interface and receives only possible
//! responses.

use std::io;
use std::ops::RangeInclusive;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};

use nix::libc;
use nix::sys::socket::{
    AddressFamily, MsgFlags, SockFlag, SockType, bind, recv, setsockopt, socket, sockopt,
};
use socket2::{SockFilter, Socket};

use crate::addr::Mac;
use crate::sys::ethernet::sender::{FrameSender, link_address};
use crate::sys::ethernet::{self, ParsedFrame, vlan_filter};
use crate::sys::rtnl::Link;

/// Only the headers of a frame are read.
const SNAP_BYTES: usize = 256;
/// More than the replies to one burst of health checks, so that the reader keeps up with the sender.
const MAX_FRAMES_PER_CALL: usize = 1024;
/// Holds a reply for each of the [`PORTS`]. The socket also receives the responses to the other probes on this host.
const RECEIVE_QUEUE_BYTES: usize = 4 << 20;

/// The source ports of SYN probes. They lie above the default ephemeral port range (`net.ipv4.ip_local_port_range`).
pub const PORTS: RangeInclusive<u16> = 61_000..=65_534;

/// The ARP packets that a channel receives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Arp {
    /// Only replies, which are a small share of ARP traffic on a busy network.
    Replies,
    /// Replies and requests, including gratuitous ARP.
    All,
}

/// Sends ARP, NDP and TCP probes as raw frames on one Ethernet interface, and receives the responses. It needs
/// CAP_NET_RAW and never blocks. It receives neither outgoing frames nor frames of other VLANs.
pub struct ProbeChannel {
    receiver: Socket,
    transmitter: FrameSender,
    /// The interface's index.
    pub link: u32,
    /// The interface's MAC.
    pub mac: Mac,
}

impl ProbeChannel {
    /// Opens a channel that receives ARP, neighbour advertisements and TCP segments to [`PORTS`]. Returns `None` if the
    /// interface is not Ethernet.
    ///
    /// # Errors
    /// CAP_NET_RAW is missing, or the interface no longer exists.
    pub fn open(link: &Link, arp: Arp) -> io::Result<Option<Self>> {
        let Some(mac) = link.mac.filter(|_| link.arp) else { return Ok(None) };
        let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
        // With protocol 0, nothing is received before the filter is attached.
        let receiver = Socket::from(socket(AddressFamily::Packet, SockType::Raw, flags, None)?);
        // Without CAP_NET_ADMIN, net.core.rmem_max limits the size.
        if setsockopt(&receiver, sockopt::RcvBufForce, &RECEIVE_QUEUE_BYTES).is_err() {
            receiver.set_recv_buffer_size(RECEIVE_QUEUE_BYTES)?;
        }
        receiver.attach_filter(&vlan_filter::restrict(link.index, filter(&PORTS, arp)))?;
        let every = u16::try_from(libc::ETH_P_ALL).map_err(io::Error::other)?.to_be();
        bind(receiver.as_raw_fd(), &link_address(link.index, every)?)?;
        Ok(Some(Self { receiver, transmitter: FrameSender::open()?, link: link.index, mac }))
    }

    /// Sends one frame, its Ethernet header included.
    ///
    /// # Errors
    /// The link is down or gone, or its queue is full.
    pub fn send(&self, frame: &[u8]) -> io::Result<()> {
        self.transmitter.send(self.link, frame)
    }

    /// Returns the parsed frames that have arrived. Each call reads a limited number, so a flood cannot block the
    /// caller.
    ///
    /// # Errors
    /// `ENETDOWN` once when the link went down.
    pub fn receive(&self) -> io::Result<Vec<ParsedFrame>> {
        let mut buffer = [0; SNAP_BYTES];
        let mut frames = Vec::new();
        for _ in 0..MAX_FRAMES_PER_CALL {
            match recv(self.receiver.as_raw_fd(), &mut buffer, MsgFlags::MSG_DONTWAIT) {
                Err(nix::errno::Errno::EAGAIN) => break,
                Err(e) => return Err(e.into()),
                Ok(n) => frames.extend(ethernet::parse(&buffer[..n])),
            }
        }
        Ok(frames)
    }
}

impl AsFd for ProbeChannel {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.receiver.as_fd()
    }
}

/// Builds the BPF filter. Without it, every packet of a busy director would be copied to this socket.
fn filter(ports: &RangeInclusive<u16>, arp: Arp) -> [SockFilter; 25] {
    // Opcodes are from linux/filter.h. The last two arguments of `op` are the instructions to skip if true and if
    // false. KIND is SKF_AD_OFF + SKF_AD_PKTTYPE, which loads the packet type instead of a byte of the frame.
    const KIND: u32 = 0xffff_f004;
    let [half, byte, half_x, header_x] = [0x28, 0x30, 0x48, 0xb1];
    let [always, eq, ge, gt, set, ret] = [0x05, 0x15, 0x35, 0x25, 0x45, 0x06];
    let op = |code, k: u32, jt, jf| SockFilter::new(code, jt, jf, k);
    let (low, high) = (u32::from(*ports.start()), u32::from(*ports.end()));
    let all = u32::try_from(SNAP_BYTES).unwrap_or(u32::MAX);
    let request = if arp == Arp::All { 18 } else { 17 };
    [
        op(byte, KIND, 0, 0),
        op(eq, libc::PACKET_OUTGOING.into(), 21, 0),
        op(half, 12, 0, 0),
        op(eq, 0x0806, 0, 2), // ARP: a reply, or any
        op(half, 20, 0, 0),
        op(eq, 2, 18, request),
        op(eq, 0x0800, 0, 7), // IPv4: TCP, no later fragment
        op(byte, 23, 0, 0),
        op(eq, 6, 0, 14),
        op(half, 20, 0, 0),
        op(set, 0x1fff, 12, 0),
        op(header_x, 14, 0, 0),
        op(half_x, 16, 0, 0),
        op(always, 7, 0, 0),
        op(eq, 0x86dd, 0, 8), // IPv6: a neighbour advertisement, or TCP
        op(byte, 20, 0, 0),
        op(eq, 58, 0, 2),
        op(byte, 54, 0, 0),
        op(eq, 136, 5, 4),
        op(eq, 6, 0, 3),
        op(half, 56, 0, 0),
        op(ge, low, 0, 1), // the port
        op(gt, high, 0, 1),
        op(ret, 0, 0, 0),
        op(ret, all, 0, 0),
    ]
}

#[cfg(test)]
mod tests;
