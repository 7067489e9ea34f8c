//! The host's links and addresses, kept current from the kernel's notifications.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};

use lvs_core::addr::{Family, Mac, Prefix};
use lvs_core::sys::netlink::NetlinkError;
use lvs_core::sys::rtnl::{Address, Change, Link, Rtnl};

/// A snapshot of the host's links and addresses.
#[derive(Clone, Debug, Default)]
pub struct HostSnapshot {
    links: Vec<Link>,
    /// The addresses, keyed by a sequence number that preserves their order of arrival.
    addresses: BTreeMap<u64, Address>,
    /// An index into `addresses`, so that a lookup need not scan tens of thousands of addresses.
    sequence_by_key: BTreeMap<AddressKey, u64>,
    /// The result of the next [`Self::take_mac_changes`].
    mac_changes: BTreeSet<u32>,
}

/// Identifies an address by interface index, prefix and peer.
type AddressKey = (u32, Prefix, Option<IpAddr>);

impl HostSnapshot {
    /// Reads all links and addresses.
    ///
    /// # Errors
    /// The netlink dump fails.
    pub fn read(rtnl: &mut Rtnl) -> Result<Self, NetlinkError> {
        let mut host = Self { links: rtnl.links()?, ..Self::default() };
        rtnl.addresses()?.into_iter().for_each(|a| _ = host.set(a));
        Ok(host)
    }

    /// Returns all network interfaces.
    pub fn links(&self) -> &[Link] {
        &self.links
    }

    /// Returns all addresses, oldest first.
    pub fn addresses(&self) -> impl Iterator<Item = &Address> {
        self.addresses.values()
    }

    /// Returns the interface with this name.
    pub fn link(&self, name: &str) -> Option<&Link> {
        self.links.iter().find(|l| l.name == name)
    }

    /// Returns the interface with this index.
    pub fn link_at(&self, index: u32) -> Option<&Link> {
        self.links.iter().find(|l| l.index == index)
    }

    /// Returns the MAC address of an interface, unless it does not use ARP.
    pub fn mac(&self, index: u32) -> Option<Mac> {
        self.link_at(index).filter(|l| l.arp).and_then(|l| l.mac)
    }

    /// Returns true if the interface with index `link` has this address.
    pub fn has(&self, link: u32, addr: IpAddr) -> bool {
        self.first_from(link, Prefix { addr, len: 0 }).is_some_and(|found| found.addr == addr)
    }

    /// Returns true if any interface has this address.
    pub fn owns(&self, addr: IpAddr) -> bool {
        self.links().iter().any(|link| self.has(link.index, addr))
    }

    /// Returns true if the interface with index `link` has any IPv4 address.
    pub fn has_ipv4(&self, link: u32) -> bool {
        let lowest = Prefix { addr: Ipv4Addr::UNSPECIFIED.into(), len: 0 };
        self.first_from(link, lowest).is_some_and(|found| found.addr.is_ipv4())
    }

    /// Returns true if the address is on a loopback interface, where a real server has its VIPs.
    pub fn serves(&self, addr: IpAddr) -> bool {
        self.links().iter().any(|l| l.loopback && self.has(l.index, addr))
    }

    /// Returns the address of a link with exactly this prefix and peer.
    pub fn address(&self, link: u32, prefix: Prefix, peer: Option<IpAddr>) -> Option<&Address> {
        self.addresses.get(self.sequence_by_key.get(&(link, prefix, peer))?)
    }

    /// Returns true if this is the primary IPv4 address of a subnet in which its link has further addresses.
    pub fn has_secondaries(&self, address: &Address) -> bool {
        let Address { link, prefix, peer, .. } = *address;
        if prefix.addr.is_ipv6() {
            return false;
        }
        let first = Prefix { addr: prefix.network(), len: 0 };
        let from_first = self.sequence_by_key.range((link, first, None)..).map(|(key, _)| key);
        let mut subnet = from_first.take_while(|(at, other, _)| *at == link && prefix.contains(other.addr));
        self.address(link, prefix, peer).is_some_and(|a| a.flags & Address::SECONDARY == 0)
            && subnet.any(|(_, other, _)| other.len == prefix.len && other.addr != prefix.addr)
    }

    /// Returns true if the loopback or an interface without ARP has an IPv4 address that may be a real server's VIP.
    pub fn has_hidden_ipv4(&self) -> bool {
        let mut candidates =
            self.addresses.values().filter(|a| a.prefix.addr.is_ipv4() && !a.prefix.addr.is_loopback());
        let hidden: Vec<u32> = self.links.iter().filter(|link| !link.arp).map(|link| link.index).collect();
        candidates.any(|address| hidden.contains(&address.link))
    }

    fn first_from(&self, link: u32, prefix: Prefix) -> Option<Prefix> {
        let next = self.sequence_by_key.range((link, prefix, None)..).next();
        next.filter(|((at, ..), _)| *at == link).map(|((_, found, _), _)| *found)
    }

