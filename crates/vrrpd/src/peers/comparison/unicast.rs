//! The sockets for instances with `unicast_peer`, whose network may not deliver multicast.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ffi::OsString;
use std::io;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::os::fd::AsRawFd;

use lvs_core::sys::poll::{Interest, Poll};
use nix::sys::socket::{
    AddressFamily, SockFlag, SockType, SockaddrStorage, bind, setsockopt, socket, sockopt,
};

use crate::peers::control::MAX_MESSAGE_BYTES;
use crate::peers::handover::tcp_packet::RECEIVE_BATCH;

/// Where an instance sends and receives: its interface, and its source address with the sync port.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Binding {
    pub(super) interface: String,
    /// The index of the interface. A socket does not work on another interface with the same name.
    pub(super) link: u32,
    pub(super) address: SocketAddr,
}

impl Binding {
    fn open(&self, poll: &Poll) -> io::Result<UdpSocket> {
        let family = if self.address.is_ipv4() { AddressFamily::Inet } else { AddressFamily::Inet6 };
        let fd = socket(family, SockType::Datagram, SockFlag::SOCK_NONBLOCK | SockFlag::SOCK_CLOEXEC, None)?;
        // This comes first, because it selects the VRF and the scope of a link-local address.
        setsockopt(&fd, sockopt::BindToDevice, &OsString::from(&self.interface))?;
        bind(fd.as_raw_fd(), &SockaddrStorage::from(self.address))?;
        poll.add(&fd, 0, Interest::Read)?;
        Ok(fd.into())
    }
}

/// The open sockets.
#[derive(Default)]
pub(super) struct UnicastSockets(BTreeMap<Binding, UdpSocket>);

impl UnicastSockets {
    /// Sends a datagram to the same port of a peer, and opens the socket if necessary.
    pub(super) fn send(
        &mut self,
        from: &Binding,
        peer: IpAddr,
        datagram: &[u8],
        poll: &Poll,
    ) -> io::Result<()> {
        let socket = match self.0.entry(from.clone()) {
            Entry::Occupied(open) => open.into_mut(),
            Entry::Vacant(entry) => entry.insert(from.open(poll)?),
        };
        socket.send_to(datagram, (peer, from.address.port())).map(drop)
    }

    pub(super) fn close_unless(&mut self, is_used: impl Fn(&Binding) -> bool) {
        self.0.retain(|binding, _| is_used(binding));
    }

    /// Passes a batch of received datagrams to `handle`.
    pub(super) fn receive(&self, mut handle: impl FnMut(&[u8])) {
        let mut buffer = [0; MAX_MESSAGE_BYTES];
        for socket in self.0.values() {
            for _ in 0..RECEIVE_BATCH {
                let Ok(length) = socket.recv(&mut buffer) else { break };
                handle(&buffer[..length]);
            }
        }
    }
}
