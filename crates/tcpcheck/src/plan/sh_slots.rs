//! Keeps the clients of other servers in place while a server of an `sh` service is drained.

use std::collections::HashMap;

use lvs_core::addr::Endpoint;
use lvs_core::draining::sh_weights;
use lvs_core::ipvs::table::{ServiceEntry, ServiceKey};

use super::facts::Drain;
use super::table::Layout;
use super::watch_list::Watched;
use crate::monitor::{Monitor, MonitoredService};

/// Lends the weights of a service's drained servers to their neighbors in the kernel's list, if the layout has that list.
pub(super) fn keep(
    monitor: &Monitor,
    service: &MonitoredService,
    key: &ServiceKey,
    watched: &[Watched],
    entry: &mut ServiceEntry,
    layout: &Layout<'_>,
) {
    // A sorry server that has taken over has no slots to preserve.
    let Some(listed) = layout.listings.get(key).filter(|_| !service.is_sorry_active()) else { return };

    let mut drained = HashMap::new();
    for server in watched.iter().filter(|server| !matches!(server.facts.state.drain, None | Some(Drain::Out)))
    {
        let configured = *service.config().real_servers[server.id.rs as usize].weight;
        drained.insert(server.endpoint, service.server(server.id.rs).health().weight.unwrap_or(configured));
    }

    let listed: Vec<_> = listed.iter().map(|found| found.endpoint).collect();
    let mut order = if layout.is_announcing || monitor.options().is_editable {
        order_by_address(entry, &listed)
    } else {
        order_by_position(entry, &listed, |endpoint| monitor.order().position(*key, endpoint))
    };
    order.retain(|endpoint| layout.local_vips.is_none_or(|vips| vips.admits(key, endpoint)));
    lend(entry, &order, &drained);
}

/// Returns the kernel's list after the write, which adds each missing server at its head.
fn order_by_position(
    entry: &ServiceEntry,
    listed: &[Endpoint],
    position: impl Fn(Endpoint) -> Option<usize>,
) -> Vec<Endpoint> {
    let mut added: Vec<_> = entry.servers.keys().filter(|new| !listed.contains(new)).collect();
    added.sort_by_key(|endpoint| position(**endpoint));
    let staying = listed.iter().filter(|endpoint| entry.servers.contains_key(endpoint));
    added.into_iter().rev().chain(staying).copied().collect()
}

/// Like [`order_by_position`], for a write that adds the servers behind the first missing one again.
fn order_by_address(entry: &ServiceEntry, listed: &[Endpoint]) -> Vec<Endpoint> {
    let first_added = entry.servers.keys().find(|new| !listed.contains(new));
    let is_unmoved = |endpoint: &Endpoint| first_added.is_none_or(|first| endpoint < first);
    let unmoved: Vec<_> = listed.iter().copied().filter(is_unmoved).collect();
    order_by_position(entry, &unmoved, |_| None)
}

/// Sets the weights with which the servers in `order` keep their slots. `drained` has the normal weights of the drained ones.
fn lend(entry: &mut ServiceEntry, order: &[Endpoint], drained: &HashMap<Endpoint, u32>) {
    let usual =
        |e: &Endpoint| drained.get(e).map_or((entry.servers[e].weight, false), |weight| (*weight, true));
    let weights = sh_weights(&order.iter().map(usual).collect::<Vec<_>>());
    for (endpoint, weight) in order.iter().zip(weights) {
        entry.servers.entry(*endpoint).and_modify(|server| server.weight = weight);
    }
}

#[cfg(test)]
mod tests {
    use lvs_core::addr::Family;
    use lvs_core::ipvs::table::{Forward, Server, Service};

    use super::*;

    fn endpoint(last: u8) -> Endpoint {
        Endpoint::new([10, 0, 0, last], 80)
    }

    /// Returns a service whose servers have weight 10, except that server 1 is drained.
    fn entry() -> ServiceEntry {
        let servers = [(1, 0), (2, 10), (3, 10)];
        let servers = servers.map(|(last, weight)| (endpoint(last), Server::new(Forward::Route, weight)));
        ServiceEntry { service: Service::new("sh", Family::Inet), servers: servers.into() }
    }

    #[test]
    fn the_neighbors_in_the_kernels_list_take_over_the_weight() {
        for (listed, expected) in [
            (&[3, 2, 1][..], [0, 19, 10]),
            (&[], [0, 19, 10]),
            (&[2, 3, 1], [0, 10, 19]),
            (&[1, 2], [0, 15, 14]),
        ] {
            let (mut entry, listed) = (entry(), Vec::from_iter(listed.iter().copied().map(endpoint)));
            let order = order_by_position(&entry, &listed, |_| None);
            lend(&mut entry, &order, &[(endpoint(1), 10)].into());
            assert_eq!(Vec::from_iter(entry.servers.values().map(|server| server.weight)), expected);
        }
    }

    #[test]
    fn returning_server_takes_its_place_by_address() {
        assert_eq!(order_by_address(&entry(), &[3, 1].map(endpoint)), [3, 2, 1].map(endpoint));
        assert_eq!(order_by_address(&entry(), &[1, 3, 2].map(endpoint)), [1, 3, 2].map(endpoint));
    }
}
