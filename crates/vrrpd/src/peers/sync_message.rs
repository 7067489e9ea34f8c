//! Encodes connections in the kernel's synchronization protocol (version 1, `struct ip_vs_sync_mesg`).
//!
//! A director uses this to hand over its connections at once, whereas the kernel's sender may wait up to two seconds.
//! All numbers are in network byte order. NAT helper sequence offsets are not available here and are omitted. Closed
//! connections and those with persistence engine data are not sent.

mod handover_notice;
mod refresh;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::ops::RangeInclusive;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::connection::Connection;
use lvs_core::ipvs::table::{Forward, Protocol, ServiceKey, Table};

pub use handover_notice::Notice;
pub use refresh::Refresh;

/// The size of the message header: reserved byte, sync ID, size, connection count, version and padding.
const HEADER_BYTES: usize = 8;
const VERSION: u8 = 1;
/// The maximum message size. It fits an Ethernet frame with IPv6, UDP and a VLAN tag or tunnel header.
const MAX_MESSAGE_BYTES: usize = 1400;
/// The FTP control port. A persistent service on this port also handles its clients' data connections to any port.
pub const FTP: u16 = 21;
/// The firewall mark under which FTP persistence templates are sent.
///
/// These templates cover all ports, so the receiving kernel cannot match them to a single-port service. It can match
/// them to a service with this mark and the same real servers, if one exists.
pub const FTP_MARK: u32 = u32::from_be_bytes(*b"FTP\0");
/// The server port of a persistence template that the kernel has invalidated. Older kernels also set the virtual
/// port to this value, but Linux 7.2 does not.
pub const INVALID_PORT: u16 = 0xffff;
/// The type byte of an IPv6 record.
const TYPE_INET6: u8 = 1;

/// The position of the flags in a record.
const FLAGS: std::ops::Range<usize> = 4..8;
/// IP_VS_CONN_F_INACTIVE: counted among the server's inactive connections.
const INACTIVE: u32 = 0x0100;
/// IP_VS_CONN_F_TEMPLATE: a persistence template, which selects the server for a client's next connections.
const TEMPLATE: u32 = 0x1000;

/// The kernel's TCP state names, indexed by state number.
const TCP_STATES: [&str; 11] = [
    "NONE",
    "ESTABLISHED",
    "SYN_SENT",
    "SYN_RECV",
    "FIN_WAIT",
    "TIME_WAIT",
    "CLOSE",
    "CLOSE_WAIT",
    "LAST_ACK",
    "LISTEN",
    "SYNACK",
];

/// The TCP states in which a connection counts as active.
const ACTIVE: [&str; 4] = ["ESTABLISHED", "SYN_SENT", "SYN_RECV", "SYNACK"];

/// An index of a table's real servers, for finding the service and forwarding method of a connection.
#[derive(Default)]
pub struct Servers {
    of: BTreeMap<(Option<Protocol>, Endpoint, Endpoint), Forwarding>,
    marked: BTreeMap<Endpoint, BTreeMap<u32, Forwarding>>,
    /// The VIPs of all services that are not firewall mark services.
    vips: BTreeSet<IpAddr>,
}

/// How a service forwards to one of its real servers.
#[derive(Clone, Copy)]
struct Forwarding {
    /// The server's port in the table.
    port: u16,
    forward: Forward,
    /// The service's persistence timeout in seconds.
    persistence: Option<u32>,
}

impl Servers {
    /// Builds the index from a table.
    pub fn new(table: &Table) -> Self {
        let mut index = Self::default();
        for (key, entry) in &table.services {
            for (server, settings) in &entry.servers {
                let (forward, persistence) = (settings.forward, entry.service.persistence);
                let forwarding = Forwarding { port: server.port, forward, persistence };
                match *key {
                    ServiceKey::Addr { protocol, vip } => {
                        index.vips.insert(vip.addr);
                        index.of.insert((Some(protocol), vip, *server), forwarding);
                    }
                    ServiceKey::Mark { mark, .. } => {
                        index.marked.entry(*server).or_default().insert(mark, forwarding);
                    }
                }
            }
        }
        index
    }

