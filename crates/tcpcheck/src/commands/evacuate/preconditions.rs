//! Decides whether an evacuation would harm a service, or the clients of another server.

use std::collections::BTreeSet;
use std::net::IpAddr;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::ServerState;
use lvs_core::ipvs::table::{ServiceKey, Table};
use lvs_protocol::tcpcheck::{Drained, Status};

use crate::commands::drain_wait::TableEntries;
use crate::drain::evacuation::is_udp;
use crate::scale_out::by_vip::LocalVips;

/// Why the servers must not be evacuated now.
#[derive(Debug, thiserror::Error)]
pub(super) enum Refusal {
    #[error("{1} lacks its quorum without {0}; see 'tcpcheck status'")]
    Needed(Endpoint, String),
    #[error(
        "{0} has weight 0 in {1}, so its sticky clients would move too; put it back into service, or evacuate both in one command"
    )]
    MovesOthers(Endpoint, ServiceKey),
    #[error(
        "{1} has the scheduler dh, which would refuse the clients of {0} during the wait; change the scheduler, or use 'tcpcheck drain --now'"
    )]
    NoFallback(Endpoint, ServiceKey),
    #[error("the other director would send the flows of {1} back to {0}; drain without --evacuate")]
    ReturningFlows(Endpoint, ServiceKey),
    #[error(
        "this host has lost the VIP {0}, so it no longer sees the clients; evacuate on the new master first"
    )]
    VipLost(IpAddr),
    #[error(
        "this host does not have the VIP {0}, so it cannot see the clients; evacuate on the director that has all of the server's VIPs"
    )]
    VipElsewhere(IpAddr),
    #[error(
        "this host is not master of every VRRP instance, so it may not see the clients of {0}; evacuate on the director that is"
    )]
    MarkElsewhere(ServiceKey),
}

/// The VIPs that this host has directed during an evacuation. Without one, its busy connections would look idle.
pub(super) struct DirectedVips {
    vips: BTreeSet<IpAddr>,
    real_servers: BTreeSet<IpAddr>,
}

impl DirectedVips {
    /// Starts without a VIP, so that an evacuation on a backup succeeds.
    pub(super) fn new(status: &Status) -> Self {
        let servers = status.services.iter().flat_map(|service| &service.servers);
        let endpoints = servers.filter_map(|server| server.address.parse::<Endpoint>().ok());
        Self { vips: BTreeSet::new(), real_servers: endpoints.map(|endpoint| endpoint.addr).collect() }
    }

    /// Fails unless this host sees all clients of the entries. A shared evacuation needs that, because its result
    /// ends their connections on the other directors too. `is_backup` is true if another one is master of any instance.
    pub(super) fn require_all(
        &self,
        entries: &TableEntries,
        host: &LocalVips,
        is_backup: bool,
    ) -> Result<(), Refusal> {
        for (key, _) in entries {
            match key {
                ServiceKey::Addr { vip, .. } if !host.directs(vip.addr, &self.real_servers) => {
                    return Err(Refusal::VipElsewhere(vip.addr));
                }
                ServiceKey::Mark { .. } if is_backup => return Err(Refusal::MarkElsewhere(*key)),
                _ => {}
            }
        }
        Ok(())
    }

    /// Records those of `vips` that this host directs now, and fails if it has lost an earlier one.
    pub(super) fn check(&mut self, vips: &BTreeSet<IpAddr>, host: &LocalVips) -> Result<(), Refusal> {
        self.vips.extend(vips.iter().filter(|vip| host.directs(**vip, &self.real_servers)));
        match self.vips.iter().find(|vip| !host.directs(**vip, &self.real_servers)) {
            Some(vip) => Err(Refusal::VipLost(*vip)),
            None => Ok(()),
        }
    }
}

/// Returns true if an earlier evacuation covers each of the servers.
pub(super) fn are_evacuated(status: &Status, servers: &[Drained]) -> bool {
    let evacuated: BTreeSet<Drained> =
        status.evacuated.iter().filter_map(|server| server.parse().ok()).collect();
    servers
        .iter()
        .all(|server| evacuated.contains(server) || evacuated.contains(&Drained::Host(server.address())))
}

/// Returns the VIPs of the entries' services. A firewall mark has none.
pub(super) fn vips_of(entries: &TableEntries) -> BTreeSet<IpAddr> {
    let mut vips = BTreeSet::new();
    for (key, _) in entries {
        if let ServiceKey::Addr { vip, .. } = key {
            vips.insert(vip.addr);
        }
    }
    vips
}

/// Fails if one of the entries has UDP flows, which only `expire_nodest_conn` can move.
pub(super) fn check_no_flows(entries: &TableEntries) -> Result<(), Refusal> {
    match entries.iter().find(|(key, _)| is_udp(key)) {
        Some((key, endpoint)) => Err(Refusal::ReturningFlows(*endpoint, *key)),
        None => Ok(()),
    }
}

/// Fails if the kernel has one of the entries in a service that cannot send its clients to another server.
pub(super) fn check_schedulers(table: &Table, entries: &TableEntries) -> Result<(), Refusal> {
    for (key, endpoint) in entries {
        let Some(found) = table.services.get(key) else { continue };
        if found.service.scheduler == "dh" && found.servers.contains_key(endpoint) {
            return Err(Refusal::NoFallback(*endpoint, *key));
        }
    }
    Ok(())
}

/// Fails if a service without its quorum has one of the servers in the table and up, even if it is drained.
pub(super) fn check_quorum(status: &Status, servers: &[Drained]) -> Result<(), Refusal> {
    for service in status.services.iter().filter(|service| !service.quorum) {
        for server in service.servers.iter().filter(|server| server.up && !server.removed) {
            let Ok(endpoint) = server.address.parse() else { continue };
            if servers.iter().any(|one| one.selects(endpoint)) {
                return Err(Refusal::Needed(endpoint, service.name.clone()));
            }
        }
    }
    Ok(())
}

/// Returns the entries of all persistent services.
pub(super) fn persistent_entries(table: &Table) -> TableEntries {
    let mut entries = TableEntries::new();
    for (key, entry) in &table.services {
        if entry.service.persistence.is_some() {
            entries.extend(entry.servers.keys().map(|endpoint| (*key, *endpoint)));
        }
    }
    entries
}

/// Fails if `expire_quiescent_template`, which applies to the whole host, would move clients of these servers.
pub(super) fn check_other_servers(others: &[(ServiceKey, ServerState)]) -> Result<(), Refusal> {
    match others.iter().find(|(_, other)| other.server.weight == 0 && other.persistent > 0) {
        Some((key, other)) => Err(Refusal::MovesOthers(other.endpoint, *key)),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_loss_of_a_vip_fails() {
        let (own, vip) = (IpAddr::from([10, 0, 0, 1]), IpAddr::from([10, 0, 0, 100]));
        // This host is a real server too, so it always has the VIP on `lo`.
        let backup = LocalVips::new([own, vip].into(), [own].into());
        let master = LocalVips::new([own, vip].into(), [own, vip].into());
        let mut directed = DirectedVips { vips: BTreeSet::new(), real_servers: [own].into() };

        let results =
            [&backup, &master, &master, &backup].map(|host| directed.check(&[vip].into(), host).is_ok());

        assert_eq!(results, [true, true, true, false]);
    }
}
