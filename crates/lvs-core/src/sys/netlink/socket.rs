//! A netlink socket for requests, dumps and notifications.
//!
//! It wraps neli's raw socket, because neli's router starts a thread per socket and cannot batch messages.

use std::io::{self, Cursor};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};

use neli::consts::nl::{NlmF, Nlmsg};
use neli::consts::socket::{Msg, NlFamily};
use neli::socket::NlSocket;
use neli::utils::Groups;
use nix::errno::Errno;
use nix::sys::socket::{setsockopt, sockopt};

use super::NetlinkError;
use super::message::{self, Message};
use crate::sys::socket::{CapAck, borrow, receive_waiting};

/// The kernel's dump datagrams never exceed 32 KiB, however large the buffer is.
const DATAGRAM_BYTES: usize = 32 * 1024;
/// Two datagrams cover a response with its acknowledgement, or the end of a dump. More would only touch more memory.
const DATAGRAMS_PER_CALL: usize = 2;
/// Large enough for the replies to a batch of requests. The default of 208 KiB holds only 277 replies.
const RECEIVE_QUEUE_BYTES: usize = 4 << 20;

/// How a dump ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DumpEnd {
    /// The dump is consistent.
    Complete,
    /// The list changed during the dump, so entries may be missing or duplicated. Repeat the dump.
    Interrupted,
}

/// A netlink socket of one protocol.
pub(crate) struct Netlink {
    socket: NlSocket,
    pub(super) seq: u32,
    /// The datagrams of the last receive.
    pub(super) received: [Vec<u8>; DATAGRAMS_PER_CALL],
    has_large_queue: bool,
}

impl Netlink {
    /// Opens a socket for links, addresses, routes and rules.
    pub(crate) fn route() -> io::Result<Self> {
        Self::open_with_ext_ack(NlFamily::Route)
    }

    /// Opens a socket for generic netlink families such as IPVS.
    pub(crate) fn generic() -> io::Result<Self> {
        Self::open(NlFamily::Generic)
    }

    /// Opens a socket for nftables.
    pub(crate) fn netfilter() -> io::Result<Self> {
        Self::open_with_ext_ack(NlFamily::Netfilter)
    }

    fn open_with_ext_ack(family: NlFamily) -> io::Result<Self> {
        let it = Self::open(family)?;
        // Optional: an old kernel just sends no error text. IPVS never sends any.
        let _ = it.socket.enable_ext_ack(true);
        Ok(it)
    }

    /// Opens a non-blocking rtnetlink socket that is subscribed to these multicast groups (RTNLGRP_*).
    pub(crate) fn monitor(groups: &[u32]) -> io::Result<Self> {
        let mut it = Self::open_with_ext_ack(NlFamily::Route)?;
        it.enlarge_receive_queue();
        for group in groups {
            it.socket.add_mcast_membership(Groups::new_groups(&[*group]))?;
        }
        it.socket.nonblock()?;
        Ok(it)
    }

    fn open(family: NlFamily) -> io::Result<Self> {
        let socket = NlSocket::connect(family, None, Groups::empty())?;
        let received = std::array::from_fn(|_| Vec::with_capacity(DATAGRAM_BYTES));
        Ok(Self { socket, seq: 0, received, has_large_queue: false })
    }

    /// Enlarges the socket's receive buffer once. Only batches and notifications need this, and the extra system calls
    /// would slow down a plain listing.
    pub(super) fn enlarge_receive_queue(&mut self) {
        if !self.has_large_queue {
            // Optional: without it, each error echoes the whole request.
            let fd = self.as_fd();
            let _ = setsockopt(&fd, CapAck, &true);
            // Exceed the system limit if privileged. A smaller queue also works, because batches are sized for the
            // default.
            if setsockopt(&fd, sockopt::RcvBufForce, &RECEIVE_QUEUE_BYTES).is_err() {
                let _ = setsockopt(&fd, sockopt::RcvBuf, &RECEIVE_QUEUE_BYTES);
            }
            self.has_large_queue = true;
        }
    }

