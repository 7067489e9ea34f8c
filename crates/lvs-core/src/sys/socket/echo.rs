//! ICMP echo requests to any number of hosts over one socket.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};

use nix::sys::socket::{SockaddrStorage, recvfrom, setsockopt, sockopt};
use pnet::packet::util::checksum;
use socket2::{Domain, Protocol, Socket, Type};

use super::raw::Received;
use super::tcp::{Source, set_device_and_mark};
use super::{Icmp4Filter, Icmp6Filter, error_queue};
use crate::addr::Family;

/// The request payload, which has the same size as that of ping(8).
const PAYLOAD: [u8; 56] = *b"tcpcheck asks whether this host is alive................";
const HEADER: usize = 8;

/// A non-blocking socket for ICMP echo requests. It is readable when a reply has arrived.
#[derive(Debug)]
pub struct EchoSocket {
    socket: Socket,
    family: Family,
    /// Set for a raw socket, which receives the replies for all programs and recognizes its own by this identifier.
    identifier: Option<u16>,
}

/// The outcome of an echo request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Echo {
    /// The sequence number of the request.
    pub sequence: u16,
    /// The host that replied, or the errno of an ICMP error.
    pub from: Result<IpAddr, i32>,
}

impl EchoSocket {
    /// Opens a ping socket if net.ipv4.ping_group_range allows it. Otherwise opens a raw socket, which needs
    /// CAP_NET_RAW and an `identifier` that no other program uses.
    ///
    /// # Errors
    /// Neither kind of socket is permitted, or the source address or interface does not exist.
    pub fn open(family: Family, source: Option<&Source>, identifier: u16) -> io::Result<Self> {
        let (domain, protocol) = match family {
            Family::Inet => (Domain::IPV4, Protocol::ICMPV4),
            Family::Inet6 => (Domain::IPV6, Protocol::ICMPV6),
        };
        let (socket, identifier) = match Socket::new(domain, Type::DGRAM.nonblocking(), Some(protocol)) {
            Ok(socket) => (socket, None),
            Err(e) if e.kind() == io::ErrorKind::PermissionDenied => {
                (Socket::new(domain, Type::RAW.nonblocking(), Some(protocol))?, Some(identifier))
            }
            Err(e) => return Err(e),
        };
        // Hundreds of replies may arrive between reads. The kernel caps the size at its limit.
        socket.set_recv_buffer_size(1 << 20)?;
        match family {
            Family::Inet => setsockopt(&socket, sockopt::Ipv4RecvErr, &true)?,
            Family::Inet6 => setsockopt(&socket, sockopt::Ipv6RecvErr, &true)?,
        }
        match (family, identifier) {
            (_, None) => {}
            (Family::Inet, _) => setsockopt(&socket, Icmp4Filter, &!1)?,
            (Family::Inet6, _) => {
                let mut all_but_replies = [u32::MAX; 8];
                all_but_replies[4] &= !2;
                setsockopt(&socket, Icmp6Filter, &all_but_replies)?;
            }
        }
        if let Some(source) = source {
            set_device_and_mark(&socket, source)?;
            if let Some(addr) = source.addr {
                socket.bind(&SocketAddr::new(addr, 0).into())?;
            }
        }
        Ok(Self { socket, family, identifier })
    }

    /// Sends an echo request to `host`.
    ///
    /// # Errors
    /// There is no route or source address, or the interface is gone.
    pub fn send_request(&self, host: IpAddr, sequence: u16) -> io::Result<()> {
        let request = request(self.family, self.identifier.unwrap_or(0), sequence);
        let to = SocketAddr::new(host, 0).into();
        // The first send after an ICMP error for another request returns that error, so retry once.
        self.socket.send_to(&request, &to).or_else(|_| self.socket.send_to(&request, &to)).map(drop)
    }

    /// Returns the next echo reply, if one is pending.
    pub fn reply(&self) -> Option<Echo> {
        let mut buffer = [0; 256];
        loop {
            match recvfrom::<SockaddrStorage>(self.socket.as_raw_fd(), &mut buffer) {
                Ok((length, from)) => {
                    let packet = buffer.get(..length)?;
                    let message = match (self.family, self.identifier) {
                        (Family::Inet, Some(_)) => {
                            Received::of_v4(packet).and_then(|r| packet.get(r.payload))
                        }
                        _ => Some(packet),
                    };
                    let sequence = message.and_then(|m| reply_sequence(self.family, self.identifier, m));
                    if let (Some(sequence), Some(from)) = (sequence, from.and_then(address)) {
                        return Some(Echo { sequence, from: Ok(from) });
                    }
                }
                // Either nothing is pending, or this is an ICMP error, which is read from the error queue. The
                // descriptor stays readable if more replies wait.
                Err(_) => return None,
            }
        }
    }

