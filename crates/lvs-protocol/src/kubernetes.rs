//! Recognizes the IPVS services of a Kubernetes node, which must not get into a saved table.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::path::Path;

use lvs_core::ipvs::table::{Forward, ServiceEntry, ServiceKey};
use lvs_core::text::pluralize;
use nix::ifaddrs::getifaddrs;

/// Each program with the interface to which it adds the addresses of its services.
const PROXIES: [(&str, &str); 2] = [("kube-proxy", "kube-ipvs0"), ("kube-router", "kube-dummy-if")];

/// The ports that Kubernetes assigns to NodePort services by default.
const NODE_PORTS: RangeInclusive<u16> = 30000..=32767;

/// A program that turns the services of Kubernetes into IPVS services.
pub struct Proxy {
    /// The program's name.
    pub program: &'static str,
    interface: &'static str,
    addresses: BTreeSet<IpAddr>,
}

impl Proxy {
    /// Returns the proxies whose interface exists in this network namespace.
    pub fn on_this_host() -> Vec<Self> {
        let mut proxies = Vec::new();
        for (program, interface) in PROXIES {
            // `if_nametoindex` would make the kernel run modprobe for a missing interface, which takes milliseconds.
            if Path::new("/proc/sys/net/ipv4/conf").join(interface).exists() {
                proxies.push(Self { program, interface, addresses: addresses_of(interface) });
            }
        }
        proxies
    }

    /// Returns true if the service is on one of the proxy's addresses, or looks like a NodePort service.
    pub fn manages(&self, key: &ServiceKey, entry: &ServiceEntry) -> bool {
        let has_node_port = key.vip().is_some_and(|vip| NODE_PORTS.contains(&vip.port));
        let uses_nat = entry.servers.values().all(|server| server.forward == Forward::Masq);
        self.has_address_of(key) || (has_node_port && uses_nat)
    }

    fn has_address_of(&self, key: &ServiceKey) -> bool {
        key.vip().is_some_and(|vip| self.addresses.contains(&vip.addr))
    }
}

/// Returns a warning if a table with these services includes some that Kubernetes manages on this host.
pub fn warning(services: &[ServiceKey]) -> Option<String> {
    for proxy in Proxy::on_this_host() {
        let count = services.iter().filter(|key| proxy.has_address_of(key)).count();
        if count > 0 {
            let Proxy { program, interface, .. } = proxy;
            return Some(format!(
                "the saved table includes {} of {program} (on {interface}), whose changes tcpcheck would undo; \
                 delete their lines from the file, run 'lvs-apply', and save with 'ipvsctl save' from now on",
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
