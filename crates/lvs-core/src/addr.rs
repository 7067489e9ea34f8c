//! Address types shared by all tools: endpoints, prefixes and MAC addresses.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::str::FromStr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

/// An address family that IPVS and VRRP support.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Family {
    /// IPv4.
    Inet,
    /// IPv6.
    Inet6,
}

impl Family {
    /// The family of an address.
    pub fn of(addr: IpAddr) -> Self {
        if addr.is_ipv4() { Self::Inet } else { Self::Inet6 }
    }

    /// Returns the display name of the family: `IPv4` or `IPv6`.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Inet => "IPv4",
            Self::Inet6 => "IPv6",
        }
    }

    /// The prefix length of a single host: 32 or 128.
    pub fn host_prefix(self) -> u8 {
        match self {
            Self::Inet => 32,
            Self::Inet6 => 128,
        }
    }

    /// The kernel's number of the family: AF_INET or AF_INET6.
    pub fn number(self) -> u16 {
        match self {
            Self::Inet => 2,
            Self::Inet6 => 10,
        }
    }

    /// Converts `AF_INET` or `AF_INET6` to a family. Returns `None` for other numbers.
    pub(crate) fn from_number(number: u16) -> Option<Self> {
        match number {
            2 => Some(Self::Inet),
            10 => Some(Self::Inet6),
            _ => None,
        }
    }
}

/// An address and a port; prints as `10.0.0.1:80` or `[2001:db8::1]:80`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Endpoint {
    /// The IP address.
    pub addr: IpAddr,
    /// The port in host order; 0 means every port (persistent services).
    pub port: u16,
}

impl Endpoint {
    /// The endpoint of an address and a port.
    pub fn new(addr: impl Into<IpAddr>, port: u16) -> Self {
        Self { addr: addr.into(), port }
    }
}

impl From<Endpoint> for SocketAddr {
    fn from(e: Endpoint) -> Self {
        Self::new(e.addr, e.port)
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.addr {
            IpAddr::V4(a) => dotted(f, a, self.port),
            IpAddr::V6(a) => write!(f, "[{a}]:{}", self.port),
        }
    }
}

/// Formats `10.0.0.1:80` with a single write. The standard formatter makes nine, which take two thirds of the time
/// needed to print an ipvsadm rule.
fn dotted(f: &mut fmt::Formatter<'_>, addr: Ipv4Addr, port: u16) -> fmt::Result {
    let [a, b, c, d] = addr.octets().map(u16::from);
    let mut text = [0; " 255.255.255.255:65535".len()];
    let mut start = text.len();
    let mut prepend = |byte| {
        start -= 1;
        text[start] = byte;
    };
    for (before, mut number) in [(b':', port), (b'.', d), (b'.', c), (b'.', b), (b' ', a)] {
        while number >= 10 {
            prepend(b'0' + (number % 10) as u8);
            number /= 10;
        }
        prepend(b'0' + number as u8);
        prepend(before);
    }
    f.write_str(std::str::from_utf8(&text[start + 1..]).map_err(|_| fmt::Error)?)
}

impl FromStr for Endpoint {
    type Err = AddrError;

    /// Reads `10.0.0.1:80` or `[2001:db8::1]:80`; both parts are required.
    fn from_str(s: &str) -> Result<Self, AddrError> {
        s.parse::<SocketAddr>()
            .map(|a| Self { addr: a.ip(), port: a.port() })
            .map_err(|_| AddrError::Endpoint(s.to_owned()))
    }
}

/// An `ADDRESS[:PORT]` argument: one endpoint, or all ports of a host. An IPv6 address may be in brackets even without
/// a port.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum HostPort {
    /// Every port of a host.
    Host(IpAddr),
    /// One port of a host.
    Endpoint(Endpoint),
}

impl fmt::Display for HostPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Host(addr) => addr.fmt(f),
            Self::Endpoint(endpoint) => endpoint.fmt(f),
        }
    }
}

impl FromStr for HostPort {
    type Err = AddrError;

    fn from_str(s: &str) -> Result<Self, AddrError> {
        let inner = s.strip_prefix('[').and_then(|t| t.strip_suffix(']')).filter(|t| t.contains(':'));
        let host = || inner.unwrap_or(s).parse().map(Self::Host);
        s.parse().map(Self::Endpoint).or_else(|_| host()).map_err(|_| AddrError::HostPort(s.to_owned()))
    }
}

/// An address with a prefix length; prints as `192.168.15.111/32`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Prefix {
    /// The address, host bits kept.
    pub addr: IpAddr,
    /// The prefix length, at most 32 or 128.
    pub len: u8,
}

impl Prefix {
    /// Creates the prefix of a single host: /32 or /128.
    pub fn host(addr: IpAddr) -> Self {
        Self { addr, len: Family::of(addr).host_prefix() }
    }

    /// Whether this is a /32 or /128.
    pub fn is_host(&self) -> bool {
        self.len == Family::of(self.addr).host_prefix()
    }

    /// Whether `addr` lies in this network.
    pub fn contains(&self, addr: IpAddr) -> bool {
        self.to_ipnet().contains(&addr)
    }

    /// Returns the address with all host bits cleared.
    pub fn network(&self) -> IpAddr {
        self.to_ipnet().network()
    }

    /// Returns the address with all host bits set.
    pub fn broadcast(&self) -> IpAddr {
        self.to_ipnet().broadcast()
    }

