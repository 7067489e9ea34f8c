//! Decides whether an evacuation would harm a service.

use std::collections::BTreeSet;
use std::net::IpAddr;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::{ServiceKey, Table};
use lvs_protocol::shared_drains::Confirmations;
use lvs_protocol::tcpcheck::{Drained, Status};

use crate::commands::drain_wait::TableEntries;
use crate::drain::evacuation::{Visibility, is_udp};
use crate::scale_out::by_vip::LocalVips;

/// Why the servers must not be evacuated now.
#[derive(Debug, thiserror::Error)]
pub(super) enum Refusal {
    #[error(
        "{1} lacks its quorum without {0}; see 'tcpcheck status', or drain with --force instead of --evacuate"
    )]
    Needed(Endpoint, String),
    #[error(
        "this host has no VIP and reaches no other director, so it can neither see nor move the clients; evacuate on the master"
    )]
    CutOff,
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
        "this host is no longer a master, so it does not see the clients; evacuate on the new master first"
    )]
    RoleLost,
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

    /// Returns how many clients of the entries this host sees.
    pub(super) fn visibility(
        &self,
        entries: &TableEntries,
        host: &LocalVips,
        cluster: &Confirmations,
    ) -> Visibility {
        let keys: Vec<_> = entries.iter().map(|(key, _)| *key).collect();
        Visibility::of(&keys, |vip| host.directs(vip, &self.real_servers), cluster)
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

#[cfg(test)]
mod tests {
    use lvs_core::addr::Family;
    use lvs_core::ipvs::table::{Forward, Protocol, Server, Service, ServiceEntry};
    use lvs_protocol::tcpcheck;

    use super::*;

    const VIP: [u8; 4] = [10, 0, 0, 100];
    const MARK: ServiceKey = ServiceKey::Mark { mark: 7, family: Family::Inet };

    fn web() -> ServiceKey {
        ServiceKey::tcp(VIP, 80)
    }

    fn server(last: u8) -> Endpoint {
        Endpoint::new([10, 0, 0, last], 80)
    }

    fn selection(names: &[&str]) -> Vec<Drained> {
        names.iter().map(|name| name.parse().unwrap()).collect()
    }

    /// Returns a table whose service `web` has the servers 1 and 2.
    fn table(scheduler: &str, persistence: Option<u32>) -> Table {
        let mut entry = ServiceEntry::new(Service { persistence, ..Service::new(scheduler, Family::Inet) });
        entry.servers.extend([1, 2].map(|last| (server(last), Server::new(Forward::Route, 1))));
        Table { services: [(web(), entry)].into() }
    }

    /// Returns the status of a service whose only server is the drained server 1.
    fn status(quorum: bool, up: bool, removed: bool) -> Status {
        let address = server(1).to_string();
        let servers = vec![tcpcheck::Server { address, up, removed, drained: true, ..Default::default() }];
        let service = tcpcheck::Service { quorum, servers, ..Default::default() };
        Status { services: vec![service], ..Status::default() }
    }

    #[test]
    fn shared_evacuation_needs_the_vip_on_an_arp_interface_of_a_real_server() {
        let (own, vip) = (server(1).addr, IpAddr::from(VIP));
        let directed = DirectedVips::new(&status(true, true, false));
        let entries = [(web(), server(1))].into();
        let master = LocalVips::new([own, vip].into(), [own, vip].into());
        let backup = LocalVips::new([own, vip].into(), [own].into());

        let visibility = |host| directed.visibility(&entries, host, &Confirmations::default());
        assert_eq!([&master, &backup].map(visibility), [Visibility::All, Visibility::None]);
    }

    #[test]
    fn evacuated_host_covers_its_ports_but_a_port_does_not_cover_its_host() {
        let evacuated = vec!["10.0.0.1".to_owned(), "10.0.0.2:80".to_owned()];
        let status = Status { evacuated, ..Status::default() };

        assert!(are_evacuated(&status, &selection(&["10.0.0.1", "10.0.0.1:443", "10.0.0.2:80"])));
        for other in ["10.0.0.2", "10.0.0.2:443", "10.0.0.3"] {
            assert!(!are_evacuated(&status, &selection(&["10.0.0.1", other])), "{other}");
        }
    }

    #[test]
    fn firewall_mark_has_no_vip() {
        assert_eq!(vips_of(&[(web(), server(1)), (MARK, server(1))].into()), [IpAddr::from(VIP)].into());
    }

    #[test]
    fn udp_entry_has_flows() {
        let udp = ServiceKey::Addr { protocol: Protocol::Udp, vip: Endpoint::new(VIP, 53) };

        assert!(check_no_flows(&[(web(), server(1))].into()).is_ok());
        let result = check_no_flows(&[(web(), server(1)), (udp, server(2))].into());
        assert!(matches!(result, Err(Refusal::ReturningFlows(at, key)) if (at, key) == (server(2), udp)));
    }

    #[test]
    fn dh_is_refused_only_while_the_kernel_has_the_server() {
        let check = |table: Table, last| check_schedulers(&table, &[(web(), server(last))].into());

        assert!(matches!(check(table("dh", None), 1), Err(Refusal::NoFallback(..))));
        assert!(check(table("dh", None), 3).is_ok());
        assert!(check(table("sh", None), 1).is_ok());
        assert!(check(Table::default(), 1).is_ok());
    }

    #[test]
    fn service_without_its_quorum_needs_a_server_that_is_up_and_in_the_table() {
        let check = |status: Status, name| check_quorum(&status, &selection(&[name]));

        for name in ["10.0.0.1", "10.0.0.1:80"] {
            assert!(matches!(check(status(false, true, false), name), Err(Refusal::Needed(..))), "{name}");
        }
        assert!(check(status(false, true, false), "10.0.0.2").is_ok(), "another server");
        assert!(check(status(true, true, false), "10.0.0.1").is_ok(), "the service has its quorum");
        assert!(check(status(false, false, false), "10.0.0.1").is_ok(), "the server is down");
        assert!(check(status(false, true, true), "10.0.0.1").is_ok(), "the server is removed");
    }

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