    /// Sends one request and waits for its acknowledgement. Returns the body of the first response, if any.
    pub(crate) fn request(
        &mut self,
        kind: u16,
        flags: NlmF,
        body: &[u8],
    ) -> Result<Option<Vec<u8>>, NetlinkError> {
        let seq = self.send(kind, flags | NlmF::ACK, body)?;
        let mut response = None;
        loop {
            self.receive()?;
            for m in messages(&self.received).filter(|m| m.seq == seq) {
                match Nlmsg::from(m.kind) {
                    Nlmsg::Error => return m.status().map(|()| response),
                    _ => response = response.or_else(|| Some(m.body.to_vec())),
                }
            }
        }
    }

    /// Requests a dump and calls `each` with every message in it.
    pub(crate) fn dump(
        &mut self,
        kind: u16,
        body: &[u8],
        mut each: impl FnMut(Message<'_>),
    ) -> Result<DumpEnd, NetlinkError> {
        let seq = self.send(kind, NlmF::DUMP, body)?;
        let mut end = DumpEnd::Complete;
        loop {
            self.receive()?;
            for m in messages(&self.received).filter(|m| m.seq == seq) {
                if m.flags.contains(NlmF::DUMP_INTR) && !m.is_status() {
                    end = DumpEnd::Interrupted;
                }
                match Nlmsg::from(m.kind) {
                    Nlmsg::Done => return done(&m).map(|()| end),
                    Nlmsg::Error => return m.status().map(|()| end),
                    _ => each(m),
                }
            }
        }
    }

    /// Reads pending notifications and calls `each` with every message. Returns false if there were none. After
    /// `ENOBUFS`, notifications were lost and the caller must read the whole state again.
    pub(crate) fn notifications(&mut self, mut each: impl FnMut(Message<'_>)) -> Result<bool, NetlinkError> {
        match self.receive() {
            Ok(()) => {
                messages(&self.received).for_each(&mut each);
                Ok(true)
            }
            Err(e) if e.errno == Errno::EAGAIN => Ok(false),
            Err(e) => Err(e),
        }
    }

    fn send(&mut self, kind: u16, flags: NlmF, body: &[u8]) -> Result<u32, NetlinkError> {
        self.seq = self.seq.wrapping_add(1);
        let mut datagram = Cursor::new(Vec::new());
        message::append(&mut datagram, kind, flags, self.seq, body);
        self.write(datagram.get_ref()).map(|()| self.seq)
    }

    pub(super) fn write(&self, bytes: &[u8]) -> Result<(), NetlinkError> {
        let sent = loop {
            match self.socket.send(bytes, Msg::empty()) {
                Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
                other => break other?,
            }
        };
        if sent == bytes.len() { Ok(()) } else { Err(NetlinkError::of(Errno::EMSGSIZE)) }
    }

    /// Waits for a datagram and also reads those queued behind it.
    pub(super) fn receive(&mut self) -> Result<(), NetlinkError> {
        loop {
            match receive_waiting(self.socket.as_raw_fd(), &mut self.received) {
                Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
                other => return Ok(other?),
            }
        }
    }
}

pub(super) fn messages(received: &[Vec<u8>]) -> impl Iterator<Item = Message<'_>> {
    received.iter().flat_map(|datagram| message::all(datagram))
}

/// Returns the status in NLMSG_DONE, which reports an error that occurred during the dump.
fn done(m: &Message<'_>) -> Result<(), NetlinkError> {
    match m.body.first_chunk().map_or(0, |b| i32::from_ne_bytes(*b)) {
        status if status < 0 => Err(NetlinkError::of(Errno::from_raw(-status))),
        _ => Ok(()),
    }
}

impl AsFd for Netlink {
    fn as_fd(&self) -> BorrowedFd<'_> {
        borrow(&self.socket)
    }
}
