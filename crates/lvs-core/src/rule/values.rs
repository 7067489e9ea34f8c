//! Parsers for option values: C-style numbers, addresses, ports and kernel names.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use super::errors::ParseError;
use super::name_resolver::Names;
use crate::addr::Family;
use crate::ipvs::table::Protocol;
use crate::text::integer::c_unsigned;

/// The maximum timeout in seconds: 31 days.
pub(crate) const MAX_TIMEOUT_SECS: u32 = 31 * 86400;
/// The maximum length of a scheduler, engine or interface name. The kernel's field has 16 bytes including the NUL.
const MAX_NAME_BYTES: usize = 15;

/// Truncates a name to the kernel's limit, as ipvsadm does.
pub(super) fn kernel_name(name: &str) -> &str {
    let mut end = name.len().min(MAX_NAME_BYTES);
    while !name.is_char_boundary(end) {
        end -= 1;
    }
    &name[..end]
}

/// Parses a decimal number in `low..=high`. Leading whitespace and a sign are allowed, as in C's `strtol`.
pub(super) fn number(text: &str, low: i64, high: i64) -> Option<i64> {
    let digits = text.trim_start_matches([' ', '\t', '\n', '\x0b', '\x0c', '\r']);
    let plain = digits.strip_prefix(['+', '-']).unwrap_or(digits);
    if plain.is_empty() || !plain.bytes().all(|b| b.is_ascii_digit()) {
        return None;
    }
    digits.parse().ok().filter(|n| (low..=high).contains(n))
}

/// Parses a `u32` in `low..=high`.
pub(super) fn number32(text: &str, low: u32, high: u32) -> Option<u32> {
    number(text, low.into(), high.into()).and_then(|n| u32::try_from(n).ok())
}

/// Parses a `u16` in `low..=high`.
pub(super) fn number16(text: &str, low: u16, high: u16) -> Option<u16> {
    number(text, low.into(), high.into()).and_then(|n| u16::try_from(n).ok())
}

/// Parses an IPv4 address as `inet_aton` does: one to four decimal, hexadecimal or octal parts.
pub(super) fn inet_aton(text: &str) -> Option<Ipv4Addr> {
    if let Ok(addr) = text.parse::<Ipv4Addr>() {
        return Some(addr);
    }
    let mut parts = [0u32; 4];
    let mut count = 0;
    for part in text.split('.') {
        *parts.get_mut(count)? = c_unsigned(part).filter(|_| !part.contains('+'))?;
        count += 1;
    }
    let (last, leading) = parts[..count].split_last()?;
    if leading.iter().any(|p| *p > 255) || u64::from(*last) >= 1 << (8 * (5 - count)) {
        return None;
    }
    let high = leading.iter().enumerate().fold(0, |sum, (i, p)| sum | p << (24 - 8 * i));
    Some(Ipv4Addr::from(high | last))
}

/// The invalid part of a `HOST:PORT` value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum InvalidPart {
    /// The value is neither `HOST:PORT` nor `[ADDRESS]:PORT`.
    Form,
    Host,
    Port,
}

/// Parses an address with an optional port. Port names are resolved only if `protocol` is given.
pub(super) fn host_port(
    text: &str,
    protocol: Option<Protocol>,
    names: &dyn Names,
) -> Result<(IpAddr, Option<u16>), InvalidPart> {
    if let Some(rest) = text.strip_prefix('[') {
        return bracketed(rest, protocol, names);
    }
    let (host, after) = split_port(text);
    // inet_aton accepts a bare number as an address, but here it is more likely a port without its address.
    if after.is_none() && text.bytes().all(|b| b.is_ascii_digit()) {
        return Err(InvalidPart::Form);
    }
    // An IPv6 address has two colons at least.
    if host.bytes().any(|b| b == b':') {
        if let Ok(addr) = text.parse::<Ipv6Addr>() {
            return Ok((addr.into(), None));
        }
    }
    let addr = ipv4(host, names).ok_or(InvalidPart::Host)?;
    match after {
        Some(after) => Ok((addr.into(), Some(port(after, protocol, names).ok_or(InvalidPart::Port)?))),
        None => Ok((addr.into(), None)),
    }
}

