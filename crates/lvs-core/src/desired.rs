//! Computes the desired IPVS table from the configuration and the health of the real servers.
//!
//! Weights, quorum and membership are recomputed each time instead of updated incrementally, so they cannot drift.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};

use crate::addr::{Endpoint, Family};
use crate::conf::model::{GroupEntry, RealServer, Sorry, Target, VirtualServer};
use crate::conf::{At, Config};
use crate::ipvs::table::{Forward, Protocol, Server, Service, ServiceEntry, ServiceKey, Table};

#[doc(hidden)]
#[deprecated]
pub use self::{table_endpoint as place, table_weights as standing};

// Maps virtual servers and their groups to IPVS services, and reserves those of invalid blocks.

/// Returns the IPVS services of each virtual server. A service that appears in two virtual servers belongs to the
/// first. A [`Reserved`] service belongs to none.
pub fn keys(config: &Config) -> Vec<Vec<ServiceKey>> {
    let mut taken = reserved(config).keys;
    let groups = groups(config);
    let mut own = |vs: &VirtualServer| {
        let all = expand(&groups, &vs.target, *vs.protocol, vs.mark_family);
        all.into_iter().filter(|k| taken.insert(*k)).collect()
    };
    config.virtual_servers.iter().map(&mut own).collect()
}

/// The services of virtual servers that were skipped because of a configuration error. They must not be changed or
/// removed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reserved {
    keys: BTreeSet<ServiceKey>,
    /// True if the services of a skipped virtual server could not be determined, so any service may belong to it.
    pub unknown: bool,
}

impl Reserved {
    /// Returns true if the service must stay in the table although no valid virtual server defines it.
    pub fn holds(&self, key: &ServiceKey) -> bool {
        self.unknown || self.keys.contains(key)
    }
}

/// The limit on individually reserved services. Beyond it, all services count as reserved.
const MAX_RESERVED_SERVICES: usize = 1_000_000;

/// Returns the services that belong to skipped virtual servers.
pub fn reserved(config: &Config) -> Reserved {
    let mut reserved = Reserved::default();
    let groups = groups(config);
    for left in config.left_out.iter().filter(|l| l.block == "virtual_server") {
        let known = left.service.as_ref().filter(|(target, _)| match target {
            Target::Group(name) => groups.contains_key(name.as_str()),
            _ => true,
        });
        let Some((target, protocol)) = known else {
            reserved.unknown = true;
            continue;
        };
        if reserved.keys.len() > MAX_RESERVED_SERVICES {
            reserved.unknown = true;
            break;
        }
        // The family of a mark comes from the invalid block and cannot be trusted, so reserve both.
        for family in [Family::Inet, Family::Inet6] {
            reserved.keys.extend(expand(&groups, target, *protocol, family));
        }
    }
    reserved
}

type Groups<'c> = HashMap<&'c str, &'c [At<GroupEntry>]>;

fn groups(config: &Config) -> Groups<'_> {
    config.server_groups.iter().map(|g| (g.name.as_str(), &g.entries[..])).collect()
}

fn expand(groups: &Groups<'_>, target: &Target, protocol: Protocol, family: Family) -> Vec<ServiceKey> {
    let addr = |vip| ServiceKey::Addr { protocol, vip };
    match target {
        Target::Addr(vip) => vec![addr(*vip)],
        Target::Mark(mark) => vec![ServiceKey::Mark { mark: *mark, family }],
        Target::Group(name) => {
            let entries = groups.get(name.as_str()).copied().unwrap_or_default();
            entries
                .iter()
                .flat_map(|e| match &**e {
                    GroupEntry::Range { port, .. } => {
                        e.addresses().map(|a| addr(Endpoint::new(a, *port))).collect()
                    }
                    GroupEntry::Mark { mark, family: own } => {
                        vec![ServiceKey::Mark { mark: *mark, family: own.unwrap_or(family) }]
                    }
                })
                .collect()
        }
    }
}

// The health and effective weight of real servers, and the quorum of virtual servers.

/// The health of all virtual servers, in configuration order.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Health {
    /// One entry per element of [`Config::virtual_servers`](crate::conf::Config::virtual_servers).
    pub services: Vec<ServiceHealth>,
}

