//! Lists the listening TCP and UDP sockets from /proc/net.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::Protocol;
use lvs_core::sys::file;

/// Socket states in /proc/net: TCP_LISTEN, and TCP_CLOSE for an unconnected UDP socket.
const LISTEN: &str = "0A";

const UNCONNECTED: &str = "07";

/// Returns the listening TCP sockets and the unconnected UDP sockets.
pub(crate) fn listeners() -> Vec<(Protocol, Endpoint)> {
    let mut listeners = Vec::new();
    for (file, protocol, state) in [
        ("tcp", Protocol::Tcp, LISTEN),
        ("tcp6", Protocol::Tcp, LISTEN),
        ("udp", Protocol::Udp, UNCONNECTED),
        ("udp6", Protocol::Udp, UNCONNECTED),
    ] {
        let text = file::read_to_string(format!("/proc/net/{file}")).unwrap_or_default();
        let found = text.lines().skip(1).filter_map(|line| listener(line, state));
        listeners.extend(found.map(|at| (protocol, at)));
    }
    listeners
}

/// Parses `sl local_address rem_address st ...` if it is in `state`. Addresses are hex words in native byte order.
fn listener(line: &str, state: &str) -> Option<Endpoint> {
    let mut words = line.split_whitespace().skip(1);
    let (local, found) = (words.next()?, words.nth(1)?);
    let (addr, port) = local.split_once(':').filter(|_| found == state)?;
    Some(Endpoint { addr: hex_addr(addr)?, port: u16::from_str_radix(port, 16).ok()? })
}

fn hex_addr(text: &str) -> Option<IpAddr> {
    let word = |i: usize| u32::from_str_radix(text.get(i * 8..i * 8 + 8)?, 16).ok().map(u32::to_ne_bytes);
    match text.len() {
        8 => word(0).map(|b| Ipv4Addr::from(b).into()),
        32 => {
            let words = [word(0)?, word(1)?, word(2)?, word(3)?];
            let addr = Ipv6Addr::from(<[u8; 16]>::try_from(words.as_flattened()).ok()?);
            Some(addr.to_ipv4_mapped().map_or(IpAddr::V6(addr), IpAddr::V4))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests;
