//! Checks whether newly added IPv6 addresses are usable.
//!
//! The kernel activates a new address from a work queue, even without duplicate address detection (`addrconf_dad_start`
//! in net/ipv6/addrconf.c). Until then it drops packets for the address, so announcing it earlier loses traffic.

use std::net::IpAddr;

use lvs_core::sys::rtnl::{RouteKind, Rtnl};

/// Returns true if the kernel has activated all these addresses. IPv4 and link-local addresses are not checked.
pub fn are_usable(rtnl: &mut Rtnl, addresses: impl Iterator<Item = IpAddr>) -> bool {
    addresses.filter(needs_activation).all(|addr| is_usable(rtnl, addr))
}

/// Returns false for IPv4, and for link-local addresses, whose route lookup would need an interface.
fn needs_activation(addr: &IpAddr) -> bool {
    matches!(addr, IpAddr::V6(six) if !six.is_unicast_link_local())
}

/// Returns true if the address has its local route. Before that, the lookup may fail altogether.
fn is_usable(rtnl: &mut Rtnl, addr: IpAddr) -> bool {
    matches!(rtnl.route_to(addr), Ok(Some(route)) if route.kind == RouteKind::Local)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_global_ipv6_addresses_are_awaited() {
        for (addr, waited) in
            [("192.0.2.1", false), ("fe80::1", false), ("2001:db8::1", true), ("fd00::1", true)]
        {
            assert_eq!(needs_activation(&addr.parse().unwrap()), waited, "{addr}");
        }
    }
}
