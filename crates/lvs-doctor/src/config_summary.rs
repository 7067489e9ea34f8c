//! The parts of a configuration that the directors of a cluster must agree on. It holds no password and no command line.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use lvs_core::addr::Endpoint;
use lvs_core::conf::Config;
use lvs_core::conf::model::{self, SyncDaemon, VrrpVersion};
use lvs_core::desired;
use lvs_core::ipvs::plan::{SYNC_GROUP, SYNC_PORT};
use lvs_core::ipvs::table::{Forward, ServiceEntry, ServiceKey, Tunnel};
use lvs_protocol::tcpcheck::ServiceName;
use serde::{Deserialize, Serialize};

/// Values by their keepalived.conf keyword.
pub(crate) type Keywords = BTreeMap<String, String>;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct ConfigSummary {
    pub instances: Vec<Instance>,
    /// The virtual services, keyed by [`ServiceName`].
    pub services: BTreeMap<String, Service>,
    /// The options of `lvs_sync_daemon`.
    pub sync: Option<Keywords>,
    #[serde(skip)]
    pub has_checks: bool,
    #[serde(skip)]
    pub sorry_servers: BTreeSet<IpAddr>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Instance {
    pub name: String,
    pub vips: BTreeSet<IpAddr>,
    pub peers: BTreeSet<IpAddr>,
    pub keywords: Keywords,
    #[serde(default)]
    pub priorities: Option<Priorities>,
    #[serde(default)]
    pub nopreempt: Option<bool>,
    #[serde(skip)]
    pub interface: Option<String>,
}

/// The priority of an instance while all its scripts and tracked processes work, and while all of them fail.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Priorities {
    pub healthy: i32,
    pub failed: i32,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Service {
    pub vip: Option<IpAddr>,
    pub keywords: Keywords,
    /// The real servers, keyed by address and port.
    pub servers: BTreeMap<String, Server>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Server {
    pub method: String,
    pub weight: u32,
}

impl ConfigSummary {
    pub(crate) fn of(config: &Config) -> Self {
        let mut services: BTreeMap<_, _> =
            desired::with_all_alive(config).services.iter().map(|(key, entry)| service(key, entry)).collect();
        // A hashing scheduler maps clients to servers by their position.
        for (server, keys) in config.virtual_servers.iter().zip(desired::keys(config)) {
            let order: Vec<_> =
                server.real_servers.iter().map(|real| real.endpoint.addr.to_string()).collect();
            for key in &keys {
                if let Some(service) = services.get_mut(&key_name(key)).filter(|service| service.is_hashed())
                {
                    service.keywords.insert("real_server order".to_owned(), order.join(" "));
                }
            }
        }
        let mut servers = config.virtual_servers.iter().flat_map(|service| &service.real_servers);
        let sorry = config.virtual_servers.iter().flat_map(|service| &service.sorry);
        Self {
            instances: config.instances.iter().map(instance).collect(),
            services,
            sync: config.global.sync_daemon.as_ref().map(sync),
            has_checks: servers.any(|server| !server.checks.is_empty()),
            sorry_servers: sorry
                .map(|sorry| sorry.endpoint.addr)
                .filter(|addr| !addr.is_loopback())
                .collect(),
        }
    }

    /// Returns true if one of `addresses` belongs to a real server.
    pub(crate) fn has_real_server(&self, addresses: &BTreeSet<IpAddr>) -> bool {
        !self.memberships(addresses).is_empty()
    }

    /// Returns true if there are real servers, and all have one of `addresses`.
    pub(crate) fn has_only_real_server(&self, addresses: &BTreeSet<IpAddr>) -> bool {
        let count: usize = self.services.values().map(|service| service.servers.len()).sum();
        count > 0 && self.memberships(addresses).len() == count
    }

    /// Returns true if the real server with these `addresses` needs VIPs, but its services have only firewall marks.
    pub(crate) fn omits_vips_of(&self, addresses: &BTreeSet<IpAddr>) -> bool {
        let own = self.memberships(addresses);
        !own.is_empty() && own.iter().all(|(service, server)| service.vip.is_none() && server.method != "NAT")
    }

    /// Returns the real servers that have one of `addresses`, each with its service.
    fn memberships(&self, addresses: &BTreeSet<IpAddr>) -> Vec<(&Service, &Server)> {
        let mut own = Vec::new();
        for service in self.services.values() {
            for (name, server) in &service.servers {
                let Ok(Endpoint { addr, .. }) = name.parse() else { continue };
                if !addr.is_loopback() && addresses.contains(&addr) {
                    own.push((service, server));
                }
            }
        }
        own
    }
}

impl Service {
    pub(crate) fn is_hashed(&self) -> bool {
        self.keywords.get("lb_algo").is_some_and(|scheduler| is_hashing(scheduler))
    }
}

/// Returns true if a scheduler maps clients to servers by the servers' positions.
pub(crate) fn is_hashing(scheduler: &str) -> bool {
    matches!(scheduler, "sh" | "mh" | "dh")
}

pub(crate) fn key_name(key: &ServiceKey) -> String {
    ServiceName::Single(*key).to_string()
}

fn keywords<const N: usize>(pairs: [(&str, String); N]) -> Keywords {
    pairs.into_iter().map(|(keyword, value)| (keyword.to_owned(), value)).collect()
}

fn instance(instance: &model::Instance) -> Instance {
    let peers: BTreeSet<_> =
        instance.unicast.iter().flat_map(|unicast| &unicast.peers).map(|peer| *peer.addr).collect();
    let authentication =
        instance.authentication.as_ref().map_or("none", |auth| if auth.ah { "AH" } else { "PASS" });
    let group = *instance.mcast_group;
    let transport = if peers.is_empty() { format!("multicast to {group}") } else { "unicast".to_owned() };
    Instance {
        priorities: Some(priorities(instance)),
        nopreempt: Some(!*instance.preempt),
        name: instance.name.value.clone(),
        vips: instance.addresses.iter().chain(&instance.excluded).map(|vip| vip.prefix.addr).collect(),
        keywords: keywords([
            ("virtual_router_id", instance.vrid.value.to_string()),
            ("version", if *instance.version == VrrpVersion::V2 { "2" } else { "3" }.to_owned()),
            ("advert_int", instance.advert_interval.as_secs_f64().to_string()),
            ("auth_type", authentication.to_owned()),
            ("transport", transport),
        ]),
        peers,
        interface: instance.interface.as_ref().map(|name| name.value.clone()),
    }
}

fn priorities(instance: &model::Instance) -> Priorities {
    let [mut healthy, mut failed] = [i32::from(*instance.priority); 2];
    for tracked in instance.track.scripts.iter().chain(&instance.track.processes) {
        let weight = tracked.weight.value;
        let affected = if weight.value > 0 { &mut healthy } else { &mut failed };
        *affected += if weight.reverse { -weight.value } else { weight.value };
    }
    Priorities { healthy: healthy.clamp(1, 254), failed: failed.clamp(1, 254) }
}

fn service(key: &ServiceKey, ServiceEntry { service, servers }: &ServiceEntry) -> (String, Service) {
    let method = |forward| match forward {
        Forward::Masq => "NAT".to_owned(),
        Forward::Tunnel(Tunnel::Ipip) => "TUN".to_owned(),
        Forward::Tunnel(Tunnel::Gue { port, .. }) => format!("TUN type gue port {port}"),
        Forward::Tunnel(Tunnel::Gre { .. }) => "TUN type gre".to_owned(),
        _ => "DR".to_owned(),
    };
    let servers = servers.iter().map(|(at, server)| {
        (at.to_string(), Server { method: method(server.forward), weight: server.weight })
    });
    let keywords = keywords([
        ("lb_algo", service.scheduler.clone()),
        ("scheduler flags", format!("{:#x}", service.flags.0)),
        ("persistence_timeout", service.persistence.unwrap_or(0).to_string()),
        ("persistence_granularity", format!("{:#x}", service.netmask)),
    ]);
    (key_name(key), Service { vip: key.vip().map(|vip| vip.addr), keywords, servers: servers.collect() })
}

fn sync(daemon: &SyncDaemon) -> Keywords {
    let Endpoint { addr: group, port } = sync_destination(Some(daemon));
    keywords([("id", daemon.id.value.to_string()), ("port", port.to_string()), ("group", group.to_string())])
}

/// Returns the multicast group and the port of connection sync.
pub(crate) fn sync_destination(daemon: Option<&SyncDaemon>) -> Endpoint {
    let port = daemon.map(|daemon| *daemon.port).filter(|port| *port != 0).unwrap_or(SYNC_PORT);
    let group =
        daemon.and_then(|daemon| daemon.group.as_ref()).map_or(SYNC_GROUP.into(), |group| group.value);
    Endpoint::new(group, port)
}