    /// Returns the next request that failed with an ICMP error, if any. The descriptor reports an error while one is
    /// queued.
    pub fn receive_error(&self) -> Option<Echo> {
        let mut buffer = [0; 256];
        loop {
            let failed = error_queue::receive(&self.socket, &mut buffer)?;
            if let Some(sequence) =
                request_sequence(self.family, self.identifier, buffer.get(..failed.length)?)
            {
                return Some(Echo { sequence, from: Err(failed.errno) });
            }
        }
    }
}

impl AsFd for EchoSocket {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

fn address(from: SockaddrStorage) -> Option<IpAddr> {
    let v4 = from.as_sockaddr_in().map(|a| IpAddr::V4(a.ip()));
    v4.or_else(|| from.as_sockaddr_in6().map(|a| IpAddr::V6(a.ip())))
}

/// Returns the ICMP types of an echo request and an echo reply.
fn types(family: Family) -> (u8, u8) {
    match family {
        Family::Inet => (8, 0),
        Family::Inet6 => (128, 129),
    }
}

fn request(family: Family, identifier: u16, sequence: u16) -> [u8; HEADER + PAYLOAD.len()] {
    let mut message = [0; HEADER + PAYLOAD.len()];
    message[0] = types(family).0;
    message[4..6].copy_from_slice(&identifier.to_be_bytes());
    message[6..8].copy_from_slice(&sequence.to_be_bytes());
    message[HEADER..].copy_from_slice(&PAYLOAD);
    // For IPv6 and for ping sockets, the kernel overwrites the checksum.
    let sum = checksum(&message, 1);
    message[2..4].copy_from_slice(&sum.to_be_bytes());
    message
}

/// Returns the sequence number if the message is a reply to this socket.
fn reply_sequence(family: Family, identifier: Option<u16>, message: &[u8]) -> Option<u16> {
    number(types(family).1, identifier, message)
}

/// Returns the sequence number if the message is a request from this socket.
fn request_sequence(family: Family, identifier: Option<u16>, message: &[u8]) -> Option<u16> {
    number(types(family).0, identifier, message)
}

fn number(kind: u8, identifier: Option<u16>, message: &[u8]) -> Option<u16> {
    let header: &[u8; HEADER] = message.first_chunk()?;
    let of = |at: usize| u16::from_be_bytes([header[at], header[at + 1]]);
    (header[0] == kind && identifier.is_none_or(|id| id == of(4))).then(|| of(6))
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, Ipv6Addr};

    use super::*;
    use crate::sys::poll::{Interest, Poll};

    #[test]
    fn only_replies_to_own_requests_match() {
        let mut reply = request(Family::Inet, 7, 300);
        assert_eq!(request_sequence(Family::Inet, Some(7), &reply), Some(300));
        assert_eq!(reply_sequence(Family::Inet, Some(7), &reply), None, "a request is not a reply");
        reply[0] = 0;
        assert_eq!(reply_sequence(Family::Inet, Some(7), &reply), Some(300));
        assert_eq!(reply_sequence(Family::Inet, None, &reply), Some(300));
        assert_eq!(reply_sequence(Family::Inet, Some(8), &reply), None, "another program's reply is ignored");
        assert_eq!(reply_sequence(Family::Inet, Some(7), &reply[..7]), None);
    }

    #[test]
    fn request_checksum_is_valid() {
        let message = request(Family::Inet, 0xabcd, 0x1234);
        assert_eq!(checksum(&message, usize::MAX), 0);
    }

    /// Without permission to ping, the error must be `PermissionDenied`.
    #[test]
    fn loopback_replies() {
        for (family, host) in [
            (Family::Inet, IpAddr::V4(Ipv4Addr::LOCALHOST)),
            (Family::Inet6, IpAddr::V6(Ipv6Addr::LOCALHOST)),
        ] {
            let socket = match EchoSocket::open(family, None, 9) {
                Ok(socket) => socket,
                Err(e) if e.kind() == io::ErrorKind::PermissionDenied => {
                    return println!("skipped: this user may not ping");
                }
                Err(e) => panic!("{e}"),
            };
            if socket.send_request(host, 5).is_err() {
                assert_eq!(family, Family::Inet6, "only IPv6 may be unavailable");
                continue;
            }
            let mut poll = Poll::new().unwrap();
            poll.add(&socket, 1, Interest::Read).unwrap();
            poll.wait(None, &mut Vec::new()).unwrap();
            assert_eq!(socket.receive_error(), None);
            assert_eq!(socket.reply(), Some(Echo { sequence: 5, from: Ok(host) }));
            assert_eq!(socket.reply(), None);
        }
    }
}
