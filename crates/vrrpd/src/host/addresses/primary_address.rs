//! Keeps a VIP from displacing the host's own IPv4 address as the primary address of its subnet.
//!
//! The kernel makes the oldest address of a subnet the primary one, and the default source of outgoing connections. If a
//! network manager removes the host's address and adds it again, a VIP can be the oldest. Health checks would then come from the
//! VIP, which a real server with direct routing cannot answer.

use std::collections::BTreeSet;
use std::net::IpAddr;

use lvs_core::addr::Prefix;
use lvs_core::sys::rtnl::Address;

use crate::host::addresses::AddressId;
use crate::host::snapshot::HostSnapshot;

/// An interface index and an IPv4 network.
type Subnet = (u32, Prefix);

/// The subnets in which the host has had a primary address of its own. Elsewhere a VIP is meant to be the primary one.
#[derive(Default)]
pub(in crate::host) struct HostSubnets(BTreeSet<Subnet>);

impl HostSubnets {
    /// Records the host's primary addresses. Returns the `vips` to remove and add again, in that order, so that the host's
    /// address becomes the primary one where it no longer is.
    pub(in crate::host) fn displacing_vips(
        &mut self,
        host: &HostSnapshot,
        vips: &BTreeSet<&AddressId>,
    ) -> Vec<AddressId> {
        let (mut primary, mut secondary, mut all_vips) = (BTreeSet::new(), BTreeSet::new(), Vec::new());
        let mut with_primary_vip = BTreeSet::new();
        for address in host.addresses() {
            let Some((subnet, link)) = subnet_of(address).zip(host.link_at(address.link)) else { continue };
            let id = AddressId { dev: link.name.clone(), prefix: address.prefix, peer: None };
            let is_primary = address.flags & Address::SECONDARY == 0;
            if vips.contains(&id) {
                with_primary_vip.extend(is_primary.then_some(subnet));
                all_vips.push((subnet, id));
            } else if is_primary {
                primary.insert(subnet);
            } else {
                secondary.insert(subnet);
            }
        }
        self.0.retain(|(link, _)| host.link_at(*link).is_some());
        self.0.extend(&primary);
        let is_displaced =
            |s: &Subnet| self.0.contains(s) && secondary.contains(s) && with_primary_vip.contains(s);
        // The newest go first, so that only one address is promoted.
        all_vips.into_iter().rev().filter(|(subnet, _)| is_displaced(subnet)).map(|(_, id)| id).collect()
    }
}

/// Returns the subnet of an address that can have secondary addresses.
fn subnet_of(address: &Address) -> Option<Subnet> {
    let Prefix { addr: IpAddr::V4(_), len: len @ 1..32 } = address.prefix else { return None };
    address.peer.is_none().then_some((address.link, Prefix { addr: address.prefix.network(), len }))
}

#[cfg(test)]
mod tests {
    use lvs_core::sys::rtnl::{Change, Link};

    use super::*;

    const VIP: &str = "192.0.2.10/24";

    /// Returns true if the VIP must be added again when the interface has these addresses, of which the first is primary.
    fn moves_vip(subnets: &mut HostSubnets, addresses: &[&str]) -> bool {
        let mut host = HostSnapshot::default();
        host.apply(&Change::Link(Link { index: 2, name: "eth0".to_owned(), ..Link::default() }));
        for (at, prefix) in addresses.iter().enumerate() {
            let flags = if at == 0 { 0 } else { Address::SECONDARY };
            host.apply(&Change::Address(Address { flags, ..Address::new(2, prefix.parse().unwrap()) }));
        }
        let vip = AddressId { dev: "eth0".to_owned(), prefix: VIP.parse().unwrap(), peer: None };
        subnets.displacing_vips(&host, &[&vip].into()) == [vip]
    }

    #[test]
    fn vip_moves_behind_an_address_that_returns() {
        let mut subnets = HostSubnets::default();
        assert!(!moves_vip(&mut subnets, &["192.0.2.2/24", VIP, "192.0.2.3/24"]));
        assert!(!moves_vip(&mut subnets, &[VIP]));
        assert!(moves_vip(&mut subnets, &[VIP, "192.0.2.4/24"]));
    }

    #[test]
    fn vip_stays_primary_in_a_subnet_of_its_own() {
        assert!(!moves_vip(&mut HostSubnets::default(), &[VIP, "192.0.2.4/24"]));
    }
}
