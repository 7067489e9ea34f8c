//! Builds the table entries: which real servers are present, their weights, and when the sorry server replaces them.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::health_and_quorum::{Health, ServerHealth, ServiceHealth};
use super::service_keys::keys;
use crate::addr::{Endpoint, Family};
use crate::conf::model::{RealServer, Sorry, Target, VirtualServer};
use crate::conf::{At, Config};
use crate::ipvs::table::{Forward, Server, Service, ServiceEntry, ServiceKey, Table};

/// Returns the desired table for a configuration and the health of its real servers.
pub(crate) fn table(config: &Config, health: &Health) -> Table {
    let mut services = BTreeMap::new();
    let each = config.virtual_servers.iter().zip(&health.services).zip(keys(config));
    for ((vs, health), keys) in each {
        services.extend(entries(vs, health, &keys));
    }
    Table { services }
}

/// Returns the table of a configuration with every real server treated as up, including those with `alpha`.
pub fn with_all_alive(config: &Config) -> Table {
    let services = config.virtual_servers.iter().map(|vs| {
        let servers = vs.real_servers.iter().map(|_| ServerHealth::new(true)).collect();
        let mut health = ServiceHealth { quorum: false, servers };
        health.update_quorum(vs);
        health
    });
    table(config, &Health { services: services.collect() })
}

/// Returns the desired table entry for each service of one virtual server.
pub fn entries<'a>(
    vs: &'a VirtualServer,
    health: &ServiceHealth,
    keys: &'a [ServiceKey],
) -> impl Iterator<Item = (ServiceKey, ServiceEntry)> + use<'a> {
    let uses_real_servers = health.quorum || vs.sorry.is_none();
    let real = vs.real_servers.iter().zip(&health.servers);
    let mut wanted: Vec<(At<Endpoint>, Server)> = real
        .filter_map(|(server, h)| {
            let (upper, lower) = (*server.upper, *server.lower);
            let value = Server {
                upper,
                lower,
                ..Server::new(*server.forward, weight(server, *h, uses_real_servers)?)
            };
            Some((server.endpoint, value))
        })
        .collect();

    let drained = |endpoint| {
        let mut all = vs.real_servers.iter().zip(&health.servers);
        all.any(|(server, h)| h.drained && server.endpoint == endpoint)
    };
    // The sorry server may also be a real server. If that is drained, it gets no clients in either role.
    let sorry = vs.sorry.as_ref().and_then(|s| sorry(s, health.quorum));
    wanted.extend(sorry.filter(|(endpoint, _)| !drained(*endpoint)));

    let needs_fallback = health.servers.iter().any(|h| h.suspected || (h.drained && !h.removed));
    keys.iter().map(move |key| {
        let mut service = service(vs, key.family());
        if needs_fallback {
            service.enable_fallback();
        }

        let reached = wanted.iter().filter(|(e, s)| s.forward.reaches(key.family(), e.addr));
        let mut servers: Vec<_> = reached.map(|(e, s)| (entry_endpoint(*e, s.forward, key), *s)).collect();
        // If two servers share an endpoint, such as a failed real server that is also the sorry server, the higher
        // weight wins.
        servers.sort_by_key(|(endpoint, server)| (*endpoint, Reverse(server.weight)));
        servers.dedup_by_key(|(endpoint, _)| *endpoint);
        (*key, ServiceEntry { service, servers: servers.into_iter().collect() })
    })
}

pub(super) fn service(vs: &VirtualServer, family: Family) -> Service {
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

fn sorry(sorry: &Sorry, quorum: bool) -> Option<(At<Endpoint>, Server)> {
    let weight = if quorum { sorry.inhibit.then_some(0) } else { Some(1) };
    Some((sorry.endpoint, Server::new(*sorry.forward, weight?)))
}

/// Returns a real server's weight in the table, or `None` if it must not be in the table.
fn weight(server: &RealServer, h: ServerHealth, uses_real_servers: bool) -> Option<u32> {
    match (h.up || h.kept, uses_real_servers) {
        _ if h.removed => None,
        (true, true) => Some(h.effective(server)),
        // The sorry server takes over. A drained server stays at weight 0 to keep its connections. So does a server
        // with `inhibit_on_failure`, as in keepalived.
        (true, false) => (h.drained || *server.inhibit_on_failure).then_some(0),
        (false, _) => server.inhibit_on_failure.then_some(0),
    }
}
