//! Sends TCP connection requests, HTTP requests and DNS queries to floating IPs, and pings from VIPs.

use std::collections::BTreeMap;
use std::io::{ErrorKind, Read, Write};
use std::net::{IpAddr, TcpStream, UdpSocket};
use std::thread;
use std::time::Duration;

use lvs_core::addr::{Endpoint, Family};
use lvs_core::sys::poll::readable_within;
use lvs_core::sys::socket::echo::EchoSocket;
use lvs_core::sys::socket::tcp::{self, Source};

const TIMEOUT: Duration = Duration::from_millis(500);
const HTTP_PORTS: [u16; 2] = [80, 8080];
/// The identifier of pings.
const PING_ID: u16 = 0x6c64;
/// Bad Gateway, Service Unavailable and Gateway Timeout.
const GATEWAY_ERRORS: std::ops::RangeInclusive<u16> = 502..=504;
pub(crate) const DNS_PORT: u16 = 53;
/// A query for the address of `localhost`, without recursion. A working server may refuse it.
const DNS_QUERY: &[u8] = b"ld\0\0\0\x01\0\0\0\0\0\0\x09localhost\0\0\x01\0\x01";
const SERVFAIL: u8 = 2;
/// Each request has its own thread.
const MAX_REQUESTS: usize = 64;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Answer {
    Accepted,
    Refused,
    /// There was no response, or the request could not be sent.
    Silent,
}

/// Runs `request` for each target in a thread of its own, and returns the results that are not `None`.
pub(crate) fn for_each<K: Copy + Ord + Send, T: Send>(
    targets: impl IntoIterator<Item = K>,
    request: impl Fn(K) -> Option<T> + Sync,
) -> BTreeMap<K, T> {
    thread::scope(|scope| {
        let request = &request;
        let start = |to| thread::Builder::new().spawn_scoped(scope, move || Some((to, request(to)?))).ok();
        let running: Vec<_> = targets.into_iter().take(MAX_REQUESTS).filter_map(start).collect();
        running.into_iter().filter_map(|thread| thread.join().ok()?).collect()
    })
}

/// Sends a connection request that the server's application does not see.
pub(crate) fn connect(to: Endpoint) -> Answer {
    // One lost packet must not look like an outage.
    let mut answers = (0..2).filter_map(|_| match tcp::probe(to, TIMEOUT) {
        Ok(()) => Some(Answer::Accepted),
        Err(error) => (error.kind() == ErrorKind::ConnectionRefused).then_some(Answer::Refused),
    });
    answers.next().unwrap_or(Answer::Silent)
}

/// Describes the response of a web proxy that seems to have no backend. Other ports are left alone, because a
/// database would count the connection as an error.
pub(crate) fn proxy_error(to: Endpoint) -> Option<String> {
    let is_http = HTTP_PORTS.contains(&to.port);
    if !is_http && to.port % 1000 != 443 {
        return None;
    }
    let mut stream = TcpStream::connect_timeout(&to.into(), TIMEOUT).ok()?;
    stream.set_read_timeout(Some(TIMEOUT)).ok()?;
    if is_http {
        let request = format!("HEAD / HTTP/1.0\r\nHost: {to}\r\nUser-Agent: lvs-doctor\r\n\r\n");
        stream.write_all(request.as_bytes()).ok()?;
    }
    let mut response = [0; 1024];
    let length = match stream.read(&mut response) {
        Err(error) if error.kind() != ErrorKind::ConnectionReset => return None,
        Ok(0) | Err(_) => return Some("closes new connections at once".to_owned()),
        Ok(length) => length,
    };
    let response = String::from_utf8_lossy(&response[..length]);
    let status = response.strip_prefix("HTTP/")?.split_whitespace().nth(1)?.parse().ok()?;
    GATEWAY_ERRORS.contains(&status).then(|| format!("answers with HTTP status {status}"))
}

/// Returns true if `gateway` replies to pings from the address `own`, but not to those from `vip`. Such a reply takes
/// the last hop of the clients' path.
pub(crate) fn misses_vip(gateway: IpAddr, own: IpAddr, vip: IpAddr) -> bool {
    let ping = |from| {
        let source = Source { addr: Some(from), ..Source::default() };
        let socket = EchoSocket::open(Family::of(gateway), Some(&source), PING_ID).ok()?;
        socket.send_request(gateway, 0).ok()?;
        Some(readable_within(&socket, TIMEOUT) && socket.reply().is_some())
    };
    // The last ping rules out a rate limit.
    [(own, true), (vip, false), (vip, false), (own, true)]
        .into_iter()
        .all(|(from, replies)| ping(from) == Some(replies))
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct DnsResponse {
    pub source: IpAddr,
    /// True for SERVFAIL.
    pub is_failure: bool,
}

/// Sends a DNS query from the address `from` to `vip`.
pub(crate) fn query_dns(from: IpAddr, vip: IpAddr) -> Option<DnsResponse> {
    let socket = UdpSocket::bind((from, 0)).ok()?;
    socket.set_read_timeout(Some(TIMEOUT)).ok()?;
    socket.send_to(DNS_QUERY, (vip, DNS_PORT)).ok()?;
    let mut header = [0; 4];
    let (_, responder) = socket.recv_from(&mut header).ok()?;
    let response = DnsResponse { source: responder.ip(), is_failure: header[3] & 0x0f == SERVFAIL };
    DNS_QUERY.starts_with(&header[..2]).then_some(response)
}
