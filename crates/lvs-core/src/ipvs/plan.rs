//! Operations on the IPVS table, and the diff that turns the current table into the desired one.

use std::collections::BTreeSet;
use std::collections::btree_map::Entry;

use std::net::Ipv4Addr;

use crate::addr::{Endpoint, Family};
use crate::ipvs::table::{Forward, Server, Service, ServiceEntry, ServiceKey, Table};

/// One change to the table. Displays as a rule line such as `-A -t 10.0.0.1:80 -s rr`; see [`crate::rule`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Op {
    /// Add a virtual service.
    AddService(ServiceKey, Service),
    /// Replace every field of a virtual service; connections stay.
    EditService(ServiceKey, Service),
    /// Delete a virtual service with its servers.
    DelService(ServiceKey),
    /// Add a real server.
    AddServer(ServiceKey, Endpoint, Server),
    /// Replace every field of a real server; connections and counters stay.
    EditServer(ServiceKey, Endpoint, Server),
    /// Delete a real server.
    DelServer(ServiceKey, Endpoint),
    /// Delete everything; timeouts and sync daemons stay.
    Flush,
    /// Set the counters of one service, or of all, to zero.
    Zero(Option<ServiceKey>),
    /// Set the connection timeouts.
    SetTimeouts(Timeouts),
    /// Start a sync daemon.
    StartDaemon(Daemon),
    /// Stop a sync daemon. Holds its role and sync ID.
    StopDaemon(DaemonRole, u32),
}

impl Op {
    /// Returns the service that the operation applies to, or `None` if it is not specific to one service.
    pub fn service(&self) -> Option<&ServiceKey> {
        match self {
            Self::AddService(key, _)
            | Self::EditService(key, _)
            | Self::DelService(key)
            | Self::AddServer(key, ..)
            | Self::EditServer(key, ..)
            | Self::DelServer(key, _)
            | Self::Zero(Some(key)) => Some(key),
            Self::Flush
            | Self::Zero(None)
            | Self::SetTimeouts(_)
            | Self::StartDaemon(_)
            | Self::StopDaemon(..) => None,
        }
    }
}

/// Connection timeouts in seconds. When setting them, 0 leaves a timeout unchanged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Timeouts {
    /// The timeout of established TCP connections.
    pub tcp: u32,
    /// The timeout of TCP connections after a FIN.
    pub tcp_fin: u32,
    /// The timeout of UDP flows.
    pub udp: u32,
}

/// The default multicast group of the kernel's sync daemons.
pub const SYNC_GROUP: Ipv4Addr = Ipv4Addr::new(224, 0, 0, 81);
/// The default UDP port of the kernel's sync daemons.
pub const SYNC_PORT: u16 = 8848;

/// The role of a connection synchronization daemon.
#[derive(
    Default, Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize,
)]
#[serde(rename_all = "lowercase")]
pub enum DaemonRole {
    /// Sends connection state (`IP_VS_STATE_MASTER`).
    #[default]
    Master,
    /// Receives connection state (`IP_VS_STATE_BACKUP`).
    Backup,
}

/// The settings of a connection synchronization daemon. Zero or `None` selects the kernel's default.
#[derive(Default, Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Daemon {
    /// Whether the daemon sends or receives.
    pub role: DaemonRole,
    /// The interface of the multicast group.
    pub interface: String,
    /// The sync ID, 0 to 255, by which a backup selects the messages of its master.
    pub sync_id: u32,
    /// Largest message in bytes.
    pub max_len: u16,
    /// The multicast group.
    pub group: Option<std::net::IpAddr>,
    /// The UDP port.
    pub port: u16,
    /// The multicast TTL.
    pub ttl: u8,
}

/// The services that a diff may change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Scope {
    /// All services. Those that are not in the desired table are deleted.
    Everything,
    /// The listed services and those in the desired table. All others are left alone.
    Services(BTreeSet<ServiceKey>),
}

impl Scope {
    /// Returns the scope that covers only the services of the desired table.
    pub fn wanted() -> Self {
        Self::Services(BTreeSet::new())
    }

    /// Returns the services of `table` that may be deleted.
    fn of<'t>(&'t self, table: &'t Table) -> Box<dyn Iterator<Item = &'t ServiceKey> + 't> {
        match self {
            Self::Everything => Box::new(table.services.keys()),
            Self::Services(keys) => Box::new(keys.iter().filter(|key| table.services.contains_key(key))),
        }
    }
}

/// Returns the operations that turn `now` into `want` within `scope`.
///
/// Equal tables produce no operations. Entries that exist in both tables are edited in place, so their connections and
/// counters are kept. Additions come before removals and before changes to weight 0, so a replacement server is in
/// service before the old one leaves.
pub fn diff(now: &Table, want: &Table, scope: &Scope) -> Vec<Op> {
    changes(now, want, scope).collect()
}