    /// Returns true if `addr` is the VIP of a service. Firewall mark services are not considered.
    pub fn has_vip(&self, addr: IpAddr) -> bool {
        self.vips.contains(&addr)
    }

    /// Returns the firewall mark (0 for none) and the forwarding details of a connection's service. Also matches
    /// wildcard-port and FTP services.
    fn find(&self, protocol: Option<Protocol>, vip: Endpoint, server: Endpoint) -> Option<(u32, Forwarding)> {
        let any = |e: Endpoint| Endpoint { port: 0, ..e };
        let direct = self.of.get(&(protocol, vip, server));
        let direct = direct.or_else(|| self.of.get(&(protocol, any(vip), any(server))));
        let marked = |ports| self.marked(protocol, vip, server.addr, ports);
        let named = direct.map(|forwarding| (0, *forwarding)).or_else(|| marked(server.port..=server.port));
        let named = named.or_else(|| marked(0..=0));
        let named =
            named.or_else(|| self.ftp(protocol, vip, server).map(|forwarding| (FTP_MARK, forwarding)));
        // For persistent services, the kernel lists templates without the server's port and connections with the port
        // that the client used.
        named.or_else(|| marked(0..=u16::MAX))
    }

    /// Returns the forwarding details for an FTP data connection or its template.
    fn ftp(&self, protocol: Option<Protocol>, vip: Endpoint, server: Endpoint) -> Option<Forwarding> {
        let control = Endpoint { port: FTP, ..vip };
        let at = |port| (protocol, control, Endpoint { port, ..server });
        let (_, forwarding) = self.of.range(at(0)..=at(u16::MAX)).next()?;
        (protocol == Some(Protocol::Tcp) && forwarding.persistence.is_some()).then_some(*forwarding)
    }

    /// Finds a firewall mark service that has `server` on one of `ports`. A template stores its mark in the first four
    /// bytes of the virtual address. For a connection, any mark with that server will do.
    fn marked(
        &self,
        protocol: Option<Protocol>,
        vip: Endpoint,
        server: IpAddr,
        ports: RangeInclusive<u16>,
    ) -> Option<(u32, Forwarding)> {
        let mark = match vip.addr {
            IpAddr::V4(a) => u32::from(a),
            IpAddr::V6(a) => u32::try_from(u128::from(a) >> 96).unwrap_or_default(),
        };
        let at = |port| Endpoint { addr: server, port };
        self.marked.range(at(*ports.start())..=at(*ports.end())).find_map(|(_, marks)| {
            let named = if protocol.is_none() { marks.get_key_value(&mark) } else { marks.first_key_value() };
            named.map(|(mark, forwarding)| (*mark, *forwarding))
        })
    }
}

/// Encodes one connection as a sync record. Returns `None` if the connection cannot be synchronized.
pub fn record(c: &Connection<'_>, servers: &Servers) -> Option<Vec<u8>> {
    let (protocol, number) = match c.protocol {
        "TCP" => (Some(Protocol::Tcp), 6),
        "UDP" => (Some(Protocol::Udp), 17),
        "IP" => (None, 0),
        _ => return None,
    };
    let (mark, forwarding) = servers.find(protocol, c.virtual_service, c.server)?;
    let template = c.client.port == 0;
    if template && c.server.port == INVALID_PORT {
        return None;
    }
    // A record holds addresses of only one family.
    let is_mixed = c.client.addr.is_ipv6() != c.server.addr.is_ipv6();
    if is_mixed || matches!(c.state, "TIME_WAIT" | "CLOSE") {
        return None;
    }
    let state = if protocol == Some(Protocol::Tcp) && !template { tcp_state(c.state)? } else { 0 };
    if c.engine.is_some() || (protocol.is_none() && !template) {
        return None;
    }

    let mut flags = method(forwarding.forward)?;
    if template {
        flags |= TEMPLATE;
    } else if !ACTIVE.contains(&c.state) {
        flags |= INACTIVE;
    }
    // The receiver reuses a template's timeout after each new connection, so send the full persistence time.
    let left = u32::try_from(c.expires).unwrap_or(u32::MAX);
    let lifetime = forwarding.persistence.filter(|_| template).unwrap_or(left);

    let mut b = vec![if c.client.addr.is_ipv6() { TYPE_INET6 } else { 0 }, number, 0, 0];
    b.extend(flags.to_be_bytes());
    b.extend(state.to_be_bytes());
    // The receiving kernel looks up the server of a firewall mark service by this port.
    let server_port = if protocol.is_none() { forwarding.port } else { c.server.port };
    for port in [c.client.port, c.virtual_service.port, server_port] {
        b.extend(port.to_be_bytes());
    }
    b.extend(mark.to_be_bytes());
    b.extend(lifetime.to_be_bytes());
    for e in [c.client, c.virtual_service, c.server] {
        put_address(&mut b, e.addr);
    }

    let size = u16::try_from(b.len()).ok()?;
    b[2..4].copy_from_slice(&size.to_be_bytes());
    Some(b)
}

