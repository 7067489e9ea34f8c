//! The VIP type of a real server, with parsing and validation.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

use lvs_core::addr::{Family, Prefix};
use serde::{Deserialize, Serialize};

/// How the director's packets reach this real server, which decides the device that holds the VIP.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Forwarding {
    /// Direct routing: packets arrive unmodified, and the VIP is on `lo`.
    Direct,
    /// Tunneling: packets arrive encapsulated in IP, and the VIP is on the tunnel device.
    Tunnel,
}

/// The devices on which `up` configures VIPs.
pub(crate) const DEVICES: [&str; 3] = ["lo", "tunl0", "ip6tnl0"];

/// A virtual IP address and the forwarding method by which its traffic arrives.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Vip {
    /// The address; its prefix is always /32 or /128.
    pub addr: IpAddr,
    pub forwarding: Forwarding,
}

impl Vip {
    /// Creates a VIP for a direct-routing service.
    pub(crate) fn direct(addr: IpAddr) -> Self {
        Self { addr, forwarding: Forwarding::Direct }
    }

    /// Creates a VIP for a tunnel service.
    pub(crate) fn tunnel(addr: IpAddr) -> Self {
        Self { addr, forwarding: Forwarding::Tunnel }
    }

    pub(crate) fn family(self) -> Family {
        Family::of(self.addr)
    }

    /// Returns the VIP as a /32 or /128 prefix, the only valid length on a real server.
    pub(crate) fn prefix(self) -> Prefix {
        Prefix::host(self.addr)
    }

    /// Returns the name of the device on which the VIP belongs.
    pub(crate) fn device(self) -> &'static str {
        match (self.forwarding, self.family()) {
            (Forwarding::Direct, _) => "lo",
            (Forwarding::Tunnel, Family::Inet) => "tunl0",
            (Forwarding::Tunnel, Family::Inet6) => "ip6tnl0",
        }
    }

    /// Returns the link kind and kernel module of the VIP's tunnel device, or `None` for `lo`.
    pub(crate) fn module(self) -> Option<(&'static str, &'static str)> {
        match (self.forwarding, self.family()) {
            (Forwarding::Direct, _) => None,
            (Forwarding::Tunnel, Family::Inet) => Some(("ipip", "ipip")),
            (Forwarding::Tunnel, Family::Inet6) => Some(("ip6tnl", "ip6_tunnel")),
        }
    }
}

impl fmt::Display for Vip {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.addr.fmt(f)
    }
}

/// Returns the wildcard address (`0.0.0.0` or `::`) of the family of `addr`.
pub(crate) fn unspecified(addr: IpAddr) -> IpAddr {
    if addr.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() }
}

/// Removes duplicate addresses. Tunneling takes precedence, because a VIP on the tunnel device also accepts DR traffic.
pub(crate) fn dedup(vips: &[Vip]) -> Vec<Vip> {
    let mut unique: Vec<Vip> = Vec::new();
    for vip in vips {
        match unique.iter_mut().find(|known| known.addr == vip.addr) {
            Some(known) => known.forwarding = known.forwarding.max(vip.forwarding),
            None => unique.push(*vip),
        }
    }
    unique
}

/// Error returned when a string is not a valid VIP.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum VipError {
    #[error("'{0}' is not an address; a VIP is written 192.168.15.111 or 2001:db8::111")]
    NotAnAddress(String),
    /// The prefix is shorter than /32 or /128.
    #[error(
        "{addr}/{len}: a VIP on a real server must be /{host}; with /{len} this host treats the whole subnet as \
         local, answers ARP for its neighbours and cannot reach them; write {addr} or {addr}/{host}"
    )]
    Mask {
        addr: IpAddr,
        len: u8,
        /// The required prefix length: 32 or 128.
        host: u8,
    },
    /// The address is of a kind that cannot host a service, such as loopback or multicast.
    #[error("{0}: {1} address cannot be a VIP")]
    Kind(IpAddr, &'static str),
}

