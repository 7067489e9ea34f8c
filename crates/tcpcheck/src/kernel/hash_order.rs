//! Makes all directors hash alike, regardless of their history. No I/O.
//!
//! The kernel builds the tables of `sh` and `mh` from the order in which the servers were added, and that of `mh` also from
//! each one's last weight above 0. Servers are therefore kept in address order.

use std::collections::BTreeMap;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::op_list::OpList;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::{Server, ServiceEntry, ServiceKey, Table};

use crate::plan::table::IdleWeights;

/// Returns the servers that must be removed and added again to restore address order. `listed` is in the kernel's order,
/// newest first.
pub(super) fn misplaced(listed: &[Endpoint]) -> Vec<Endpoint> {
    let oldest_first: Vec<_> = listed.iter().rev().copied().collect();
    let mut sorted = oldest_first.clone();
    sorted.sort_unstable();
    let in_order = oldest_first.iter().zip(&sorted).take_while(|(a, b)| a == b).count();
    sorted.split_off(in_order)
}

/// Returns true if a service's scheduler depends on the order of its servers.
fn is_hashed(table: &Table, key: &ServiceKey) -> bool {
    table.services.get(key).is_some_and(|entry| entry.service.hashing().is_some())
}

/// Rewrites the operations that turn `now` into `want`, so that the servers of hashed services end up in address order,
/// with the same last non-zero weights as on other directors.
///
/// Inserting a server removes and re-adds those after it, one at a time. Their connections continue.
pub(super) fn arrange(
    ops: impl Iterator<Item = Op>,
    now: &Table,
    want: &Table,
    idle_weights: &IdleWeights,
) -> OpList {
    let (mut ordered, mut filled) = (OpList::default(), None);
    for op in ops {
        match op {
            // All servers of the service were added together with the first one.
            Op::AddServer(key, ..) if filled == Some(key) => {}
            Op::AddServer(key, first, _) if is_hashed(want, &key) => {
                add_in_order(key, first, now, want, idle_weights, &mut ordered);
                filled = Some(key);
            }
            other => ordered.push(other),
        }
    }
    ordered
}

/// Adds the servers that a service lacks, of which `first` has the lowest address.
fn add_in_order(
    key: ServiceKey,
    first: Endpoint,
    now: &Table,
    want: &Table,
    idle_weights: &IdleWeights,
    ops: &mut OpList,
) {
    let from_first = |table: &Table| -> BTreeMap<_, _> {
        let servers = table.services.get(&key).into_iter().flat_map(|entry| entry.servers.range(first..));
        servers.map(|(endpoint, server)| (*endpoint, *server)).collect()
    };
    let (following, mut all) = (from_first(now), from_first(want));
    // Re-add existing servers unchanged. Their edits are separate operations.
    all.extend(&following);
    for (endpoint, server) in all {
        if following.contains_key(&endpoint) {
            ops.push(Op::DelServer(key, endpoint));
        }
        let last = idle_weights.get(&(key, endpoint)).copied().filter(|_| server.weight == 0);
        if let Some(weight) = last {
            ops.push(Op::AddServer(key, endpoint, Server { weight, ..server }));
            ops.push(Op::EditServer(key, endpoint, server));
        } else {
            ops.push(Op::AddServer(key, endpoint, server));
        }
    }
}

/// Returns true if a service has gained a server or has become hashed, which moves clients anyway.
pub(super) fn has_grown(before: Option<&ServiceEntry>, now: &ServiceEntry) -> bool {
    let has_same_hashing = |before: &&ServiceEntry| before.service.scheduler == now.service.scheduler;
    let has_new_server =
        |before: &ServiceEntry| now.servers.keys().any(|new| !before.servers.contains_key(new));
    now.service.hashing().is_some() && before.filter(has_same_hashing).is_none_or(has_new_server)
}