/// Returns the sync records for a connection in sending order, or nothing if it cannot be synchronized.
///
/// For an inactive record, the receiver keeps any server that it has assigned to the client in the meantime. UDP flows
/// are always inactive, so they are first sent as active to override that assignment.
pub fn records(c: &Connection<'_>, servers: &Servers) -> impl Iterator<Item = Vec<u8>> + use<> {
    let last = record(c, servers);
    let is_flow = c.protocol == "UDP" && c.client.port != 0;
    let first = last.clone().filter(|_| is_flow).map(|mut record| {
        let flags = record.get_mut(FLAGS).and_then(|flags| flags.first_chunk_mut());
        flags.into_iter().for_each(|flags| *flags = (u32::from_be_bytes(*flags) & !INACTIVE).to_be_bytes());
        record
    });
    first.into_iter().chain(last)
}

fn put_address(b: &mut Vec<u8>, addr: IpAddr) {
    match addr {
        IpAddr::V4(a) => b.extend(a.octets()),
        IpAddr::V6(a) => b.extend(a.octets()),
    }
}

/// Returns the number that a record has for a TCP state of the connection table, such as `ESTABLISHED`.
pub fn tcp_state(name: &str) -> Option<u16> {
    TCP_STATES.iter().position(|s| *s == name).and_then(|at| u16::try_from(at).ok())
}

/// Returns the `IP_VS_CONN_F_*` forwarding method, or `None` for connections that another director cannot take over.
fn method(forward: Forward) -> Option<u32> {
    match forward {
        Forward::Masq => Some(0),
        Forward::Tunnel(_) => Some(2),
        Forward::Route => Some(3),
        Forward::Local | Forward::Bypass => None,
    }
}

/// Packs sync records into messages for one sync ID.
pub struct Packer {
    message: Vec<u8>,
    max_bytes: usize,
}

impl Packer {
    /// Creates a packer for sync ID `id` with the default message size limit.
    pub fn new(id: u8) -> Self {
        Self::with_max_bytes(id, MAX_MESSAGE_BYTES)
    }

    /// Creates a packer whose messages have at most `bytes` bytes. The receiving kernel drops messages above its limit.
    pub fn with_max_bytes(id: u8, bytes: usize) -> Self {
        let mut message = vec![0; HEADER_BYTES];
        message[1] = id;
        message[5] = VERSION;
        Self { message, max_bytes: bytes.min(MAX_MESSAGE_BYTES) }
    }

    /// Adds a record. If it does not fit, starts a new message and returns the completed one.
    pub fn push(&mut self, record: &[u8]) -> Option<Vec<u8>> {
        let full = self.message.len() + record.len() > self.max_bytes || self.message[4] == u8::MAX;
        let done = if full { self.finish() } else { None };
        self.message.extend(record);
        self.message[4] += 1;
        done
    }

    /// Returns the current message, or `None` if it has no records, and starts a new one.
    pub fn finish(&mut self) -> Option<Vec<u8>> {
        let next = Self::with_max_bytes(self.message[1], self.max_bytes);
        let mut message = std::mem::replace(self, next).message;
        let size = u16::try_from(message.len()).unwrap_or(u16::MAX);
        message[2..4].copy_from_slice(&size.to_be_bytes());
        (message[4] > 0).then_some(message)
    }
}

#[cfg(test)]
mod tests;
