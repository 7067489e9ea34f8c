//! Reads the socket tables and the protocol counters in /proc/net. An unreadable file counts as empty.

use std::io::{BufRead, BufReader};
use std::net::{IpAddr, Ipv6Addr};

use super::file;
use crate::addr::{Endpoint, Family};
use crate::ipvs::table::Protocol;

const TCP_LISTEN: u8 = 10;
/// The state of a UDP socket without a peer.
const TCP_CLOSE: u8 = 7;

/// A TCP or UDP socket. IPv4-mapped addresses are converted to IPv4.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Socket {
    /// TCP or UDP.
    pub protocol: Protocol,
    /// The local address and port.
    pub local: Endpoint,
    /// The peer's address and port.
    pub peer: Endpoint,
    /// The kernel's number for the TCP state, such as 1 for ESTABLISHED.
    pub state: u8,
    /// The bytes that are unsent or unacknowledged.
    pub send_queue: u32,
    /// The unread bytes. For a listening socket, the connections that wait to be accepted.
    pub receive_queue: u32,
    /// The number of consecutive retransmissions.
    pub retries: u32,
    /// The inode, by which /proc/PID/fd names the socket.
    pub inode: u64,
    /// The number of datagrams that a UDP socket has dropped.
    pub drops: u64,
}

/// Returns the TCP or UDP sockets of this network namespace. The table is read only as far as the caller iterates.
pub fn sockets(protocol: Protocol, family: Family) -> impl Iterator<Item = Socket> {
    let suffix = if family == Family::Inet { "" } else { "6" };
    let table = file::open(format!("/proc/net/{protocol}{suffix}").to_lowercase());
    let lines = table.into_iter().flat_map(|table| BufReader::new(table).lines().map_while(Result::ok));
    lines.filter_map(move |line| parse_socket(protocol, &line))
}

/// Returns the listening TCP sockets and the unconnected UDP sockets.
pub fn listeners() -> Vec<Socket> {
    let mut found = Vec::new();
    for family in [Family::Inet, Family::Inet6] {
        // The kernel lists the listening sockets before the connections, of which there may be millions.
        found.extend(sockets(Protocol::Tcp, family).take_while(|socket| socket.state == TCP_LISTEN));
        found.extend(sockets(Protocol::Udp, family).filter(|socket| socket.state == TCP_CLOSE));
    }
    found
}

fn parse_socket(protocol: Protocol, line: &str) -> Option<Socket> {
    let words: Vec<_> = line.split_whitespace().collect();
    let [_, local, peer, state, queues, _, retries, _, _, inode, .., last] = words[..] else { return None };
    let (send_queue, receive_queue) = queues.split_once(':')?;
    Some(Socket {
        protocol,
        local: parse_endpoint(local)?,
        peer: parse_endpoint(peer)?,
        state: u8::from_str_radix(state, 16).ok()?,
        send_queue: u32::from_str_radix(send_queue, 16).ok()?,
        receive_queue: u32::from_str_radix(receive_queue, 16).ok()?,
        retries: u32::from_str_radix(retries, 16).ok()?,
        inode: inode.parse().ok()?,
        drops: if protocol == Protocol::Udp { last.parse().ok()? } else { 0 },
    })
}

/// Parses `ADDRESS:PORT`. The address consists of 32-bit hexadecimal words in native byte order.
fn parse_endpoint(text: &str) -> Option<Endpoint> {
    let (addr, port) = text.split_once(':')?;
    let mut bytes = Vec::new();
    for start in (0..addr.len()).step_by(8) {
        bytes.extend(u32::from_str_radix(addr.get(start..start + 8)?, 16).ok()?.to_ne_bytes());
    }
    let addr = match <[u8; 4]>::try_from(bytes) {
        Ok(bytes) => IpAddr::from(bytes),
        Err(bytes) => Ipv6Addr::from(<[u8; 16]>::try_from(bytes).ok()?).to_canonical(),
    };
    Some(Endpoint::new(addr, u16::from_str_radix(port, 16).ok()?))
}

/// Returns the first counter called `name` in the file `snmp` or `netstat`, or 0 if there is none.
pub fn counter(table: &str, name: &str) -> u64 {
    let text = file::read_to_string(format!("/proc/net/{table}")).unwrap_or_default();
    find_counter(&text, name).unwrap_or(0)
}

/// A line of names precedes each line of values.
fn find_counter(text: &str, name: &str) -> Option<u64> {
    let mut lines = text.lines();
    loop {
        let (names, values) = (lines.next()?, lines.next()?);
        if let Some(column) = names.split(' ').position(|found| found == name) {
            return values.split(' ').nth(column)?.parse().ok();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[cfg(target_endian = "little")]
    fn parses_addresses_and_unmaps_ipv4() {
        for (text, expected) in [
            ("660FA8C0:1ECD", "192.168.15.102:7885"),
            ("00000000000000000000000000000000:0050", "[::]:80"),
            ("0000000000000000FFFF0000660FA8C0:0050", "192.168.15.102:80"),
            ("B80D0120000000000000000011010000:0050", "[2001:db8::111]:80"),
        ] {
            assert_eq!(parse_endpoint(text).unwrap().to_string(), expected);
        }
        assert_eq!(parse_endpoint("xyz:0050"), None);
    }

    #[test]
    fn parses_tcp_and_udp_lines() {
        let line = "0: 660FA8C0:1ECD 00000000:0000 0A 00000000:00000002 00:00000000 00000000 0 0 31 1 -1";
        let tcp = parse_socket(Protocol::Tcp, line).unwrap();
        assert_eq!((tcp.state, tcp.receive_queue, tcp.inode), (TCP_LISTEN, 2, 31));
        let line =
            " 12: 510000E0:2290 00000000:0000 07 00000000:00000000 00:00000000 00000000 0 0 9 2 0000 17";
        let udp = parse_socket(Protocol::Udp, line).unwrap();
        assert_eq!((udp.local.port, udp.drops), (8848, 17));
        assert_eq!(parse_socket(Protocol::Udp, "sl local_address rem_address drops"), None);
    }

    #[test]
    fn finds_a_counter_by_name() {
        let text =
            "TcpExt: SyncookiesSent IPReversePathFilter TW\nTcpExt: 1 42 3\nIpExt: InNoRoutes\nIpExt: 0\n";
        assert_eq!(find_counter(text, "IPReversePathFilter"), Some(42));
        assert_eq!(find_counter("", "IPReversePathFilter"), None);
    }
}
