//! The sockets for instances with `unicast_peer`, whose network may not deliver multicast.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::os::fd::AsRawFd;

use lvs_core::sys::poll::{Interest, Poll};
use nix::sys::socket::{
    AddressFamily, SockFlag, SockType, SockaddrStorage, bind, setsockopt, socket, sockopt,
};

use crate::peers::control::MAX_MESSAGE_BYTES;
use crate::peers::datagram::{self, Datagram};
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
        datagram::report_ttl(&fd, self.address.ip())?;
        poll.add(&fd, 0, Interest::Read)?;
        Ok(fd.into())
    }
}

/// The open sockets.
#[derive(Default)]
pub(super) struct UnicastSockets(BTreeMap<Binding, UdpSocket>);

impl UnicastSockets {
    /// Opens a socket unless it is open, and adds it to `poll`.
    pub(super) fn open(&mut self, binding: &Binding, poll: &Poll) -> io::Result<()> {
        if !self.0.contains_key(binding) {
            self.0.insert(binding.clone(), binding.open(poll)?);
        }
        Ok(())
    }

    /// Sends a datagram from an open socket to the same port of a peer.
    pub(super) fn send(&self, from: &Binding, peer: IpAddr, datagram: &[u8]) -> io::Result<()> {
        self.socket(from)?.send_to(datagram, (peer, from.address.port())).map(drop)
    }

    /// Sets the TTL or hop limit of an open socket.
    pub(super) fn set_ttl(&self, binding: &Binding, ttl: u8) -> io::Result<()> {
        let socket = self.socket(binding)?;
        if binding.address.is_ipv4() {
            return socket.set_ttl(ttl.into());
        }
        Ok(setsockopt(socket, sockopt::Ipv6Ttl, &ttl.into())?)
    }

    fn socket(&self, binding: &Binding) -> io::Result<&UdpSocket> {
        Ok(self.0.get(binding).ok_or(io::ErrorKind::NotConnected)?)
    }

    pub(super) fn close_unless(&mut self, is_used: impl Fn(&Binding) -> bool) {
        self.0.retain(|binding, _| is_used(binding));
    }

    /// Passes a batch of received datagrams to `handle`, each with the binding of its socket.
    pub(super) fn receive(&self, mut handle: impl FnMut(&Binding, Datagram<'_>)) {
        let mut buffer = [0; MAX_MESSAGE_BYTES];
        for (binding, socket) in &self.0 {
            for _ in 0..RECEIVE_BATCH {
                let Some(datagram) = datagram::receive(socket, &mut buffer) else { break };
                handle(binding, datagram);
            }
        }
    }
}
