//! Keeps the clients of other servers in place while a server of an `sh` service is drained.

use std::collections::{BTreeMap, HashMap};

use lvs_core::addr::Endpoint;
use lvs_core::draining::sh_weights;
use lvs_core::ipvs::scheduler::Hashing;
use lvs_core::ipvs::table::{Server, ServiceEntry, ServiceKey, Table};

use super::host_state::HostState;
use crate::config::entry_endpoint;
use crate::monitor::Monitor;

/// Adjusts the weights of the `sh` services in `want` that have drained servers, so that the clients of the other
/// servers do not move. The hash slots depend on the kernel's order of the servers.
pub(super) fn keep_sh_slots(monitor: &Monitor, want: &mut Table, host: &HostState<'_>) {
    for (key, drained) in drained_sh_services(monitor, want) {
        let (Some(entry), Some(listed)) = (want.services.get_mut(&key), host.server_lists.get(&key)) else {
            continue;
        };
        // With `--announce`, servers are always added in address order.
        let position =
            |endpoint| if host.is_announcing { None } else { monitor.order().position(key, endpoint) };
        let has_slots = |endpoint: &Endpoint| host.local_vips.is_none_or(|vips| vips.admits(&key, endpoint));
        adjust(entry, listed, &drained, position, has_slots);
    }
}

/// Returns the `sh` services in `want` that have drained servers, each with the normal weights of those servers.
pub(super) fn drained_sh_services(
    monitor: &Monitor,
    want: &Table,
) -> BTreeMap<ServiceKey, HashMap<Endpoint, u32>> {
    let mut found = BTreeMap::new();
    // Every write comes here, and usually no server is drained.
    if monitor.drains().entries().next().is_none() {
        return found;
    }
    for service in monitor.services() {
        let servers = service.servers().map(|(_, config, server)| (config, server.health()));
        let drained: Vec<_> = servers.filter(|(_, h)| h.drained && !h.removed).collect();
        // A sorry server that has taken over has no slots to preserve.
        if drained.is_empty() || service.is_sorry_active() {
            continue;
        }
        for key in service.keys() {
            if want.services.get(key).is_some_and(|entry| entry.service.hashing() == Some(Hashing::Plain)) {
                let weights =
                    drained.iter().map(|(s, h)| (entry_endpoint(s, key), h.weight.unwrap_or(*s.weight)));
                found.insert(*key, weights.collect());
            }
        }
    }
    found
}

/// Adjusts one `sh` service so that its undrained servers keep their hash slots. `listed` has the servers in the
/// kernel's order, and `drained` has the normal weights of the drained ones. `has_slots` is false for the servers that
/// `--by-vip` keeps out of the kernel.
fn adjust(
    entry: &mut ServiceEntry,
    listed: &[(Endpoint, Server)],
    drained: &HashMap<Endpoint, u32>,
    position: impl Fn(Endpoint) -> Option<usize>,
    has_slots: impl Fn(&Endpoint) -> bool,
) {
    // A drained server usually goes down for its maintenance, and removing it would shift all slots. With persistence it is
    // removed anyway, to release the clients that are bound to it.
    if entry.service.persistence.is_none() {
        for (endpoint, server) in listed.iter().filter(|(endpoint, _)| drained.contains_key(endpoint)) {
            entry.servers.entry(*endpoint).or_insert(Server { weight: 0, ..*server });
        }
    }
    // Missing servers are added in the order of their `position`, each at the head of the kernel's list.
    let mut added: Vec<_> =
        entry.servers.keys().filter(|new| listed.iter().all(|(e, _)| e != *new)).collect();
    added.sort_by_key(|endpoint| position(**endpoint));
    let staying = listed.iter().map(|(endpoint, _)| endpoint).filter(|e| entry.servers.contains_key(e));
    let order: Vec<Endpoint> = added.into_iter().rev().chain(staying).copied().filter(has_slots).collect();
    let usual =
        |e: &Endpoint| drained.get(e).map_or((entry.servers[e].weight, false), |weight| (*weight, true));
    let weights = sh_weights(&order.iter().map(usual).collect::<Vec<_>>());
    for (endpoint, weight) in order.into_iter().zip(weights) {
        entry.servers.entry(endpoint).and_modify(|server| server.weight = weight);
    }
}

#[cfg(test)]
mod tests {
    use lvs_core::addr::Family;
    use lvs_core::ipvs::table::{Forward, Service};

    use super::*;

    fn server(&(last, weight): &(u8, u32)) -> (Endpoint, Server) {
        (Endpoint::new([10, 0, 0, last], 80), Server::new(Forward::Route, weight))
    }

    /// Returns the weights by address, with server 1 drained from weight 10.
    fn weights(persistence: Option<u32>, wanted: &[(u8, u32)], listed: &[u8]) -> Vec<u32> {
        let service = Service { persistence, ..Service::new("sh", Family::Inet) };
        let mut entry = ServiceEntry { service, servers: wanted.iter().map(server).collect() };
        let listed: Vec<_> = listed.iter().map(|last| server(&(*last, 10))).collect();
        adjust(&mut entry, &listed, &[(server(&(1, 0)).0, 10)].into(), |_| None, |_| true);
        entry.servers.values().map(|server| server.weight).collect()
    }

    #[test]
    fn the_neighbors_in_the_kernels_list_borrow_the_weight() {
        let wanted = [(1, 0), (2, 10), (3, 10)];
        assert_eq!(weights(None, &wanted, &[3, 2, 1]), [0, 19, 10]);
        assert_eq!(weights(None, &wanted, &[]), [0, 19, 10]);
        assert_eq!(weights(None, &wanted, &[2, 3, 1]), [0, 10, 19]);
        assert_eq!(weights(None, &wanted, &[1, 2]), [0, 15, 14]);
    }

    #[test]
    fn a_drained_server_that_goes_down_keeps_its_slots_unless_clients_are_bound_to_it() {
        let wanted = [(2, 10), (3, 10)];
        assert_eq!(weights(None, &wanted, &[3, 2, 1]), [0, 19, 10]);
        assert_eq!(weights(Some(60), &wanted, &[3, 2, 1]), [10, 10]);
        assert_eq!(weights(None, &wanted, &[3, 2]), [10, 10], "it was removed before the drain");
    }
}
