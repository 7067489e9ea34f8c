//! Recognizes the IPVS services of a Kubernetes node, which must not get into a saved table.

use std::collections::BTreeSet;
use std::net::IpAddr;

use lvs_core::ipvs::table::ServiceKey;
use lvs_core::text::pluralize;
use nix::ifaddrs::getifaddrs;
use nix::net::if_::if_nametoindex;

/// Each program with the interface to which it adds the addresses of its services.
const PROXIES: [(&str, &str); 2] = [("kube-proxy", "kube-ipvs0"), ("kube-router", "kube-dummy-if")];

/// Returns a warning if a table with these services includes some that Kubernetes manages on this host.
pub fn warning(services: &[ServiceKey]) -> Option<String> {
    for (program, interface) in PROXIES {
        if if_nametoindex(interface).is_err() {
            continue;
        }
        let addresses = addresses_of(interface);
        let count =
            services.iter().filter_map(ServiceKey::vip).filter(|vip| addresses.contains(&vip.addr)).count();
        if count > 0 {
            return Some(format!(
                "the saved table includes {} of {program} (on {interface}), whose changes tcpcheck would undo; \
                 save only your own: ipvsctl -Sn | grep -F ' VIP:' >FILE",
                pluralize(count, "service")
            ));
        }
    }
    None
}

fn addresses_of(interface: &str) -> BTreeSet<IpAddr> {
    let mut addresses = BTreeSet::new();
    for entry in getifaddrs().into_iter().flatten() {
        let Some(address) = entry.address.filter(|_| entry.interface_name == interface) else { continue };
        addresses.extend(address.as_sockaddr_in().map(|address| IpAddr::from(address.ip())));
        addresses.extend(address.as_sockaddr_in6().map(|address| IpAddr::from(address.ip())));
    }
    addresses
}
