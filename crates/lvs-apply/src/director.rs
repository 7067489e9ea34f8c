//! What this director runs, and what its files plan.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use lvs_protocol::plan::{Health, Plan, Server, Service, Vip};

/// The plans of both daemons.
#[derive(Debug, Default)]
pub(crate) struct Director {
    pub services: Plan<Service>,
    pub vips: Plan<Vip>,
    /// The addresses that this host has now.
    pub own_addresses: BTreeSet<IpAddr>,
}

impl Director {
    /// Returns each planned service, with the running one of the same name.
    pub(crate) fn service_pairs(&self) -> Vec<(Option<&Service>, &Service)> {
        let running = by_name(&self.services.running);
        self.services.planned.iter().map(|new| (running.get(new.name.as_str()).copied(), new)).collect()
    }

    /// Returns the planned VIPs that vrrpd does not have yet.
    pub(crate) fn new_vips(&self) -> Vec<&Vip> {
        let mut known = addresses(&self.vips.running);
        self.vips.planned.iter().filter(|vip| known.insert(vip.address)).collect()
    }

    /// Returns the planned VIPs of the instances that are master here.
    pub(crate) fn planned_own_vips(&self) -> Vec<IpAddr> {
        let mut masters = BTreeSet::new();
        for vip in &self.vips.running {
            if vip.master.is_none() && self.own_addresses.contains(&vip.address) {
                masters.insert(&vip.instance);
            }
        }
        self.vips
            .planned
            .iter()
            .filter(|vip| masters.contains(&vip.instance))
            .map(|vip| vip.address)
            .collect()
    }

    pub(crate) fn running_servers(&self) -> impl Iterator<Item = &Server> {
        self.services.running.iter().flat_map(|service| &service.servers)
    }
}

pub(crate) fn addresses(vips: &[Vip]) -> BTreeSet<IpAddr> {
    vips.iter().map(|vip| vip.address).collect()
}

pub(crate) fn by_name(services: &[Service]) -> BTreeMap<&str, &Service> {
    services.iter().map(|service| (service.name.as_str(), service)).collect()
}

pub(crate) fn by_address(servers: &[Server]) -> BTreeMap<SocketAddr, &Server> {
    servers.iter().map(|server| (server.address, server)).collect()
}

/// Returns true if a server is up, and its weight and drain allow it to get clients.
pub(crate) fn serves(server: &Server) -> bool {
    server.is_wanted() && server.health == Health::Passes
}
