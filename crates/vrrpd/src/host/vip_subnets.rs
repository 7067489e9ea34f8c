//! Finds VIPs that are added to one interface, but belong to the subnet of another.

use std::collections::BTreeSet;
use std::net::IpAddr;

use lvs_core::addr::Prefix;
use lvs_core::sys::rtnl::Address;

use crate::config::{DaemonConfig, Spec};
use crate::host::snapshot::HostSnapshot;

/// Logs the [`warnings`] of a configuration file. A `--vip` goes to its [`home`] instead.
pub(crate) fn log_warnings(config: &DaemonConfig, host: &HostSnapshot) {
    if config.origin.is_some() {
        for warning in warnings(&config.instances, host) {
            log::warn!("{warning}");
        }
    }
}

/// Returns a warning for each such VIP of the instances of a keepalived.conf.
pub(crate) fn warnings(instances: &[Spec], host: &HostSnapshot) -> Vec<String> {
    // Without the VIPs' own subnets, the master and the backup get the same result.
    let vips: BTreeSet<_> = instances.iter().flat_map(|spec| &spec.vips).map(|vip| vip.prefix.addr).collect();
    let mut subnets = subnets(host);
    subnets.retain(|(_, subnet)| !vips.contains(&subnet.addr));

    let mut found = Vec::new();
    for spec in instances {
        for vip in &spec.vips {
            let own = spec.vmacs().find(|vmac| vmac.name == vip.dev).map_or(&vip.dev, |vmac| &vmac.base);
            let address = vip.prefix.addr;
            let Some(other) = other_interface(address, own, &subnets) else { continue };
            found.push(format!(
                "{}: {address} is in the subnet of {other}, but is added to {own}, so the hosts on {other} will \
                 not notice a failover; write '{address} dev {other}'",
                spec.name
            ));
        }
    }
    found
}

/// Returns the other Ethernet interface in whose subnet a VIP lies, if it does not lie in one of `own`.
pub(crate) fn home<'a>(vip: IpAddr, own: &str, host: &'a HostSnapshot) -> Option<&'a str> {
    let mut subnets = subnets(host);
    subnets.retain(|(name, _)| {
        *name == own || host.link(name).is_some_and(|link| link.arp && link.mac.is_some())
    });
    // Until `own` has its address, as from DHCP, a second card in the same LAN would attract the VIP.
    let is_ready =
        subnets.iter().any(|(name, subnet)| *name == own && subnet.addr.is_ipv4() == vip.is_ipv4());
    other_interface(vip, own, &subnets).filter(|_| is_ready)
}

/// Returns this host's global addresses that have a subnet, each with its interface.
fn subnets(host: &HostSnapshot) -> Vec<(&str, Prefix)> {
    let mut subnets = Vec::new();
    for address in host.addresses().filter(|own| own.scope == Address::GLOBAL && !own.prefix.is_host()) {
        subnets.extend(host.link_at(address.link).map(|link| (link.name.as_str(), address.prefix)));
    }
    subnets
}

/// Returns an interface whose subnet contains `vip`, unless a subnet of the interface `own` does.
fn other_interface<'a>(vip: IpAddr, own: &str, subnets: &[(&'a str, Prefix)]) -> Option<&'a str> {
    let mut other = None;
    for &(interface, subnet) in subnets {
        // The VIP itself is on the master's interface, and on the loopback interface of a real server.
        if subnet.addr == vip || !subnet.contains(vip) {
            continue;
        }
        if interface == own {
            return None;
        }
        other = Some(interface);
    }
    other
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_vip_in_the_subnet_of_another_interface_is_misplaced() {
        let subnets = [
            ("eth1", "10.0.0.2/16"),
            ("eth1", "fd00:1::2/64"),
            ("eth0", "10.0.5.2/24"),
            ("eth0", "10.0.0.1/32"),
            ("lo", "192.0.2.1/32"),
        ]
        .map(|(interface, subnet)| (interface, subnet.parse().unwrap()));
        for (vip, expected) in
            [("10.0.0.1", Some("eth1")), ("fd00:1::1", Some("eth1")), ("10.0.5.1", None), ("192.0.2.1", None)]
        {
            assert_eq!(other_interface(vip.parse().unwrap(), "eth0", &subnets), expected, "{vip}");
        }
    }
}