/// Parses a VIP with an optional /32 or /128 suffix.
pub(crate) fn parse(text: &str) -> Result<IpAddr, VipError> {
    let prefix = Prefix::from_str(text).map_err(|_| VipError::NotAnAddress(text.to_owned()))?;
    let host = Family::of(prefix.addr).host_prefix();
    if !prefix.is_host() {
        return Err(VipError::Mask { addr: prefix.addr, len: prefix.len, host });
    }
    match invalid_kind(prefix.addr) {
        Some(kind) => Err(VipError::Kind(prefix.addr, kind)),
        None => Ok(prefix.addr),
    }
}

fn invalid_kind(addr: IpAddr) -> Option<&'static str> {
    match addr {
        a if a.is_unspecified() => Some("the unspecified"),
        a if a.is_loopback() => Some("a loopback"),
        a if a.is_multicast() => Some("a multicast"),
        IpAddr::V4(a) => invalid_ipv4_kind(a),
        IpAddr::V6(a) if a.to_ipv4_mapped().is_some() => Some("an IPv4-mapped (write the IPv4 one)"),
        // A link-local address is valid on one link only, so it cannot be moved to `lo`.
        IpAddr::V6(a) => (a.segments()[0] & 0xffc0 == 0xfe80).then_some("a link-local"),
    }
}

fn invalid_ipv4_kind(addr: Ipv4Addr) -> Option<&'static str> {
    match addr.octets()[0] {
        _ if addr.is_broadcast() => Some("a broadcast"),
        _ if addr.is_link_local() => Some("a link-local"),
        // The kernel routes neither of them.
        0 => Some("a 0.0.0.0/8 (this network)"),
        240.. => Some("a 240.0.0.0/4 (reserved)"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_prefix_is_optional() {
        let want: IpAddr = "192.168.15.111".parse().unwrap();
        assert_eq!(parse("192.168.15.111"), Ok(want));
        assert_eq!(parse("192.168.15.111/32"), Ok(want));
        assert!(parse("2001:db8::1/128").is_ok());
    }

    #[test]
    fn shorter_prefixes_are_rejected() {
        for text in ["192.168.15.111/24", "192.168.15.111/31", "2001:db8::1/64", "10.0.0.1/0"] {
            let error = parse(text).unwrap_err();
            assert!(matches!(error, VipError::Mask { .. }), "{text}: {error}");
            assert!(error.to_string().contains("must be /"), "{error}");
        }
    }

    #[test]
    fn unusable_addresses_are_rejected() {
        let ipv4 =
            ["0.0.0.0", "127.0.0.1", "224.0.0.18", "255.255.255.255", "169.254.0.1", "0.1.2.3", "240.0.0.1"];
        let ipv6 = ["::", "::1", "ff02::12", "fe80::1", "::ffff:10.0.0.1"];
        for text in ipv4.into_iter().chain(ipv6) {
            assert!(matches!(parse(text), Err(VipError::Kind(..))), "{text}");
        }
        for text in ["", "vip", "192.168.15", "192.168.15.111/33", "1.2.3.4/", "host:80"] {
            assert!(matches!(parse(text), Err(VipError::NotAnAddress(_))), "{text}");
        }
    }

    #[test]
    fn dedup_prefers_tunnel() {
        let [a, b] = ["10.0.0.1", "10.0.0.2"].map(|addr| addr.parse().unwrap());
        let vips = [Vip::direct(a), Vip::direct(b), Vip::tunnel(a), Vip::tunnel(b), Vip::direct(b)];
        assert_eq!(dedup(&vips), [Vip::tunnel(a), Vip::tunnel(b)]);
    }

    #[test]
    fn device_depends_on_forwarding_and_family() {
        let (v4, v6) = ("10.0.0.1".parse().unwrap(), "2001:db8::1".parse().unwrap());
        assert_eq!((Vip::direct(v4).device(), Vip::direct(v6).device()), ("lo", "lo"));
        assert_eq!((Vip::tunnel(v4).device(), Vip::tunnel(v6).device()), ("tunl0", "ip6tnl0"));
    }
}