/// Lazy version of [`diff`]. The additions and edits of one service and its servers are consecutive.
pub fn changes<'t>(now: &'t Table, want: &'t Table, scope: &'t Scope) -> impl Iterator<Item = Op> + use<'t> {
    let both = want.services.iter().map(|(key, new)| (*key, now.services.get(key), new));
    // Most services are unchanged, and comparing them whole is faster than looking up each server.
    let changed = both.filter(|(_, old, new)| *old != Some(new));
    let additions = changed.clone().flat_map(|(key, old, new)| add_or_edit(key, old, new));
    let removals = changed.filter_map(|(key, old, new)| Some(remove_or_quiesce(key, old?, new))).flatten();
    let gone = scope.of(now).filter(|key| !want.services.contains_key(key));
    additions.chain(removals).chain(gone.map(|key| Op::DelService(*key)))
}

fn add_or_edit(key: ServiceKey, old: Option<&ServiceEntry>, new: &ServiceEntry) -> impl Iterator<Item = Op> {
    let service = match old {
        None => Some(Op::AddService(key, new.service.clone())),
        Some(old) if same_service(key.family(), &old.service, &new.service) => None,
        Some(_) => Some(Op::EditService(key, new.service.clone())),
    };
    let server =
        move |(endpoint, server): (&Endpoint, &Server)| match old.and_then(|o| o.servers.get(endpoint)) {
            None => Some(Op::AddServer(key, *endpoint, *server)),
            Some(found) if same_server(found, server) || drops_to_zero_weight(found, server) => None,
            Some(_) => Some(Op::EditServer(key, *endpoint, *server)),
        };
    service.into_iter().chain(new.servers.iter().filter_map(server))
}

fn remove_or_quiesce(key: ServiceKey, old: &ServiceEntry, new: &ServiceEntry) -> impl Iterator<Item = Op> {
    old.servers.iter().filter_map(move |(endpoint, found)| match new.servers.get(endpoint) {
        None => Some(Op::DelServer(key, *endpoint)),
        Some(wanted) => {
            drops_to_zero_weight(found, wanted).then_some(Op::EditServer(key, *endpoint, *wanted))
        }
    })
}

/// Returns true if a server needs no edit. The kernel reports the method `Local` for its own addresses whatever was
/// set, so that difference is ignored.
fn same_server(found: &Server, wanted: &Server) -> bool {
    let forward = if found.forward == Forward::Local { Forward::Local } else { wanted.forward };
    *found == Server { forward, ..*wanted }
}

/// Returns true if the server's weight drops to 0.
fn drops_to_zero_weight(found: &Server, wanted: &Server) -> bool {
    found.weight > 0 && wanted.weight == 0
}

/// Returns true if two services behave identically. The netmask is ignored without persistence, where the kernel keeps
/// a stale value.
fn same_service(family: Family, a: &Service, b: &Service) -> bool {
    let plain = |s: &Service| match s.persistence {
        Some(_) => s.clone(),
        None => Service { netmask: Service::default_netmask(family), ..s.clone() },
    };
    plain(a) == plain(b)
}

/// Applies an operation to an in-memory table as the kernel would.
///
/// Returns false and changes nothing if the kernel would reject it: the entry to add exists, or the entry to change is
/// missing.
pub fn step(table: &mut Table, op: &Op) -> bool {
    match op {
        Op::AddService(key, service) => {
            let fresh = !table.services.contains_key(key);
            if fresh {
                table.services.insert(*key, ServiceEntry::new(service.clone()));
            }
            fresh
        }
        Op::EditService(key, service) => {
            table.services.get_mut(key).map(|e| e.service = service.clone()).is_some()
        }
        Op::DelService(key) => table.services.remove(key).is_some(),
        Op::AddServer(key, endpoint, server) => {
            match table.services.get_mut(key).map(|e| e.servers.entry(*endpoint)) {
                Some(Entry::Vacant(place)) => {
                    place.insert(*server);
                    true
                }
                _ => false,
            }
        }
        Op::EditServer(key, endpoint, server) => table
            .services
            .get_mut(key)
            .and_then(|e| e.servers.get_mut(endpoint))
            .map(|s| *s = *server)
            .is_some(),
        Op::DelServer(key, endpoint) => {
            table.services.get_mut(key).and_then(|e| e.servers.remove(endpoint)).is_some()
        }
        Op::Flush => {
            table.services.clear();
            true
        }
        Op::Zero(key) => key.is_none_or(|k| table.services.contains_key(&k)),
        Op::SetTimeouts(_) | Op::StartDaemon(_) | Op::StopDaemon(..) => true,
    }
}

#[cfg(test)]
mod tests;