    /// Returns the source address for advertisements: the interface's primary IPv4 address, or its first link-local IPv6
    /// address (RFC 9568 5.1.2.1). Addresses for which `vip` returns true are skipped.
    pub fn primary(&self, link: u32, family: Family, vip: impl Fn(IpAddr) -> bool) -> Option<IpAddr> {
        let own = |a: &&Address| {
            a.link == link
                && Family::of(a.prefix.addr) == family
                && a.flags & (Address::TENTATIVE | Address::DADFAILED) == 0
                && !vip(a.prefix.addr)
        };
        let mut candidates = self.addresses.values().filter(own);
        match family {
            Family::Inet => {
                let first = candidates.clone().find(|a| a.flags & Address::SECONDARY == 0);
                first.or_else(|| candidates.next())
            }
            Family::Inet6 => candidates.find(|a| a.scope == Address::LINK),
        }
        .map(|a| a.prefix.addr)
    }

    /// Replaces the snapshot with a fresh dump after notifications were lost, and discards the queued `changes`. They are
    /// older than the dump, because the kernel drops the newest notifications.
    pub fn renew(&mut self, read: Self, changes: &mut Vec<Change>) {
        for link in &read.links {
            self.record_mac_change(link);
        }
        *self = Self { mac_changes: self.take_mac_changes(), ..read };
        changes.retain(|change| *change == Change::Lost);
    }

    /// Applies a change. Returns false if it has no effect, as for the notification of vrrpd's own change. After
    /// [`Change::Lost`] the caller must read the snapshot again.
    pub fn apply(&mut self, change: &Change) -> bool {
        match change {
            Change::Link(l) => {
                self.record_mac_change(l);
                self.links.retain(|old| old.index != l.index);
                self.links.push(l.clone());
            }
            Change::LinkGone(l) => {
                self.links.retain(|old| old.index != l.index);
                self.addresses.retain(|_, a| a.link != l.index);
                self.sequence_by_key.retain(|(link, ..), _| *link != l.index);
            }
            Change::Address(a) => return self.set(a.clone()),
            Change::AddressGone(a) => {
                let sequence = self.sequence_by_key.remove(&key(a));
                return sequence.is_some_and(|sequence| self.addresses.remove(&sequence).is_some());
            }
            Change::ReversePath(_) => return false,
            Change::Lost => (),
        }
        true
    }

    /// Returns the indexes of the interfaces whose MAC address has changed since the last call.
    pub fn take_mac_changes(&mut self) -> BTreeSet<u32> {
        std::mem::take(&mut self.mac_changes)
    }

    fn record_mac_change(&mut self, link: &Link) {
        if self.mac(link.index).zip(link.mac).is_some_and(|(old, new)| old != new) {
            self.mac_changes.insert(link.index);
        }
    }

    /// Inserts or updates an address. Returns true if it is new or its eligibility as a source address has changed.
    fn set(&mut self, new: Address) -> bool {
        let next = self.addresses.last_key_value().map_or(0, |(last, _)| last + 1);
        let sequence = *self.sequence_by_key.entry(key(&new)).or_insert(next);
        let flags = new.flags;
        self.addresses.insert(sequence, new).is_none_or(|old| {
            let promoted = old.flags & !flags & Address::SECONDARY != 0;
            promoted || (old.flags ^ flags) & (Address::TENTATIVE | Address::DADFAILED) != 0
        })
    }
}

fn key(a: &Address) -> AddressKey {
    (a.link, a.prefix, a.peer)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(link: u32, text: &str) -> Address {
        let mut a = Address::new(link, text.parse().unwrap());
        if text.starts_with("fe80") {
            a.scope = Address::LINK;
        }
        a
    }

    #[test]
    fn primary_address_is_never_a_vip() {
        let mut host = HostSnapshot::default();
        for (link, text) in [
            (2, "192.168.15.111/32"),
            (3, "10.0.0.1/8"),
            (2, "192.168.15.100/21"),
            (2, "2001:db8::1/64"),
            (2, "fe80::1/64"),
        ] {
            host.apply(&Change::Address(address(link, text)));
        }
        let vip: IpAddr = "192.168.15.111".parse().unwrap();
        let primary = |family| host.primary(2, family, |a| a == vip).map(|a| a.to_string());
        assert_eq!(primary(Family::Inet).as_deref(), Some("192.168.15.100"));
        assert_eq!(primary(Family::Inet6).as_deref(), Some("fe80::1"));
        host.apply(&Change::AddressGone(address(2, "192.168.15.100/21")));
        assert_eq!(host.primary(2, Family::Inet, |a| a == vip), None);
    }

    #[test]
    fn deleting_a_link_deletes_its_addresses() {
        let mut host = HostSnapshot::default();
        let link = Link { index: 2, name: "ens192".to_owned(), ..Link::default() };
        host.apply(&Change::Link(link.clone()));
        host.apply(&Change::Address(address(2, "192.168.15.100/21")));
        assert!(host.has(2, "192.168.15.100".parse().unwrap()));
        host.apply(&Change::LinkGone(link));
        assert!(host.link("ens192").is_none());
        assert!(!host.has(2, "192.168.15.100".parse().unwrap()));
    }

    #[test]
    fn fresh_dump_supersedes_queued_changes() {
        let link =
            |running| Link { index: 2, name: "ens192".to_owned(), up: true, running, ..Link::default() };
        let (read, mut host) =
            (HostSnapshot { links: vec![link(true)], ..HostSnapshot::default() }, HostSnapshot::default());
        let mut changes = vec![Change::Lost, Change::Link(link(false)), Change::LinkGone(link(false))];
        host.renew(read, &mut changes);
        assert!(changes.iter().all(|change| host.apply(change)), "the loss is reported as a change");
        assert!(host.link("ens192").is_some_and(Link::usable));
    }
}
