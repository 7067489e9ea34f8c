//! Names the servers outside a roll whose sticky clients it moves. `expire_quiescent_template` applies to the whole host.

use std::collections::BTreeSet;

use anyhow::Result;
use lvs_core::addr::Endpoint;
use lvs_core::ipvs::Ipvs;
use lvs_core::sys::netlink::ipvs;
use lvs_protocol::ipvs_sysctl::IpvsSysctl;
use lvs_protocol::tcpcheck::{Client, Drained, RollState};

use crate::commands::client::warn;
use crate::commands::drain_wait::{TableEntries, read_entries};

/// Warns of each working server that has weight 0 and sticky clients, unless the roll leaves the sysctl as it is.
pub(super) fn warn_of_moved_clients(daemon: &Client, plan: &[(Drained, RollState)]) {
    let has_persistence = plan.iter().any(|(_, state)| state.has_persistence);
    if !has_persistence || IpvsSysctl::ExpireQuiescentTemplate.admin_value() != Some(0) {
        return;
    }

    // The roll does not depend on this, so an error only means no warning.
    for server in idle_sticky_servers(daemon).unwrap_or_default() {
        if !plan.iter().any(|(rolled, _)| rolled.selects(server)) {
            warn(&format!(
                "{server} has weight 0, so its sticky clients move too if they connect during the roll"
            ));
        }
    }
}

fn idle_sticky_servers(daemon: &Client) -> Result<BTreeSet<Endpoint>> {
    // Before it responds, the daemon gives the overdue servers their weights back.
    let status = daemon.status()?;

    let mut idle = TableEntries::new();
    for (key, entry) in ipvs::Client::open()?.read()?.services {
        for (endpoint, server) in entry.servers {
            if entry.service.persistence.is_some() && server.weight == 0 {
                idle.insert((key, endpoint));
            }
        }
    }

    let mut servers = BTreeSet::new();
    for (_, server) in read_entries(&idle)? {
        if server.persistent > 0 {
            servers.insert(server.endpoint);
        }
    }

    // A server that is down loses its clients anyway.
    for server in status.services.iter().flat_map(|service| &service.servers) {
        if let (false, Ok(endpoint)) = (server.up, server.address.parse()) {
            servers.remove(&endpoint);
        }
    }
    Ok(servers)
}
