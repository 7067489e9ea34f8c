//! One UDP socket for health checks of any number of servers.

use std::io::{self, IoSliceMut};
use std::net::{IpAddr, SocketAddr};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};

use nix::sys::socket::{MsgFlags, SockaddrStorage, recvmsg, setsockopt, sockopt};
use socket2::{Domain, Protocol, Socket, Type};

use super::error_queue;
use super::tcp::{Source, apply_source};
use crate::addr::Endpoint;

/// A non-blocking UDP socket. It is readable when a response has arrived, and reports an error after an ICMP error.
#[derive(Debug)]
pub struct DatagramSocket(Socket);

impl DatagramSocket {
    /// Opens a socket for destinations of the same family as `to`.
    ///
    /// # Errors
    /// No descriptor, no such source address or interface.
    pub fn open(to: IpAddr, source: Option<&Source>) -> io::Result<Self> {
        let domain = Domain::for_address(SocketAddr::new(to, 0));
        let socket = Socket::new(domain, Type::DGRAM.nonblocking(), Some(Protocol::UDP))?;
        // Hundreds of responses may arrive between reads. The kernel caps the size at its limit.
        socket.set_recv_buffer_size(1 << 20)?;
        // Without this option, an unconnected socket does not report closed ports or unreachable hosts.
        match to {
            IpAddr::V4(_) => setsockopt(&socket, sockopt::Ipv4RecvErr, &true)?,
            IpAddr::V6(_) => setsockopt(&socket, sockopt::Ipv6RecvErr, &true)?,
        }
        if let Some(source) = source {
            apply_source(&socket, to, source)?;
        }
        Ok(Self(socket))
    }

    /// Sends a datagram.
    ///
    /// # Errors
    /// There is no route or source address, or the interface is gone.
    pub fn send(&self, to: Endpoint, payload: &[u8]) -> io::Result<()> {
        let to = SocketAddr::from(to).into();
        // The first send after an ICMP error for another datagram returns that error, so retry once.
        self.0.send_to(payload, &to).or_else(|_| self.0.send_to(payload, &to)).map(drop)
    }

    /// Receives the next datagram, if any. Returns its sender and its full length, which may exceed the buffer's.
    pub fn receive(&self, buffer: &mut [u8]) -> Option<(Endpoint, usize)> {
        let mut slices = [IoSliceMut::new(buffer)];
        // An error may be an ICMP error, which is read from the error queue. The descriptor stays readable if more
        // responses wait.
        let message = recvmsg::<SockaddrStorage>(self.0.as_raw_fd(), &mut slices, None, MsgFlags::MSG_TRUNC);
        let message = message.ok()?;
        Some((endpoint(message.address?)?, message.bytes))
    }

    /// Returns the destination and errno of the next datagram that failed with an ICMP error, if any. The descriptor
    /// reports an error while one is queued.
    pub fn receive_error(&self) -> Option<(Endpoint, i32)> {
        loop {
            let failed = error_queue::receive(&self.0, &mut [])?;
            if let Some(to) = failed.destination.and_then(endpoint) {
                return Some((to, failed.errno));
            }
        }
    }
}

fn endpoint(address: SockaddrStorage) -> Option<Endpoint> {
    let v4 = address.as_sockaddr_in().map(|a| Endpoint::new(a.ip(), a.port()));
    v4.or_else(|| address.as_sockaddr_in6().map(|a| Endpoint::new(a.ip(), a.port())))
}

impl AsFd for DatagramSocket {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

#[cfg(test)]
mod tests {
    use std::net::UdpSocket;

    use super::*;
    use crate::sys::poll::{Interest, Poll};

    #[test]
    fn responses_and_errors_identify_the_peer() {
        for local in ["127.0.0.1:0", "[::1]:0"] {
            let Ok(server) = UdpSocket::bind(local) else { continue };
            let [listening, closed] = [&server, &UdpSocket::bind(local).unwrap()].map(|s| {
                let at = s.local_addr().unwrap();
                Endpoint::new(at.ip(), at.port())
            });
            let socket = DatagramSocket::open(listening.addr, None).unwrap();
            let mut poll = Poll::new().unwrap();
            poll.add(&socket, 1, Interest::Read).unwrap();
            let mut buffer = [0; 4];
            assert_eq!(socket.receive(&mut buffer), None, "no response yet");
            socket.send(listening, b"well?").unwrap();
            let (n, from) = server.recv_from(&mut [0; 16]).unwrap();
            assert_eq!(n, 5);
            server.send_to(b"answer", from).unwrap();
            poll.wait(None, &mut Vec::new()).unwrap();
            assert_eq!((socket.receive(&mut buffer), &buffer), (Some((listening, 6)), b"answ"));
            socket.send(closed, b"well?").unwrap();
            poll.wait(None, &mut Vec::new()).unwrap();
            assert_eq!(socket.receive_error(), Some((closed, nix::libc::ECONNREFUSED)));
            assert_eq!(socket.receive_error(), None);
        }
    }
}
