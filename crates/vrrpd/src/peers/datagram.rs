//! Receives a UDP datagram with the header fields that decide whether it is trusted.

use std::io::{self, IoSliceMut};
use std::net::IpAddr;
use std::os::fd::{AsFd, AsRawFd};

use nix::cmsg_space;
use nix::libc::c_int;
use nix::sys::socket::{ControlMessageOwned, MsgFlags, SockaddrStorage, recvmsg, setsockopt, sockopt};

/// A received datagram.
#[derive(Clone, Copy, Debug)]
pub(super) struct Datagram<'a> {
    pub(super) bytes: &'a [u8],
    pub(super) source: IpAddr,
    /// The TTL or hop limit on arrival, if the socket [reports it](report_ttl).
    pub(super) ttl: Option<u8>,
}

/// Makes a socket that is bound to `address` report the TTL of each datagram.
pub(super) fn report_ttl(socket: &impl AsFd, address: IpAddr) -> io::Result<()> {
    match address {
        IpAddr::V4(_) => setsockopt(socket, sockopt::Ipv4RecvTtl, &true)?,
        IpAddr::V6(_) => setsockopt(socket, sockopt::Ipv6RecvHopLimit, &true)?,
    }
    Ok(())
}

/// Returns the next datagram, or `None` if none is queued.
pub(super) fn receive<'a>(socket: &impl AsFd, buffer: &'a mut [u8]) -> Option<Datagram<'a>> {
    let (mut slices, mut control) = ([IoSliceMut::new(buffer)], cmsg_space!(c_int));
    let fd = socket.as_fd().as_raw_fd();
    let message =
        recvmsg::<SockaddrStorage>(fd, &mut slices, Some(&mut control), MsgFlags::MSG_DONTWAIT).ok()?;

    let address = message.address?;
    let source = match address.as_sockaddr_in() {
        Some(address) => address.ip().into(),
        None => address.as_sockaddr_in6()?.ip().into(),
    };

    let mut ttl = None;
    for item in message.cmsgs().into_iter().flatten() {
        if let ControlMessageOwned::Ipv4Ttl(value) | ControlMessageOwned::Ipv6HopLimit(value) = item {
            ttl = u8::try_from(value).ok();
        }
    }

    let length = message.bytes;
    Some(Datagram { bytes: &buffer[..length], source, ttl })
}