/// Returns true if the `listed` servers are some of those that were listed `before`, in the same order.
pub(super) fn is_part_of(listed: &[Endpoint], before: &[Endpoint]) -> bool {
    let mut rest = before.iter();
    listed.iter().all(|server| rest.any(|other| other == server))
}

/// Returns the operations that sort a service of `table`, which the kernel lists in this order.
pub(super) fn sort(key: ServiceKey, listed: &[Endpoint], table: &Table) -> Vec<Op> {
    let mut ops = Vec::new();
    let Some(entry) = table.services.get(&key) else { return ops };
    for endpoint in misplaced(listed) {
        if let Some(server) = entry.servers.get(&endpoint) {
            ops.extend([Op::DelServer(key, endpoint), Op::AddServer(key, endpoint, *server)]);
        }
    }
    ops
}

#[cfg(test)]
mod tests {
    use lvs_core::addr::Family;
    use lvs_core::ipvs::plan::{Scope, changes, step};
    use lvs_core::ipvs::table::{Forward, Service, ServiceEntry};

    use super::*;

    fn key() -> ServiceKey {
        ServiceKey::tcp([198, 51, 100, 1], 80)
    }

    fn table(scheduler: &str, servers: &[(u8, u32)]) -> Table {
        let mut entry = ServiceEntry::new(Service::new(scheduler, Family::Inet));
        let server = |(last, weight): &(u8, u32)| {
            (Endpoint::new([10, 1, 0, *last], 80), Server::new(Forward::Route, *weight))
        };
        entry.servers = servers.iter().map(server).collect();
        Table { services: [(key(), entry)].into() }
    }

    /// Returns the rule lines that turn one table into the other.
    fn lines(now: &Table, want: &Table, idle_weights: &IdleWeights) -> Vec<String> {
        let ops = arrange(changes(now, want, &Scope::wanted()), now, want, idle_weights);
        let mut end = now.clone();
        assert!(ops.iter().all(|op| step(&mut end, &op)), "every operation is valid");
        assert_eq!(&end, want);
        let short =
            |op: Op| op.to_string().replace("-t 198.51.100.1:80 -r 10.1.0.", "").replace(":80 -g", "");
        ops.iter().map(short).collect()
    }

    #[test]
    fn servers_are_added_in_address_order() {
        let (few, all) =
            (table("mh", &[(21, 1), (23, 1), (24, 1)]), table("mh", &[(21, 1), (22, 1), (23, 1), (24, 1)]));
        let none = IdleWeights::new();
        let moved = lines(&few, &all, &none);
        assert_eq!(moved.len(), 5, "22 is added, then 23 and 24 are re-added: {moved:?}");
        assert!(moved[0].contains("22") && moved[2].contains("23") && moved[4].contains("24"), "{moved:?}");
        assert_eq!(lines(&all, &few, &none).len(), 1, "a removal moves no other server");
        let (few, all) = (table("wlc", &[(21, 1), (23, 1)]), table("wlc", &[(21, 1), (22, 1), (23, 1)]));
        assert_eq!(lines(&few, &all, &none).len(), 1, "other schedulers have no order");
    }

    #[test]
    fn reordering_starts_at_first_misplaced_server() {
        let listed =
            |order: &[u8]| order.iter().map(|n| Endpoint::new([10, 1, 0, *n], 80)).collect::<Vec<_>>();
        assert!(misplaced(&listed(&[24, 23, 22, 21])).is_empty());
        assert_eq!(misplaced(&listed(&[22, 24, 23, 21])), listed(&[22, 23, 24]));
    }

    #[test]
    fn idle_server_gets_its_weight_first() {
        let want = table("mh", &[(21, 3), (22, 0)]);
        let idle_weights = IdleWeights::from([((key(), Endpoint::new([10, 1, 0, 22], 80)), 3)]);
        let lines = lines(&Table::default(), &want, &idle_weights);
        assert_eq!(lines.len(), 4, "{lines:?}");
        assert!(lines[2].contains("22 -w 3") && lines[3].contains("22 -w 0"), "{lines:?}");
    }
}
