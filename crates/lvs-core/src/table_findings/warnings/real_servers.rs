//! Checks the weights, thresholds, addresses and routes of real servers.

use std::net::IpAddr;

use super::collector::Warnings;
use super::host_facts::Reach;
use crate::addr::{Endpoint, Family};
use crate::conf::Severity;
use crate::ipvs::table::{Forward, Server, ServiceEntry, ServiceKey};

impl Warnings<'_> {
    /// Warns if no real server can accept new clients.
    pub(super) fn usable_servers(&mut self, key: ServiceKey, entry: &ServiceEntry) {
        let warn = Severity::Warning;
        if entry.servers.is_empty() {
            let text = "it has no real server: every client is refused".to_owned();
            self.add(warn, "no-server", key, None, &text, "");
        } else if entry.servers.values().all(|s| s.weight == 0) {
            let text = "every real server has weight 0: new clients are refused".to_owned();
            self.add(warn, "all-weights-zero", key, None, &text, "");
        }
    }

    pub(super) fn server(&mut self, key: ServiceKey, endpoint: Endpoint, server: &Server) {
        let reach = self.host.reach.get(&endpoint.addr).copied();
        if self.address(key, endpoint, server, reach) {
            return;
        }
        let mut warn = |code, text: &str, help: &str| {
            self.add(Severity::Warning, code, key, Some(endpoint), text, help);
        };
        if server.lower > server.upper {
            let text = format!("lower threshold {} is above the upper one ({})", server.lower, server.upper);
            return self.add(Severity::Error, "thresholds", key, Some(endpoint), &text, "");
        }
        if let Some(vip) = key.vip().filter(|vip| vip.addr == endpoint.addr) {
            // NAT to another port of the VIP reaches a local listener and does not match this service again.
            if server.forward == Forward::Masq && vip.port != 0 && ![0, vip.port].contains(&endpoint.port) {
                return;
            }
            let text = "it is the virtual address itself: packets would go round in the director".to_owned();
            return warn("server-is-vip", &text, "write the real server's own address");
        }
        let direct = matches!(server.forward, Forward::Route);
        match reach {
            Some(Reach::Local) => warn(
                "own-address",
                "it is this director's own address: the kernel delivers locally, whatever the method says",
                "",
            ),
            Some(Reach::Router(router)) if direct => warn(
                "not-connected",
                &format!(
                    "direct routing needs a common network, but this host routes to it through {router}"
                ),
                "if this host is a director, put an interface into its network, or use a tunnel (TUN) or NAT",
            ),
            Some(Reach::Nowhere) => warn("no-route", "this host has no route to it", ""),
            _ => {}
        }
    }

    /// Checks a real server's address. Returns true if it reported a finding, in which case route checks are pointless.
    fn address(
        &mut self,
        key: ServiceKey,
        endpoint: Endpoint,
        server: &Server,
        reach: Option<Reach>,
    ) -> bool {
        let addr = endpoint.addr;
        if let Some(what) = rejection_reason(addr, reach) {
            let text = format!("{addr} is {what}: the kernel refuses it");
            self.add(
                Severity::Error,
                "bad-server",
                key,
                Some(endpoint),
                &text,
                "write the address of a host",
            );
            return true;
        }
        let (own, service) = (Family::of(addr), key.family());
        if own != service && !matches!(server.forward, Forward::Tunnel(_)) {
            let text = format!(
                "an {} real server of an {} service needs a tunnel: the kernel refuses it",
                own.name(),
                service.name()
            );
            let help = "use a tunnel (TUN, -i), or a real server of the service's family";
            self.add(Severity::Error, "other-family", key, Some(endpoint), &text, help);
            return true;
        }
        // If the host's routes are known, the route check reports this instead.
        if addr.is_loopback() && reach.is_none() {
            let text = "it is a loopback address: each director delivers to itself";
            self.add(Severity::Warning, "own-address", key, Some(endpoint), text, "");
            return true;
        }
        false
    }
}

/// Returns why the kernel rejects an address for a real server (`ip_vs_new_dest`, `ip_vs_genl_set_cmd`). A link-local
/// IPv6 address is allowed only if it is the director's own.
fn rejection_reason(addr: IpAddr, reach: Option<Reach>) -> Option<&'static str> {
    match addr {
        _ if addr.is_multicast() => Some("a multicast address"),
        _ if addr.is_unspecified() => Some("the unspecified address"),
        IpAddr::V4(a) if a.is_broadcast() => Some("the broadcast address"),
        IpAddr::V6(a) if a.is_unicast_link_local() && reach != Some(Reach::Local) => {
            Some("a link-local address, which is ambiguous without an interface")
        }
        _ => None,
    }
}
