//! Infers the state of real servers from an existing IPVS table.

use super::weights_and_sorry_server::entry_endpoint;
use crate::addr::Family;
use crate::conf::model::{RealServer, VirtualServer};
use crate::ipvs::table::{ServiceKey, Table};

/// Infers from a table which real servers of a virtual server are up. Returns `None` if the table has none of its
/// services.
///
/// A server with weight 0 counts as up, unless `inhibit_on_failure` explains that weight.
pub fn serving(vs: &VirtualServer, keys: &[ServiceKey], table: &Table) -> Option<Vec<bool>> {
    let serves = |(s, found): (&RealServer, Option<u32>)| {
        found.is_some_and(|weight| weight > 0 || *s.weight == 0 || !*s.inhibit_on_failure)
    };
    Some(vs.real_servers.iter().zip(table_weights(vs, keys, table)?).map(serves).collect())
}

/// Returns the weight that each real server of a virtual server has in a table, or `None` if the table has none of its
/// services.
pub fn table_weights(vs: &VirtualServer, keys: &[ServiceKey], table: &Table) -> Option<Vec<Option<u32>>> {
    let first = |family| {
        let own = keys.iter().filter(move |k| k.family() == family);
        own.clone().find_map(|k| Some((k, table.services.get(k)?)))
    };
    // All services of a virtual server have the same real servers, except those that only one family reaches.
    let found: Vec<_> = [Family::Inet, Family::Inet6].into_iter().filter_map(first).collect();
    if found.is_empty() {
        return None;
    }
    let found = |s: &RealServer| {
        let reaching = found.iter().find(|(key, _)| s.forward.reaches(key.family(), s.endpoint.addr));
        reaching
            .and_then(|(key, entry)| entry.servers.get(&entry_endpoint(s.endpoint, *s.forward, key)))
            .map(|f| f.weight)
    };
    Some(vs.real_servers.iter().map(found).collect())
}