    /// A length beyond that of the address counts as a single host.
    fn to_ipnet(self) -> IpNet {
        IpNet::new(self.addr, self.len).unwrap_or(self.addr.into())
    }
}

impl fmt::Display for Prefix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.addr, self.len)
    }
}

impl FromStr for Prefix {
    type Err = AddrError;

    /// Reads `ADDR` (a host) or `ADDR/LEN`.
    fn from_str(s: &str) -> Result<Self, AddrError> {
        let bad = || AddrError::Prefix(s.to_owned());
        let Some((addr, len)) = s.split_once('/') else {
            return s.parse().map(Self::host).map_err(|_| bad());
        };
        let addr: IpAddr = addr.parse().map_err(|_| bad())?;
        let len: u8 = len.parse().map_err(|_| bad())?;
        if len > Family::of(addr).host_prefix() {
            return Err(bad());
        }
        Ok(Self { addr, len })
    }
}

/// An Ethernet address; prints as `00:00:5e:00:01:33`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Mac(pub [u8; 6]);

impl Mac {
    /// ff:ff:ff:ff:ff:ff.
    pub const BROADCAST: Self = Self([0xff; 6]);

    /// Parses six hexadecimal bytes that are separated by colons.
    pub fn parse(text: &str) -> Option<Self> {
        let bytes: Option<Vec<u8>> = text.split(':').map(|byte| u8::from_str_radix(byte, 16).ok()).collect();
        bytes?.try_into().ok().map(Self)
    }

    /// The MAC address of a virtual router (RFC 9568 7.3).
    pub fn virtual_router(family: Family, vrid: u8) -> Self {
        let kind = match family {
            Family::Inet => 1,
            Family::Inet6 => 2,
        };
        Self([0, 0, 0x5e, 0, kind, vrid])
    }

    /// Returns true if this is a VRRP virtual MAC address, which all directors of a virtual router share.
    pub fn is_virtual_router(self) -> bool {
        matches!(self.0, [0, 0, 0x5e, 0, 1 | 2, _])
    }
}

impl fmt::Display for Mac {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [a, b, c, d, e, g] = self.0;
        write!(f, "{a:02x}:{b:02x}:{c:02x}:{d:02x}:{e:02x}:{g:02x}")
    }
}

/// An error from parsing an address.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AddrError {
    /// The text is not `ADDR:PORT`.
    #[error("'{0}' is not ADDRESS:PORT (10.0.0.1:80 or [2001:db8::1]:80)")]
    Endpoint(String),
    /// The text is not `ADDR[:PORT]`.
    #[error("'{0}' is not a real server: ADDRESS:PORT or ADDRESS (10.0.0.1:80, 10.0.0.1, [2001:db8::1]:80)")]
    HostPort(String),
    /// The text is not `ADDR[/LEN]`.
    #[error("'{0}' is not ADDRESS or ADDRESS/LENGTH")]
    Prefix(String),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoint_round_trips() {
        for text in
            ["10.0.0.1:80", "0.0.0.0:0", "9.10.99.100:1000", "255.255.255.255:65535", "[2001:db8::1]:443"]
        {
            assert_eq!(text.parse::<Endpoint>().map(|e| e.to_string()), Ok(text.to_owned()));
        }
        assert!("10.0.0.1".parse::<Endpoint>().is_err());
        assert!("10.0.0.1:".parse::<Endpoint>().is_err());
    }

    #[test]
    fn the_port_of_a_host_is_optional() {
        assert_eq!("10.0.0.1".parse(), Ok(HostPort::Host([10, 0, 0, 1].into())));
        assert_eq!("10.0.0.1:80".parse(), Ok(HostPort::Endpoint("10.0.0.1:80".parse().unwrap())));
        assert_eq!("[fd00::1]".parse::<HostPort>().map(|h| h.to_string()), Ok("fd00::1".to_owned()));
        for wrong in ["[10.0.0.1]", "[fd00::1", "fd00::1]", "[]", "web1", "10.0.0.1:", "10.0.0.1:65536"] {
            assert!(wrong.parse::<HostPort>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_prefix_without_length_is_a_host() {
        let vip: Prefix = "192.168.15.111".parse().unwrap();
        assert!(vip.is_host());
        assert_eq!(vip.to_string(), "192.168.15.111/32");
        assert!("1.2.3.4/33".parse::<Prefix>().is_err());
    }

    #[test]
    fn network_and_broadcast_are_the_ends_of_a_prefix() {
        for (prefix, ends) in [
            ("192.168.8.50/21", ["192.168.8.0", "192.168.15.255"]),
            ("10.0.0.1/0", ["0.0.0.0", "255.255.255.255"]),
            ("10.0.0.1/32", ["10.0.0.1", "10.0.0.1"]),
            ("fd00::1234/120", ["fd00::1200", "fd00::12ff"]),
        ] {
            let prefix: Prefix = prefix.parse().unwrap();
            assert_eq!([prefix.network(), prefix.broadcast()].map(|addr| addr.to_string()), ends);
        }
    }

    #[test]
    fn a_network_contains_its_hosts_only() {
        let net: Prefix = "192.168.8.50/21".parse().unwrap();
        assert!(net.contains("192.168.15.111".parse().unwrap()));
        assert!(!net.contains("192.168.16.1".parse().unwrap()));
        assert!(!net.contains("::1".parse().unwrap()));
        assert!("0.0.0.0/0".parse::<Prefix>().unwrap().contains("9.9.9.9".parse().unwrap()));
    }
}