/// The health of one virtual server.
#[derive(Clone, Debug, PartialEq)]
pub struct ServiceHealth {
    /// True if enough real servers are up. Without quorum, the sorry server replaces them.
    pub quorum: bool,
    /// One entry per real server, in configuration order.
    pub servers: Vec<ServerHealth>,
}

/// The health of one real server within one virtual server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ServerHealth {
    /// True if the server passes its health checks.
    pub up: bool,
    /// True if the server is down but stays in the table because too many servers failed at once.
    pub kept: bool,
    /// True if the administrator drained the server: it gets no new connections, and existing ones continue.
    pub drained: bool,
    /// True if the drain also removed the server from the table, which ends its connections.
    pub removed: bool,
    /// True if the server appears to be down but no health check has confirmed it. The server gets no new connections
    /// but still counts for the quorum.
    pub suspected: bool,
    /// The weight reported by a dynamic check, which overrides the configured weight.
    pub weight: Option<u32>,
    /// The fraction of its weight that the server gets during slow start, in thousandths.
    pub share: u16,
}

impl ServerHealth {
    /// Creates the state of a server that is up or down, with its full weight and no overrides.
    pub fn new(up: bool) -> Self {
        Self { up, kept: false, drained: false, removed: false, suspected: false, weight: None, share: 1000 }
    }

    /// Returns the weight that counts for the quorum: 0 if the server is down or drained.
    pub fn quorum_weight(&self, server: &RealServer) -> u64 {
        if self.up && !self.drained { u64::from(self.weight.unwrap_or(*server.weight)) } else { 0 }
    }

    /// Returns the weight to set in the table while the server is in use.
    pub fn effective(&self, server: &RealServer) -> u32 {
        let full_weight = self.weight.unwrap_or(*server.weight);
        if self.drained || self.suspected || full_weight == 0 {
            return 0;
        }
        let part = u64::from(full_weight) * u64::from(self.share.min(1000)) / 1000;
        u32::try_from(part).unwrap_or(full_weight).max(1)
    }
}

impl ServiceHealth {
    /// Returns the initial health of a virtual server: all real servers are up, except those with `alpha`, which must
    /// pass a check first.
    pub fn assumed(vs: &VirtualServer) -> Self {
        let up = |s: &RealServer| s.checks.is_empty() || !starts_down(vs, s);
        let servers = vs.real_servers.iter().map(|s| ServerHealth::new(up(s))).collect();
        // As in keepalived, the initial quorum must also reach quorum + hysteresis.
        let mut health = Self { quorum: false, servers };
        health.update_quorum(vs);
        health
    }

    /// Returns the total weight of the real servers that are up and not drained.
    pub fn live_weight(&self, vs: &VirtualServer) -> u64 {
        self.servers.iter().zip(&vs.real_servers).map(|(h, s)| h.quorum_weight(s)).sum()
    }

    /// Recomputes the quorum and returns the new value if it changed.
    ///
    /// Quorum is lost when the live weight is 0 or below quorum - hysteresis. It is gained when the live weight reaches
    /// quorum + hysteresis.
    pub fn update_quorum(&mut self, vs: &VirtualServer) -> Option<bool> {
        let sum = self.live_weight(vs);
        let (quorum, hysteresis) = (u64::from(*vs.quorum), u64::from(*vs.hysteresis));
        let need = if self.quorum { quorum.saturating_sub(hysteresis) } else { quorum + hysteresis };
        let now = sum > 0 && sum >= need;
        let changed = now != self.quorum;
        self.quorum = now;
        changed.then_some(now)
    }
}

/// Returns true if a real server counts as down until it passes a health check.
pub fn starts_down(vs: &VirtualServer, server: &RealServer) -> bool {
    *vs.alpha || *server.alpha || server.checks.iter().any(|c| *c.alpha)
}

// Builds the table entries: which real servers are present, their weights, and when the sorry server replaces them.

/// Returns the desired table for a configuration and the health of its real servers.
pub fn table(config: &Config, health: &Health) -> Table {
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

fn service(vs: &VirtualServer, family: Family) -> Service {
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

// Infers the state of real servers from an existing IPVS table.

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

#[cfg(test)]
mod tests;
