//! Sends and receives UDP multicast on one interface.

use std::ffi::OsString;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::os::fd::{AsFd, BorrowedFd};
use std::time::Duration;

use nix::sys::socket::{setsockopt, sockopt};
use socket2::{Domain, InterfaceIndexOrAddress, SockRef, Socket, Type};

/// A send queue that does not drain within this time is stuck.
const SEND_TIMEOUT: Duration = Duration::from_millis(10);

/// Sends datagrams to a multicast group. They stay on the local network unless the hop limit is raised.
pub(super) struct MulticastSender {
    socket: UdpSocket,
    to: SocketAddr,
}

impl MulticastSender {
    /// Opens a socket that sends to `to` through the named interface.
    ///
    /// # Errors
    /// `EPERM` without CAP_NET_RAW; `ENODEV` when there is no such interface.
    pub(super) fn open(interface: &str, to: SocketAddr) -> io::Result<Self> {
        let any = if to.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
        let socket = UdpSocket::bind(SocketAddr::new(any, 0))?;
        // Binding to the interface works even without a route to the group.
        setsockopt(&socket, sockopt::BindToDevice, &OsString::from(interface))?;
        socket.set_write_timeout(Some(SEND_TIMEOUT))?;
        Ok(Self { socket, to })
    }

    /// Sets the TTL or hop limit, so that datagrams can cross routers.
    ///
    /// # Errors
    /// Returns the error of `setsockopt`.
    pub(super) fn set_hops(&self, hops: u8) -> io::Result<()> {
        let socket = SockRef::from(&self.socket);
        match self.to {
            SocketAddr::V4(_) => socket.set_multicast_ttl_v4(hops.into()),
            SocketAddr::V6(_) => socket.set_multicast_hops_v6(hops.into()),
        }
    }

    /// Stops the delivery of this socket's multicast datagrams to receivers on this host.
    ///
    /// # Errors
    /// Returns the error of `setsockopt`.
    pub(super) fn disable_loopback(&self) -> io::Result<()> {
        match self.to {
            SocketAddr::V4(_) => self.socket.set_multicast_loop_v4(false),
            SocketAddr::V6(_) => self.socket.set_multicast_loop_v6(false),
        }
    }

    /// Sends a message.
    ///
    /// # Errors
    /// The link is down, or its queue is full.
    pub(super) fn send(&self, message: &[u8]) -> io::Result<()> {
        self.socket.send_to(message, self.to).map(|_| ())
    }
}

/// Absorbs bursts while the reader is busy.
const RECEIVE_QUEUE_BYTES: usize = 4 << 20;

/// A non-blocking receiver for a multicast group on one interface. Other sockets may use the same port.
pub(super) struct Listener(UdpSocket);

impl Listener {
    /// Joins `group` on the interface with this name and index.
    ///
    /// # Errors
    /// `EPERM` without CAP_NET_RAW; `ENODEV` when there is no such interface.
    pub(super) fn open(interface: &str, link: u32, group: SocketAddr) -> io::Result<Self> {
        let socket = Socket::new(Domain::for_address(group), Type::DGRAM, None)?;
        socket.set_nonblocking(true)?;
        socket.set_reuse_address(true)?;
        socket.bind_device(Some(interface.as_bytes()))?;
        // Optional: the default queue size also works.
        let _ = setsockopt(&socket, sockopt::RcvBufForce, &RECEIVE_QUEUE_BYTES);
        match group.ip() {
            IpAddr::V4(g) => {
                socket.bind(&group.into())?;
                socket.join_multicast_v4_n(&g, &InterfaceIndexOrAddress::Index(link))?;
            }
            IpAddr::V6(g) => {
                let group = std::net::SocketAddrV6::new(g, group.port(), 0, link);
                socket.bind(&SocketAddr::V6(group).into())?;
                socket.join_multicast_v6(&g, link)?;
            }
        }
        Ok(Self(socket.into()))
    }

    /// Returns the next datagram, or `None` if none is queued.
    pub(super) fn receive<'a>(&self, buffer: &'a mut [u8]) -> Option<&'a [u8]> {
        self.0.recv(buffer).ok().map(|length| &buffer[..length])
    }

    /// Returns the next datagram and its source, or `None` if none is queued.
    pub(super) fn receive_from<'a>(&self, buffer: &'a mut [u8]) -> Option<(&'a [u8], SocketAddr)> {
        self.0.recv_from(buffer).ok().map(|(length, from)| (&buffer[..length], from))
    }
}

impl AsFd for Listener {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}