/// Splits `text` at the last colon.
pub(super) fn split_port(text: &str) -> (&str, Option<&str>) {
    // Search by bytes, which is faster than by characters. A restore spends a seventh of its time here.
    match text.bytes().rposition(|b| b == b':') {
        Some(colon) => (&text[..colon], Some(&text[colon + 1..])),
        None => (text, None),
    }
}

/// Parses `ADDR]:PORT`, after the opening bracket. ipvsadm ignores the port after a bracketed IPv4 address.
fn bracketed(
    text: &str,
    protocol: Option<Protocol>,
    names: &dyn Names,
) -> Result<(IpAddr, Option<u16>), InvalidPart> {
    let (addr, after) = text.split_once(']').ok_or(InvalidPart::Form)?;
    let after = after.strip_prefix(':').ok_or(InvalidPart::Form)?;
    match addr.parse::<IpAddr>().map_err(|_| InvalidPart::Host)? {
        IpAddr::V6(addr) => Ok((addr.into(), Some(port(after, protocol, names).ok_or(InvalidPart::Port)?))),
        IpAddr::V4(addr) => Ok((addr.into(), Some(0))),
    }
}

fn ipv4(text: &str, names: &dyn Names) -> Option<Ipv4Addr> {
    if text.is_empty() {
        return None;
    }
    inet_aton(text).or_else(|| names.host(text))
}

fn port(text: &str, protocol: Option<Protocol>, names: &dyn Names) -> Option<u16> {
    number16(text, 0, u16::MAX).or_else(|| {
        let known = !text.is_empty() && number(text, i64::MIN, i64::MAX).is_none();
        protocol.filter(|_| known).and_then(|p| names.port(text, p))
    })
}

/// Parses a persistence mask: a dotted mask for IPv4, a prefix length for IPv6.
pub(super) fn netmask(text: &str, family: Family, names: &dyn Names) -> Option<u32> {
    match family {
        Family::Inet => ipv4(text, names).map(u32::from),
        Family::Inet6 => number32(text, 1, 128),
    }
}

/// Builds the error for an invalid address. It does not query the resolver again, which could time out a second time.
pub(super) fn bad_address(text: &str, part: InvalidPart) -> ParseError {
    let (host, port) = split_port(text);
    let port = port.unwrap_or_default();
    let numeric = |text: &str| text.bytes().all(|b| b.is_ascii_digit() || b == b'.');
    let is_invalid_octal = |number: &str| number.starts_with('0') && number.contains(['8', '9']);
    let why = match part {
        InvalidPart::Form => "is not an address (10.0.0.1:80, [2001:db8::1]:80)".to_owned(),
        InvalidPart::Host if host.is_empty() => "has no address before the port".to_owned(),
        InvalidPart::Host if host.starts_with('[') => {
            format!("has no IPv6 address in its brackets: '{}'", host.trim_matches(['[', ']']))
        }
        InvalidPart::Host if host.contains(':') => {
            "is not an IPv6 address; with a port, write it in brackets, [2001:db8::1]:80".to_owned()
        }
        InvalidPart::Host if numeric(host) && host.split('.').any(is_invalid_octal) => {
            format!(
                "begins with '{host}', which is not an IPv4 address: a number with a leading zero is octal"
            )
        }
        InvalidPart::Host if numeric(host) => format!("begins with '{host}', which is not an IPv4 address"),
        InvalidPart::Host => format!(
            "begins with '{host}', which is not an address, and as the name of a host it has no IPv4 address or no \
             name server answers"
        ),
        InvalidPart::Port if port.is_empty() => "ends in a colon without a port".to_owned(),
        InvalidPart::Port if numeric(port) => format!("has the port '{port}', which is not 0 to 65535"),
        InvalidPart::Port => {
            format!("has the port '{port}', which is no number nor the name of a service (/etc/services)")
        }
    };
    ParseError::invalid(format!("'{text}' {why}"))
}
