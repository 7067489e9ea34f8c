//! Builds the table entries of a virtual server from the weights that its servers should have.

use std::cmp::Reverse;

use super::health_and_quorum::{ServerHealth, ServiceHealth};
use super::service_keys::keys;
use crate::addr::{Endpoint, Family};
use crate::conf::model::{RealServer, Target, VirtualServer};
use crate::conf::{At, Config};
use crate::ipvs::table::{Forward, Server, Service, ServiceEntry, ServiceKey, Table};

/// Returns the table of a configuration with every real server treated as up, including those with `alpha`.
pub fn with_all_alive(config: &Config) -> Table {
    let mut table = Table::default();
    for (vs, keys) in config.virtual_servers.iter().zip(keys(config)) {
        let servers = vec![ServerHealth::new(true); vs.real_servers.len()];
        let mut health = ServiceHealth { quorum: false, servers };
        health.update_quorum(vs);

        // Even then, the weights may be too low for the quorum.
        let is_replaced = !health.quorum && vs.sorry.is_some();
        let listed = vs.real_servers.iter().filter(|real| !is_replaced || *real.inhibit_on_failure);
        let servers = listed.map(|real| (real, server(real, if is_replaced { 0 } else { *real.weight })));
        for key in keys {
            table.services.insert(key, entry(vs, &key, servers.clone(), sorry_weight(vs, health.quorum)));
        }
    }
    table
}

/// Returns one service of a virtual server, with these real servers, and with the sorry server if that has a weight.
pub fn entry<'a>(
    vs: &'a VirtualServer,
    key: &ServiceKey,
    real_servers: impl Iterator<Item = (&'a RealServer, Server)>,
    sorry_weight: Option<u32>,
) -> ServiceEntry {
    let sorry = vs.sorry.as_ref().zip(sorry_weight);
    let sorry = sorry.map(|(sorry, weight)| (sorry.endpoint, Server::new(*sorry.forward, weight)));
    let all = real_servers.map(|(real, server)| (real.endpoint, server)).chain(sorry);

    let reached = all.filter(|(e, s)| s.forward.reaches(key.family(), e.addr));
    let mut servers: Vec<_> = reached.map(|(e, s)| (entry_endpoint(e, s.forward, key), s)).collect();
    // If two servers share an endpoint, such as a failed real server that is also the sorry server, the higher
    // weight wins.
    servers.sort_by_key(|(endpoint, server)| (*endpoint, Reverse(server.weight)));
    servers.dedup_by_key(|(endpoint, _)| *endpoint);
    ServiceEntry { service: service(vs, key.family()), servers: servers.into_iter().collect() }
}

/// Returns the settings of a real server in the table, with this weight.
pub fn server(real: &RealServer, weight: u32) -> Server {
    Server { upper: *real.upper, lower: *real.lower, ..Server::new(*real.forward, weight) }
}

/// Returns the weight of the sorry server, or `None` if the table has none.
pub fn sorry_weight(vs: &VirtualServer, has_quorum: bool) -> Option<u32> {
    let sorry = vs.sorry.as_ref()?;
    if has_quorum { sorry.inhibit.then_some(0) } else { Some(1) }
}

/// Returns the options of a virtual server's services in one address family.
pub fn service(vs: &VirtualServer, family: Family) -> Service {
    let persistence = vs.persistence.map(|p| *p);
    // keepalived ignores the mask for the services of a group (measured).
    let written = persistence.is_some() && !matches!(*vs.target, Target::Group(_)) && family == vs.family;
    Service {
        scheduler: (*vs.scheduler).clone(),
        flags: *vs.flags,
        persistence,
        netmask: if written { *vs.granularity } else { Service::default_netmask(family) },
        engine: vs.engine.as_ref().map(|e| (**e).clone()),
    }
}

/// Returns the endpoint under which a real server appears in a service.
///
/// Direct routing and tunnels do not rewrite the port, so the server gets the service's port (0 for a firewall mark),
/// as in keepalived.
pub fn table_endpoint(server: Endpoint, forward: Forward, key: &ServiceKey) -> Endpoint {
    match forward {
        Forward::Route | Forward::Tunnel(_) => Endpoint { port: key.port(), ..server },
        Forward::Masq | Forward::Local | Forward::Bypass => server,
    }
}

/// Like [`table_endpoint`], but a server that comes from a table, and so has no source location, keeps its port in a firewall
/// mark service. The kernel identifies the server by that port, although it does not forward to it.
pub(crate) fn entry_endpoint(server: At<Endpoint>, forward: Forward, key: &ServiceKey) -> Endpoint {
    if server.is_written() || key.vip().is_some() { table_endpoint(*server, forward, key) } else { *server }
}
