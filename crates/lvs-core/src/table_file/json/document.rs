//! The serde types of the JSON format, and their conversion from kernel state.

use std::net::{IpAddr, Ipv4Addr};

use serde::{Deserialize, Serialize, Serializer};

use super::read;
use crate::addr::{Endpoint, Family};
use crate::ipvs::plan::{Daemon, Timeouts};
use crate::ipvs::table::{
    Forward, Protocol, Server, Service, ServiceFlags, ServiceKey, Table, Tunnel, TunnelChecksum,
};
use crate::ipvs::{Info, ServerState, ServiceState, Stats};

/// The top-level JSON object: the table and, optionally, the rest of the IPVS state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Document {
    /// IPVS version, as `1.2.1`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// The number of hash buckets in the connection table.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub connection_table_size: Option<u32>,
    /// Connection timeouts in seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeouts: Option<Timeouts>,
    /// The running sync daemons.
    #[serde(default)]
    pub daemons: Vec<Daemon>,
    /// Virtual services.
    pub services: Vec<ServiceDoc>,
}

/// A virtual service: `protocol`, `address` and `port`, or `mark` and `family`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ServiceDoc {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) protocol: Option<Protocol>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) address: Option<IpAddr>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) port: Option<u16>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) mark: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) family: Option<Family>,
    #[serde(default = "read::scheduler")]
    pub(super) scheduler: String,
    #[serde(default)]
    pub(super) scheduler_flags: [bool; 3],
    #[serde(default)]
    pub(super) one_packet: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) persistence: Option<Persistence>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) engine: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) stats: Option<Stats>,
    #[serde(default)]
    pub(super) servers: Vec<ServerDoc>,
}

/// The persistence timeout, and the mask that groups clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Persistence {
    pub(super) timeout: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) netmask: Option<Ipv4Addr>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) prefix_length: Option<u32>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Method {
    Masq,
    Local,
    Tunnel,
    #[default]
    Route,
    Bypass,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "lowercase", deny_unknown_fields)]
pub(super) enum TunnelDoc {
    Ipip,
    Gue { port: u16, checksum: TunnelChecksum },
    Gre { checksum: TunnelChecksum },
}

/// A real server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ServerDoc {
    pub(super) address: IpAddr,
    /// Defaults to the service's port.
    pub(super) port: Option<u16>,
    #[serde(default)]
    pub(super) forward: Method,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) tunnel: Option<TunnelDoc>,
    #[serde(default = "read::weight")]
    pub(super) weight: u32,
    #[serde(default)]
    pub(super) upper_threshold: u32,
    #[serde(default)]
    pub(super) lower_threshold: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) active_connections: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) inactive_connections: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) persistent_connections: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) stats: Option<Stats>,
}

pub(super) const FLAGS: [ServiceFlags; 3] =
    [ServiceFlags::SCHED_1, ServiceFlags::SCHED_2, ServiceFlags::SCHED_3];

/// Serializes the output of `ipvsctl list --json`, one service at a time, to avoid a second copy of a large table.
#[derive(Serialize)]
pub struct SnapshotDocument<'a> {
    version: String,
    connection_table_size: u32,
    timeouts: Timeouts,
    daemons: &'a [Daemon],
    #[serde(serialize_with = "one_by_one")]
    services: &'a [Entry<'a>],
}

/// A service with its real servers.
type Entry<'a> = (&'a ServiceState, &'a [ServerState]);

