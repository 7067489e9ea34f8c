//! Selects the sender address of ARP requests and neighbor solicitations.
//!
//! A query without one claims its target. A booting host that is testing that address for duplicates would give it up
//! (RFC 4862, 5.4.3; RFC 5227, 2.1.1).

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv6Addr};

use anyhow::Result;
use lvs_core::addr::Mac;
use lvs_core::sys::file;
use lvs_core::sys::rtnl::{Address, Link, RouteKind, Rtnl};

/// The facts about an interface that decide the sender address.
pub(super) struct QuerySender {
    link_local: Vec<IpAddr>,
    mac: Mac,
    /// The IPv4 neighbors that do not respond to the kernel's own requests, and so may be booting.
    silent: BTreeSet<IpAddr>,
}

impl QuerySender {
    pub(super) fn read(link: &Link, mac: Mac) -> Result<Self> {
        let mut link_local = Vec::new();
        for own in Rtnl::open()?.addresses()? {
            let is_usable = own.link == link.index && own.flags & Address::DADFAILED == 0;
            if is_usable && own.scope == Address::LINK && own.prefix.addr.is_ipv6() {
                link_local.push(own.prefix.addr);
            }
        }
        let arp_table = file::read_to_string("/proc/net/arp").unwrap_or_default();
        Ok(Self { link_local, mac, silent: incomplete_entries(&arp_table, &link.name) })
    }

    /// Returns the sender address of a query for `target`, or `None` for an ARP probe.
    ///
    /// IPv4 prefers a probe, because a server that had cached this host's address would send no request of its own, and
    /// so would not reveal which sender address it uses.
    pub(super) fn select(&self, target: IpAddr) -> Option<IpAddr> {
        if target.is_ipv6() {
            let own = self.link_local.iter().copied().find(|own| *own != target);
            return Some(own.unwrap_or(default_link_local(self.mac).into()));
        }
        if !self.silent.contains(&target) {
            return None;
        }
        // A real server's route to a VIP is local, and has that VIP as its source.
        let route = Rtnl::open().ok()?.route_to(target).ok()??;
        route.source.filter(|_| route.kind == RouteKind::Unicast)
    }
}

/// Returns the addresses on `device` that have no MAC address in the text of /proc/net/arp.
fn incomplete_entries(arp_table: &str, device: &str) -> BTreeSet<IpAddr> {
    let mut found = BTreeSet::new();
    for line in arp_table.lines() {
        let fields: Vec<_> = line.split_whitespace().collect();
        let [address, _, "0x0", .., interface] = fields[..] else { continue };
        if interface == device {
            found.extend(address.parse::<IpAddr>().ok());
        }
    }
    found
}

/// Returns the link-local address that belongs to a MAC address (RFC 4291, appendix A).
fn default_link_local(Mac(mac): Mac) -> Ipv6Addr {
    Ipv6Addr::from([
        0xfe,
        0x80,
        0,
        0,
        0,
        0,
        0,
        0,
        mac[0] ^ 2,
        mac[1],
        mac[2],
        0xff,
        0xfe,
        mac[3],
        mac[4],
        mac[5],
    ])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn solicitation_always_has_a_sender_other_than_its_target() {
        let link_local = vec!["fe80::1".parse().unwrap()];
        let sender = QuerySender { link_local, mac: Mac([0, 1, 2, 3, 4, 5]), silent: BTreeSet::new() };
        let select = |target: &str| sender.select(target.parse().unwrap()).unwrap().to_string();
        assert_eq!(select("fd00::1"), "fe80::1");
        assert_eq!(select("fe80::1"), "fe80::201:2ff:fe03:405");
    }
}
