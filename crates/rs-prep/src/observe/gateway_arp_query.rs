//! Detects whether the default gateway is the director, by comparing its MAC address with that of the VIP.

use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Context, Result};
use lvs_core::addr::{Endpoint, Mac};
use lvs_core::sys::clock;
use lvs_core::sys::ethernet::channel::PORTS;
use lvs_core::sys::ethernet::{self, ParsedFrame, Path};

use super::route_lookups::{PacketRoutes, Router, routers};
use crate::cluster::expected::Expected;
use crate::host::HostState;
use crate::probe::packet_socket::PacketSocket;

/// ARP reply timeout. It is short because replies on a LAN take about a millisecond and `check` is interactive.
const TIMEOUT: Duration = Duration::from_millis(300);
/// Delay before unanswered ARP requests are sent again.
const RESEND_AFTER: Duration = Duration::from_millis(100);
/// Maximum number of VIPs to query. A sample is enough to identify a director.
const MAX_VIPS: usize = 16;

/// The result of querying the gateways.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Gateways {
    /// Gateways that hold a VIP.
    pub directors: Vec<DirectorGateway>,
    /// Messages about gateways that could not be identified.
    pub unknown: Vec<String>,
    /// Directors that forward packets from their own VIP, as they do with `accept_local`.
    pub forwarding: Vec<IpAddr>,
}

/// A gateway that is currently the director.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DirectorGateway {
    pub gateway: IpAddr,
    /// A VIP that resolves to the gateway's MAC address.
    pub vip: IpAddr,
}

/// Queries each gateway's link.
pub(crate) fn query(host: &HostState, expected: &Expected, routing: &PacketRoutes) -> Gateways {
    let vips = expected.vips.iter().map(|vip| vip.addr);
    let vips: Vec<_> =
        vips.filter(|addr| addr.is_ipv4() && !host.answers_for(*addr)).take(MAX_VIPS).collect();
    let mut found = Gateways::default();
    for router in routers(host, routing) {
        let known = expected.directors.contains(&router.gateway) || vips.contains(&router.gateway);
        if !vips.is_empty() && !known {
            found.identify(host, router, &vips);
        }
    }
    found
}

/// Like [`query`], and also tests whether the gateways that are directors forward replies.
pub(crate) fn query_with_forwarding(
    host: &HostState,
    expected: &Expected,
    routing: &PacketRoutes,
) -> Gateways {
    let mut found = query(host, expected, routing);
    let Some(vip) = expected.vips.iter().map(|vip| vip.addr).find(IpAddr::is_ipv4) else { return found };
    for router in routers(host, routing) {
        let held = found.directors.iter().find(|director| director.gateway == router.gateway);
        let vip =
            held.map(|director| director.vip).or(expected.directors.contains(&router.gateway).then_some(vip));
        // A gateway that cannot be tested is reported as one that drops replies.
        if vip.is_some_and(|vip| forwards_replies(host, router, vip).unwrap_or(false)) {
            found.forwarding.push(router.gateway);
        }
    }
    found
}

/// Sends the gateway an RST from `vip` to this host's own address, and returns true if the gateway forwards it back.
fn forwards_replies(host: &HostState, router: Router<'_>, vip: IpAddr) -> Result<bool> {
    let own =
        host.addresses.iter().find(|own| own.device == router.device && own.prefix.contains(router.gateway));
    let (Some(own), Some(&(_, mac))) = (own, query_router(host, router, &[])?.first()) else {
        return Ok(false);
    };
    let mut wire = PacketSocket::on(router.device)?;
    let [from, to] = [vip, own.prefix.addr].map(|addr| Endpoint::new(addr, *PORTS.start()));
    wire.send(&ethernet::rst(&Path { own: wire.mac, mac, from, to }, 0))?;
    let mut is_back = false;
    wire.listen(clock::now() + TIMEOUT, |_, packet| {
        is_back = matches!(packet, ParsedFrame::Tcp { from: sender, .. } if sender == from);
        Ok(is_back)
    })?;
    Ok(is_back)
}

