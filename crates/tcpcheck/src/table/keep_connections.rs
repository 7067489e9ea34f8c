//! Lets a server finish its requests during a roll, although its listener is closed and its checks fail.

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::{Protocol, Server, ServiceKey, Table};

use super::host_state::HostState;
use crate::monitor::Monitor;

/// Keeps the servers that a roll has drained in `want`, with weight 0, because a removal would cut their connections.
///
/// A failed server is still removed where only that moves its clients: with UDP, and with persistence unless the sysctl is on.
pub(super) fn keep_connections(monitor: &Monitor, want: &mut Table, host: &HostState<'_>) {
    for (key, endpoint) in missing_roll_servers(monitor, want) {
        let (Some(entry), Some(listed)) = (want.services.get_mut(&key), host.server_lists.get(&key)) else {
            continue;
        };
        let strands_clients = matches!(key, ServiceKey::Addr { protocol: Protocol::Udp, .. })
            || entry.service.persistence.is_some() && !host.moves_persistent_clients;
        if strands_clients {
            continue;
        }
        if let Some((_, server)) = listed.iter().find(|(e, _)| *e == endpoint) {
            entry.servers.insert(endpoint, Server { weight: 0, ..*server });
        }
    }
}

/// Returns the servers that a roll has drained and that the services in `want` lack.
pub(super) fn missing_roll_servers(monitor: &Monitor, want: &Table) -> Vec<(ServiceKey, Endpoint)> {
    let mut missing = Vec::new();
    for server in monitor.drains().of_rolls() {
        for (key, endpoint) in monitor.table_entries(*server) {
            if want.services.get(&key).is_some_and(|entry| !entry.servers.contains_key(&endpoint)) {
                missing.push((key, endpoint));
            }
        }
    }
    missing
}
