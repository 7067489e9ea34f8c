//! Lists the listening sockets with their programs, and some of the TCP connections.

use std::collections::BTreeMap;
use std::fs;
use std::net::IpAddr;

use lvs_core::addr::{Endpoint, Family};
use lvs_core::ipvs::table::Protocol;
use lvs_core::sys::proc_net;

use super::programs::{Process, processes};

/// The kernel's numbers for TCP states.
const SYN_SENT: u8 = 2;
const SYN_RECV: u8 = 3;
const LISTEN: u8 = 10;
/// Ordinary packet loss causes fewer retransmissions in a row. More mean that the connection stalled minutes ago.
const STALLED_RETRIES: std::ops::RangeInclusive<u32> = 3..=8;
/// Every IPv4 path can carry a segment of this size.
const SAFE_SEGMENT_BYTES: u32 = 536;
/// A busy proxy has very many connections, and a sample shows which ports have clients.
const MAX_CONNECTIONS: usize = 4000;
/// A program opens its listening sockets first, and a busy proxy has very many others.
const MAX_DESCRIPTORS: usize = 256;

#[derive(Debug, Default)]
pub(crate) struct Sockets {
    /// Ordered by port.
    pub listeners: Vec<Listener>,
    /// A sample that includes the connections that closed in the last minute.
    pub connections: Vec<Connection>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Connection {
    pub local: Endpoint,
    pub peer: IpAddr,
    pub progress: Progress,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Progress {
    /// The peer has not acknowledged a repeated SYN-ACK.
    HalfOpen,
    /// This host keeps retransmitting a large response.
    Stalled,
    Connected,
}

/// A listening TCP socket or an unconnected UDP socket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Listener {
    pub protocol: Protocol,
    pub at: Endpoint,
    /// The number of TCP connections that wait to be accepted.
    pub backlog: u32,
    /// The process, if it is visible to this user and in this container.
    pub owner: Option<Process>,
}

impl Listener {
    /// Returns true if the socket may receive packets for `addr`. Whether `::` covers IPv4 is not visible here.
    pub(crate) fn covers(&self, addr: IpAddr) -> bool {
        self.at.addr == addr || self.at.addr.is_unspecified() && (self.at.addr.is_ipv6() || addr.is_ipv4())
    }

    /// Returns the name of the program, for messages.
    pub(crate) fn program(&self) -> &str {
        self.owner.as_ref().map_or("a program", |owner| &owner.name)
    }
}

/// Reads the sockets of this network namespace.
pub(crate) fn read() -> Sockets {
    let mut connections = Vec::new();
    for family in [Family::Inet, Family::Inet6] {
        for socket in proc_net::sockets(Protocol::Tcp, family).take(MAX_CONNECTIONS) {
            let is_large = socket.send_queue > SAFE_SEGMENT_BYTES;
            let progress = match socket.state {
                SYN_RECV if socket.retries > 0 => Progress::HalfOpen,
                SYN_SENT | SYN_RECV | LISTEN => continue,
                _ if is_large && STALLED_RETRIES.contains(&socket.retries) => Progress::Stalled,
                _ => Progress::Connected,
            };
            connections.push(Connection { local: socket.local, peer: socket.peer.addr, progress });
        }
    }
    Sockets { listeners: listeners(&processes()), connections }
}

fn listeners(processes: &[Process]) -> Vec<Listener> {
    let mut by_link = BTreeMap::new();
    for socket in proc_net::listeners() {
        let backlog = if socket.protocol == Protocol::Tcp { socket.receive_queue } else { 0 };
        let listener = Listener { protocol: socket.protocol, at: socket.local, backlog, owner: None };
        by_link.insert(format!("socket:[{}]", socket.inode), listener);
    }
    for process in processes {
        let Ok(descriptors) = fs::read_dir(format!("/proc/{}/fd", process.pid)) else { continue };
        for descriptor in descriptors.flatten().take(MAX_DESCRIPTORS) {
            let target = descriptor.path().read_link().unwrap_or_default();
            let Some(listener) = by_link.get_mut(&*target.to_string_lossy()) else { continue };
            // A socket that several processes share works as long as one of them runs.
            if listener.owner.as_ref().is_none_or(|owner| owner.is_stopped) {
                listener.owner = Some(process.clone());
            }
        }
    }
    let mut listeners: Vec<_> = by_link.into_values().collect();
    listeners.sort_by_key(|listener| (listener.at.port, listener.protocol, listener.at.addr));
    listeners.dedup_by_key(|listener| (listener.protocol, listener.at));
    listeners
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn finds_own_listener_with_its_backlog() {
        let socket = TcpListener::bind("127.0.0.1:0").unwrap();
        let at = socket.local_addr().unwrap();
        let _client = TcpStream::connect(at).unwrap();
        let own: Vec<_> =
            processes().into_iter().filter(|process| process.pid == std::process::id()).collect();
        let all = listeners(&own);
        let found =
            all.iter().find(|l| l.protocol == Protocol::Tcp && l.at == Endpoint::new(at.ip(), at.port()));
        assert_eq!(found.map(|l| (l.backlog, l.owner.as_ref())), Some((1, own.first())));
    }
}
