//! Parser for /proc/net/ip_vs_conn. Netlink has no request for the connection table.

use std::borrow::Cow;
use std::io::{self, BufRead};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use crate::addr::Endpoint;

/// The path of the kernel's connection table.
pub const PATH: &str = "/proc/net/ip_vs_conn";

/// A longer time is that of an overdue timer: Linux 4.18 prints the negative difference as an unsigned number.
const MAX_EXPIRES_SECS: u64 = 1 << 31;

/// An entry of the connection table: a connection or a persistence template.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Connection<'a> {
    /// `TCP`, `UDP`, `SCTP`, or `IP` for a template of a firewall mark.
    pub protocol: &'a str,
    /// The client's address and port. The port is 0 in a persistence template.
    pub client: Endpoint,
    /// The virtual service; in a template of a firewall mark the address is the mark.
    pub virtual_service: Endpoint,
    /// The real server.
    pub server: Endpoint,
    /// The kernel's name of the state: `ESTABLISHED`, `SYN_RECV`, ...
    pub state: &'a str,
    /// Seconds until the entry expires, or 0 if its timer is overdue.
    pub expires: u64,
    /// The persistence engine's name and its identifier for the client, such as a SIP Call-ID.
    pub engine: Option<(&'a str, &'a str)>,
}

/// Reads the next line of the connection table into `line`. Returns `None` at the end.
///
/// Invalid UTF-8 is replaced, because persistence engine data comes from clients and may contain any bytes.
///
/// # Errors
/// Fails if reading fails.
pub fn next_line<'a>(list: &mut impl BufRead, line: &'a mut Vec<u8>) -> io::Result<Option<Cow<'a, str>>> {
    line.clear();
    Ok((list.read_until(b'\n', line)? > 0).then(|| String::from_utf8_lossy(line)))
}

/// Parses one line of the connection table. Returns `None` for the header and for malformed lines.
pub fn parse(line: &str) -> Option<Connection<'_>> {
    let mut words = line.split_ascii_whitespace();
    let protocol = words.next()?;
    let mut endpoint = || Some(Endpoint { addr: address(words.next()?)?, port: hex16(words.next()?)? });
    let (client, virtual_service, server) = (endpoint()?, endpoint()?, endpoint()?);
    let (state, listed) = (words.next()?, words.next()?.parse().ok()?);
    let expires = if listed > MAX_EXPIRES_SECS { 0 } else { listed };
    let engine = words.next().map(|name| (name, words.next().unwrap_or_default()));
    Some(Connection { protocol, client, virtual_service, server, state, expires, engine })
}

pub(super) fn hex16(text: &str) -> Option<u16> {
    u16::from_str_radix(text, 16).ok()
}

/// Parses an address in /proc format: eight hex digits for IPv4, eight groups of four for IPv6.
pub(super) fn address(text: &str) -> Option<IpAddr> {
    if text.contains(':') {
        return text.parse::<Ipv6Addr>().ok().map(IpAddr::V6);
    }
    u32::from_str_radix(text, 16).ok().map(|n| Ipv4Addr::from(n).into())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn invalid_utf8_does_not_hide_connections() {
        let begin = "UDP 0A000002 13C4 0A000001 13C4 0A000003 13C4 UDP 300 sip ";
        let list = [begin.as_bytes(), b"\xff\xc3(@host\n", begin.as_bytes(), b"call-2"].concat();
        let (mut rest, mut line, mut calls) = (list.as_slice(), Vec::new(), Vec::new());
        while let Some(text) = next_line(&mut rest, &mut line).unwrap() {
            calls.push(parse(&text).unwrap().engine.unwrap().1.to_owned());
        }
        assert_eq!(calls, ["\u{fffd}\u{fffd}(@host", "call-2"]);
    }

    #[test]
    fn an_overdue_timer_has_no_time_left() {
        for (listed, expires) in
            [(119_u64, 119), (1 << 31, 1 << 31), (4_294_967_221, 0), (18_446_744_073_709_551, 0)]
        {
            let line = format!("TCP 0A000002 9C40 0A000001 0050 0A000003 0050 FIN_WAIT {listed}");
            assert_eq!(parse(&line).unwrap().expires, expires);
        }
    }

    proptest! {
        #[test]
        fn arbitrary_lines_do_not_panic(line in "\\PC{0,120}") {
            let _ = parse(&line);
        }

        #[test]
        fn arbitrary_fields_do_not_panic(words in proptest::collection::vec("[0-9A-F:\\[\\]]{0,40}", 0..12)) {
            let _ = parse(&words.join(" "));
        }
    }
}
