//! Checks that replies have a default gateway, and that it is not the director.

use std::net::IpAddr;

use lvs_core::addr::Family;

use crate::cluster::expected::Expected;
use crate::finding::Finding;
use crate::host::HostState;
use crate::observe::Observed;
use crate::observe::gateway_arp_query::DirectorGateway;
use crate::observe::route_lookups::routers;

/// Checks that replies have a route to the clients that bypasses the director.
pub(super) fn findings(host: &HostState, expected: &Expected, observed: &Observed) -> Vec<Finding> {
    let mut found: Vec<_> = observed.routing.no_route.iter().map(|family| no_gateway(*family)).collect();
    let is_vip = |gateway| expected.vips.iter().any(|vip| vip.addr == gateway);
    let drops = |gateway: &IpAddr| !observed.routers.forwarding.contains(gateway);
    let through = routers(host, &observed.routing).into_iter().map(|router| router.gateway).filter(drops);
    let directors = through.filter(|gateway| expected.directors.contains(gateway) || is_vip(*gateway));
    found.extend(directors.map(|gateway| gateway_director(gateway, "is a director")));
    let holders = observed.routers.directors.iter().filter(|director| drops(&director.gateway));
    found.extend(holders.map(|DirectorGateway { gateway, vip }| {
        gateway_director(*gateway, &format!("is the director: it answers ARP for {vip} with its own MAC"))
    }));
    found
}

fn no_gateway(family: Family) -> Finding {
    let (ip, name) = match family {
        Family::Inet => ("ip", "default"),
        Family::Inet6 => ("ip -6", "default IPv6"),
    };
    let sentence = format!("there is no {name} route: only clients on the local network get replies");
    Finding::warning("no-gateway", "default", sentence).command(format!("{ip} route add default via ROUTER"))
}

fn gateway_director(gateway: IpAddr, what: &str) -> Finding {
    let sentence = format!(
        "the default gateway {gateway} {what}; with DR it drops replies, as their sender is its own VIP (only NAT needs the director as gateway)"
    );
    Finding::error("gateway-director", &gateway, sentence)
        .command("ip route replace default via ROUTER".to_owned())
        .advice(format!(
            "or on {gateway}, if it has to be the router: sysctl -w net.ipv4.conf.all.accept_local=1"
        ))
}
