//! The queue in which a socket with `IP_RECVERR` collects ICMP errors.

use std::io::IoSliceMut;
use std::os::fd::AsRawFd;

use nix::libc;
use nix::sys::socket::ControlMessageOwned::{Ipv4RecvErr, Ipv6RecvErr};
use nix::sys::socket::{MsgFlags, SockaddrStorage, recvmsg};
use socket2::Socket;

/// A packet that could not be delivered.
pub(super) struct FailedPacket {
    pub(super) destination: Option<SockaddrStorage>,
    pub(super) length: usize,
    pub(super) errno: i32,
}

/// Returns the next entry of the queue, if any, and copies the start of its packet into `buffer`.
pub(super) fn receive(socket: &Socket, buffer: &mut [u8]) -> Option<FailedPacket> {
    let mut control = nix::cmsg_space!(libc::sock_extended_err, libc::sockaddr_in6);
    let flags = MsgFlags::MSG_ERRQUEUE | MsgFlags::MSG_DONTWAIT;
    loop {
        let mut slices = [IoSliceMut::new(buffer)];
        let message = recvmsg(socket.as_raw_fd(), &mut slices, Some(&mut control), flags).ok()?;
        for item in message.cmsgs().into_iter().flatten() {
            if let Ipv4RecvErr(error, _) | Ipv6RecvErr(error, _) = item {
                let errno = error.ee_errno as i32;
                return Some(FailedPacket { destination: message.address, length: message.bytes, errno });
            }
        }
    }
}
