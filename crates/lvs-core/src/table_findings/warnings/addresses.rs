//! Addresses that the kernel refuses for a real server.

use std::net::IpAddr;

use crate::addr::{Endpoint, Family};
use crate::conf::Severity;
use crate::ipvs::table::{Forward, Server, ServiceKey};

use super::checks::{Reach, Warnings};

impl Warnings<'_> {
    /// Checks a real server's address. Returns true if it reported a finding, in which case route checks are pointless.
    pub(super) fn address(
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