/// Resolves the gateway's address and the VIPs, and returns every reply.
fn query_router(host: &HostState, router: Router<'_>, vips: &[IpAddr]) -> Result<Vec<(IpAddr, Mac)>> {
    let mut wire = PacketSocket::on(router.device).context("cannot determine which host holds the VIP")?;
    let targets: Vec<_> = [router.gateway].into_iter().chain(vips.iter().copied()).collect();
    let mut claims: Vec<(IpAddr, Mac)> = Vec::new();
    let all_resolved =
        |claims: &[(IpAddr, Mac)]| targets.iter().all(|t| claims.iter().any(|(addr, _)| addr == t));
    let start = clock::now();
    for until in [start + RESEND_AFTER, start + TIMEOUT] {
        for target in targets.iter().filter(|target| claims.iter().all(|(addr, _)| addr != *target)) {
            wire.query(*target)?;
        }
        wire.listen(until, |_, packet| {
            if let ParsedFrame::Claim { addr, mac, answer: true } = packet {
                if targets.contains(&addr) && !host.is_own(mac) {
                    claims.push((addr, mac));
                }
            }
            Ok(all_resolved(&claims))
        })?;
        if all_resolved(&claims) {
            break;
        }
    }
    Ok(claims)
}

impl Gateways {
    /// Adds the result for one gateway, of either address family.
    pub(super) fn identify(&mut self, host: &HostState, router: Router<'_>, vips: &[IpAddr]) {
        if host.nic(router.device).is_some_and(|nic| nic.answers_arp() && nic.up) {
            match query_router(host, router, vips) {
                Ok(claims) => self.classify(router, vips, &claims),
                Err(error) => self.unknown.push(format!("{error:#}")),
            }
        }
    }

    /// Classifies a gateway by comparing its MAC address with those of the VIPs.
    fn classify(&mut self, router: Router<'_>, vips: &[IpAddr], claims: &[(IpAddr, Mac)]) {
        let Router { device, gateway } = router;
        let of = |wanted: IpAddr| claims.iter().filter(move |(addr, _)| *addr == wanted).map(|(_, mac)| *mac);
        let holds = |vip: &&IpAddr| of(**vip).any(|mac| of(gateway).any(|gateway_mac| gateway_mac == mac));
        let no_response = |what: IpAddr| {
            format!(
                "cannot tell whether the gateway {gateway} is a director: no host answers for {what} on {device}"
            )
        };
        match (vips.iter().find(holds), vips.iter().find(|vip| of(**vip).next().is_none())) {
            (Some(vip), _) => self.directors.push(DirectorGateway { gateway, vip: *vip }),
            (None, _) if of(gateway).next().is_none() => self.unknown.push(no_response(gateway)),
            (None, Some(vip)) => self.unknown.push(no_response(*vip)),
            (None, None) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gateway_with_vip_mac_is_the_director() {
        let [gateway, one, two] = ["10.0.0.1", "10.0.0.111", "10.0.0.112"].map(|addr| addr.parse().unwrap());
        let router = Router { device: "ens192", gateway };
        let [a, b] = [1, 2].map(|n| Mac([2, 0, 0, 0, 0, n]));
        let classify = |claims: &[(IpAddr, Mac)]| {
            let mut routers = Gateways::default();
            routers.classify(router, &[one, two], claims);
            (routers.directors.iter().map(|holder| holder.vip).collect::<Vec<_>>(), routers.unknown.len())
        };
        assert_eq!(classify(&[(gateway, a), (one, b), (two, a)]), (vec![two], 0));
        assert_eq!(classify(&[(gateway, a), (one, b), (two, b)]), (vec![], 0));
        // Two hosts answer for the VIP: one of them is the router.
        assert_eq!(classify(&[(gateway, a), (one, b), (one, a)]), (vec![one], 0));
        assert_eq!(classify(&[(gateway, a), (one, b)]), (vec![], 1), "a VIP without a master");
        assert_eq!(classify(&[(one, b), (two, b)]), (vec![], 1), "a router that is silent");
    }
}
