//! Derives the networks of a configuration, assigns them to interfaces, and allocates free addresses.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};

use lvs_core::addr::{Family, Prefix};

use crate::tools::traffic::nth;

/// The networks of all interfaces. Together they cover every address in the configuration.
#[derive(Debug, Default)]
pub(super) struct Networks {
    all: Vec<Network>,
    taken: BTreeSet<IpAddr>,
    /// Maps an interface name to the name that another host uses for the same network segment.
    segment_aliases: BTreeMap<String, String>,
}

/// An IP network on one interface.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Network {
    pub(super) interface: String,
    pub(super) prefix: Prefix,
    /// True if the configuration does not give the prefix length.
    pub(super) is_guessed: bool,
}

impl Networks {
    /// Derives the networks from a configuration's addresses and their interfaces. `default_interface` is used for
    /// addresses without an interface.
    pub(super) fn new(known: &[(Prefix, Option<&str>)], default_interface: &str) -> Self {
        let mut networks = Self::default();
        let explicit = known.iter().filter(|(prefix, _)| is_network(*prefix));
        for (prefix, interface) in explicit.chain(known) {
            networks.taken.insert(prefix.addr);
            if let Some(found) = networks.of(prefix.addr) {
                let segment = networks.segment(&found.interface).to_owned();
                let is_first =
                    |name: &&str| networks.all.iter().all(|n| n.interface != *name) && **name != *segment;
                if let Some(name) = interface.filter(is_first) {
                    networks.segment_aliases.insert(name.to_owned(), segment);
                }
            } else if is_routable(prefix.addr) {
                let is_guessed = !is_network(*prefix);
                let len = match Family::of(prefix.addr) {
                    _ if !is_guessed => prefix.len,
                    Family::Inet => 24,
                    Family::Inet6 => 64,
                };
                let interface = interface.unwrap_or(default_interface).to_owned();
                let prefix = Prefix { addr: nth(Prefix { len, ..*prefix }, 0), len };
                networks.all.push(Network { interface, prefix, is_guessed });
            }
        }
        networks
    }

    /// Invents a network for an interface that has none, since VRRP needs a source address there.
    pub(super) fn ensure(&mut self, interface: &str) {
        if self.all.iter().all(|n| self.segment(&n.interface) != self.segment(interface)) {
            let number = u8::try_from(self.all.len()).unwrap_or(u8::MAX);
            let prefix = Prefix { addr: Ipv4Addr::new(10, 255, number, 0).into(), len: 24 };
            self.all.push(Network { interface: interface.to_owned(), prefix, is_guessed: true });
        }
    }

    /// Returns the most specific network that contains `addr`.
    pub(super) fn of(&self, addr: IpAddr) -> Option<&Network> {
        self.all.iter().filter(|n| n.prefix.contains(addr)).max_by_key(|n| n.prefix.len)
    }

    /// Returns the canonical interface name of the segment that `interface` is on.
    pub(super) fn segment<'n>(&'n self, interface: &'n str) -> &'n str {
        self.segment_aliases.get(interface).map_or(interface, String::as_str)
    }

    /// Returns the map from interface aliases to canonical names.
    pub(super) fn segment_aliases(&self) -> &BTreeMap<String, String> {
        &self.segment_aliases
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Network> {
        self.all.iter()
    }

    /// Allocates the highest free address of a network. Low addresses often belong to routers that are not configured.
    pub(super) fn take(&mut self, network: Prefix) -> Option<Prefix> {
        let addr = last(network).map(|n| nth(network, n)).find(|addr| !self.taken.contains(addr))?;
        self.taken.insert(addr);
        Some(Prefix { addr, len: network.len })
    }
}

/// Returns true if the prefix length describes a network that is large enough for a cluster.
fn is_network(prefix: Prefix) -> bool {
    match Family::of(prefix.addr) {
        Family::Inet => (8..=28).contains(&prefix.len),
        Family::Inet6 => (16..=120).contains(&prefix.len),
    }
}

/// Returns true for unicast addresses other than loopback and link-local ones.
pub(super) fn is_routable(addr: IpAddr) -> bool {
    let local = match addr {
        IpAddr::V4(a) => a.is_link_local() || a.is_broadcast(),
        IpAddr::V6(a) => a.is_unicast_link_local(),
    };
    !(local || addr.is_loopback() || addr.is_unspecified() || addr.is_multicast())
}

/// Returns the host offsets of a network in descending order.
fn last(network: Prefix) -> impl Iterator<Item = u32> {
    let bits = u32::from(Family::of(network.addr).host_prefix() - network.len).min(16);
    (1..(1 << bits) - 1).rev()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn derives_networks_and_allocates_addresses() {
        let known = [
            ("10.0.0.5", None),
            ("192.168.1.254", Some("eth0")),
            ("10.0.0.1/16", Some("eth1")),
            ("172.16.0.9", None),
            ("127.0.0.1", None),
            ("2001:db8::9", Some("eth0")),
            ("192.168.1.7", Some("br0")),
        ];
        let known = known.map(|(prefix, interface)| (prefix.parse().expect("an address"), interface));
        let mut networks = Networks::new(&known, "eth2");
        let shown: Vec<_> =
            networks.iter().map(|n| format!("{} {} {}", n.interface, n.prefix, n.is_guessed)).collect();
        let want = [
            "eth1 10.0.0.0/16 false",
            "eth0 192.168.1.0/24 true",
            "eth2 172.16.0.0/24 true",
            "eth0 2001:db8::/64 true",
        ];
        assert_eq!(shown, want);
        assert_eq!(
            [networks.segment("br0"), networks.segment("eth1")],
            ["eth0", "eth1"],
            "another host's name for eth0"
        );
        let mut take = |network: &str| networks.take(network.parse().unwrap()).unwrap().to_string();
        assert_eq!(take("192.168.1.0/24"), "192.168.1.253/24", "the VIP has .254");
        assert_eq!(take("192.168.1.0/24"), "192.168.1.252/24");
        assert_eq!(take("2001:db8::/64"), "2001:db8::fffe/64");
    }
}