impl<'a> SnapshotDocument<'a> {
    /// Creates the document for the IPVS state of one network namespace.
    pub fn new(info: Info, timeouts: Timeouts, daemons: &'a [Daemon], services: &'a [Entry<'a>]) -> Self {
        let [major, minor, patch] = info.version;
        let version = format!("{major}.{minor}.{patch}");
        Self { version, connection_table_size: info.connection_table_size, timeouts, daemons, services }
    }
}

fn one_by_one<S: Serializer>(entries: &[Entry<'_>], to: S) -> Result<S::Ok, S::Error> {
    to.collect_seq(entries.iter().copied().map(ServiceDoc::from))
}

/// Returns a value that serializes a table like [`SnapshotDocument`], without counters.
pub fn to_json(table: &Table) -> impl Serialize + use<> {
    Document::from(table)
}

/// Converts a table to a document without counters.
impl From<&Table> for Document {
    fn from(table: &Table) -> Self {
        let services = table.services.iter().map(|(key, entry)| {
            let servers = entry.servers.iter().map(|(endpoint, server)| ServerDoc::new(*endpoint, server));
            ServiceDoc { servers: servers.collect(), ..ServiceDoc::new(key, &entry.service) }
        });
        let services = services.collect();
        Self { version: None, connection_table_size: None, timeouts: None, daemons: Vec::new(), services }
    }
}

impl From<Entry<'_>> for ServiceDoc {
    fn from((state, servers): Entry<'_>) -> Self {
        let servers = servers.iter().map(ServerDoc::from).collect();
        Self { stats: Some(state.stats), servers, ..Self::new(&state.key, &state.service) }
    }
}

impl ServiceDoc {
    pub(super) fn new(key: &ServiceKey, service: &Service) -> Self {
        let (vip, mark) = match key {
            ServiceKey::Addr { protocol, vip } => (Some((*protocol, *vip)), None),
            ServiceKey::Mark { mark, family } => (None, Some((*mark, *family))),
        };
        Self {
            protocol: vip.map(|(p, _)| p),
            address: vip.map(|(_, v)| v.addr),
            port: vip.map(|(_, v)| v.port),
            mark: mark.map(|(m, _)| m),
            family: mark.map(|(_, f)| f),
            scheduler: service.scheduler.clone(),
            scheduler_flags: FLAGS.map(|f| service.flags.has(f)),
            one_packet: service.flags.has(ServiceFlags::ONE_PACKET),
            persistence: service.persistence.map(|t| Persistence::new(t, key.family(), service.netmask)),
            engine: service.engine.clone(),
            stats: None,
            servers: Vec::new(),
        }
    }
}

impl Persistence {
    fn new(timeout: u32, family: Family, mask: u32) -> Self {
        match family {
            Family::Inet => Self { timeout, netmask: Some(Ipv4Addr::from(mask)), prefix_length: None },
            Family::Inet6 => Self { timeout, netmask: None, prefix_length: Some(mask) },
        }
    }

    pub(super) fn mask(&self, family: Family) -> u32 {
        let mask = match family {
            Family::Inet => self.netmask.map(u32::from),
            Family::Inet6 => self.prefix_length,
        };
        mask.unwrap_or_else(|| Service::default_netmask(family))
    }
}

impl From<&ServerState> for ServerDoc {
    fn from(s: &ServerState) -> Self {
        Self {
            active_connections: Some(s.active),
            inactive_connections: Some(s.inactive),
            persistent_connections: Some(s.persistent),
            stats: Some(s.stats),
            ..Self::new(s.endpoint, &s.server)
        }
    }
}

impl ServerDoc {
    pub(super) fn new(endpoint: Endpoint, server: &Server) -> Self {
        let (forward, tunnel) = match server.forward {
            Forward::Masq => (Method::Masq, None),
            Forward::Local => (Method::Local, None),
            Forward::Route => (Method::Route, None),
            Forward::Bypass => (Method::Bypass, None),
            Forward::Tunnel(tunnel) => (Method::Tunnel, Some(TunnelDoc::from(tunnel))),
        };
        Self {
            address: endpoint.addr,
            port: Some(endpoint.port),
            forward,
            tunnel,
            weight: server.weight,
            upper_threshold: server.upper,
            lower_threshold: server.lower,
            active_connections: None,
            inactive_connections: None,
            persistent_connections: None,
            stats: None,
        }
    }
}

impl From<Tunnel> for TunnelDoc {
    fn from(tunnel: Tunnel) -> Self {
        match tunnel {
            Tunnel::Ipip => Self::Ipip,
            Tunnel::Gue { port, checksum } => Self::Gue { port, checksum },
            Tunnel::Gre { checksum } => Self::Gre { checksum },
        }
    }
}

#[cfg(test)]
mod tests;
