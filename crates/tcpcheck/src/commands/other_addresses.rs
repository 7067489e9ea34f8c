//! Finds the other addresses of a drained machine, whose clients the drain does not move.

use std::collections::BTreeSet;
use std::net::IpAddr;

use lvs_core::addr::{Endpoint, Family};
use lvs_core::sys::rtnl::{Neighbour, Rtnl};
use lvs_protocol::tcpcheck::{Drained, Status};

use super::client::warn;
use super::servers::ServersArgs;

/// Behind a router with proxy ARP, all servers have the same MAC address.
const MAX_WARNINGS: usize = 4;

/// Warns of the real servers that are still in service, and have the MAC address of a drained one.
pub(super) fn warn_of_other_addresses(args: &ServersArgs) {
    // The drain is in effect, so an error only means no warning.
    for (drained, other) in read(args).unwrap_or_default().into_iter().take(MAX_WARNINGS) {
        warn(&format!(
            "{other} has the same MAC address as {drained}, and keeps its clients; if they are one machine, drain {other} too"
        ));
    }
}

fn read(args: &ServersArgs) -> anyhow::Result<BTreeSet<(IpAddr, IpAddr)>> {
    let mut rtnl = Rtnl::open()?;
    let mut neighbours = rtnl.neighbours(Family::Inet)?;
    neighbours.extend(rtnl.neighbours(Family::Inet6).unwrap_or_default());
    Ok(with_same_mac(&args.daemon.client()?.status()?, &args.servers, &neighbours))
}

/// Returns pairs of a selected address, and another real server with its MAC address that is not drained.
fn with_same_mac(
    status: &Status,
    selected: &[Drained],
    neighbours: &[Neighbour],
) -> BTreeSet<(IpAddr, IpAddr)> {
    let (mut drained, mut in_service) = (BTreeSet::new(), BTreeSet::new());
    for server in status.services.iter().flat_map(|service| &service.servers) {
        let Ok(endpoint) = server.address.parse::<Endpoint>() else { continue };
        if selected.iter().any(|one| one.selects(endpoint)) {
            drained.insert(endpoint.addr);
        } else if !server.drained {
            in_service.insert(endpoint.addr);
        }
    }

    let mut pairs = BTreeSet::new();
    for one in neighbours.iter().filter(|one| drained.contains(&one.addr)) {
        for other in neighbours.iter().filter(|other| other.mac == one.mac) {
            if in_service.contains(&other.addr) && !drained.contains(&other.addr) {
                pairs.insert((one.addr, other.addr));
            }
        }
    }
    pairs
}
