//! Gives each connection of a test client a source port that it has not used before.
//!
//! IPVS keeps the entry of a closed connection for two minutes. A connection from the same port goes to the same real server, and hangs
//! if that server has been removed. The kernel picks ports at random, so a test would sometimes blame that failure on its subject.

use std::collections::HashSet;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Mutex, PoisonError};

use socket2::{Domain, Socket, Type};

/// A used port is accepted after this many others, so that a test can force reuse with a narrow `ip_local_port_range`.
const MAX_REJECTED_PORTS: u32 = 16;

/// The source ports that one client has used.
#[derive(Default)]
pub struct SourcePorts(Mutex<HashSet<u16>>);

impl SourcePorts {
    /// Returns a socket that is bound to `source`. Its port is a new one, unless the client has used most of the host's range.
    ///
    /// # Errors
    /// Fails if the host lacks the address, or has no free port.
    pub fn bind(&self, source: IpAddr, kind: Type) -> io::Result<Socket> {
        for _ in 0..MAX_REJECTED_PORTS {
            let socket = bind_any_port(source, kind)?;
            if self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(local_port(&socket)?) {
                return Ok(socket);
            }
        }
        bind_any_port(source, kind)
    }
}

fn bind_any_port(source: IpAddr, kind: Type) -> io::Result<Socket> {
    let address = SocketAddr::new(source, 0);
    let socket = Socket::new(Domain::for_address(address), kind, None)?;
    socket.bind(&address.into())?;
    Ok(socket)
}

fn local_port(socket: &Socket) -> io::Result<u16> {
    Ok(socket.local_addr()?.as_socket().expect("an IP socket").port())
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    /// The kernel alone repeats dozens of ports in this many sockets.
    const SOCKETS: usize = 1500;

    #[test]
    fn no_port_is_used_twice() {
        for kind in [Type::STREAM, Type::DGRAM] {
            let (ports, mut seen) = (SourcePorts::default(), HashSet::new());
            for _ in 0..SOCKETS {
                let socket = ports.bind(Ipv4Addr::UNSPECIFIED.into(), kind).expect("a socket");
                seen.insert(local_port(&socket).expect("its port"));
            }
            assert_eq!(seen.len(), SOCKETS);
        }
    }
}
