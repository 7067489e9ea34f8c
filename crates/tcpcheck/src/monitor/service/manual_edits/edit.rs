//! A manual edit, the message that describes its effect, and the mapping between table entries and configured servers.

use std::collections::{BTreeMap, HashMap};
use std::fmt;

use lvs_core::addr::Endpoint;
use lvs_core::conf::model::VirtualServer;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::{Service, ServiceKey, Table};
use serde::{Deserialize, Serialize};

use crate::config::build_checks::ServerId;
use crate::config::entry_endpoint;

/// The manual edits of one virtual server, keyed by service and real server.
#[derive(Debug, Default)]
pub(crate) struct ManualEdits {
    pub changes: BTreeMap<(ServiceKey, Endpoint), Change>,
    /// The edits of services.
    pub services: BTreeMap<ServiceKey, ServiceChange>,
    /// True if the edits have changed since the virtual server was last settled.
    pub is_unsaved: bool,
}

impl ManualEdits {
    /// Drops the edits of the selected real servers, so that they return with their configured settings.
    pub(crate) fn forget(&mut self, is_selected: impl Fn(ServerId) -> bool) {
        let before = self.changes.len();
        self.changes.retain(|_, change| !change.id.is_some_and(&is_selected));
        self.is_unsaved |= self.changes.len() != before;
    }
}

/// A manual edit of one table entry.
#[derive(Clone, Debug)]
pub(crate) struct Change {
    /// A weight change, a deletion, or the addition of a server that is not configured.
    pub op: Op,
    /// The real server, if it is configured.
    pub id: Option<ServerId>,
}

/// A manual edit of a service's scheduler, flags or persistence.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ServiceChange {
    pub key: ServiceKey,
    pub given: Service,
    /// The options that the edit replaces.
    pub configured: Service,
}

impl ServiceChange {
    /// Returns true if a table still has this edit.
    pub(crate) fn is_in(&self, table: &Table) -> bool {
        let Some(entry) = table.services.get(&self.key) else { return false };
        // A drain may have added the flag.
        let mut both = [entry.service.clone(), self.given.clone()];
        both.iter_mut().for_each(Service::enable_fallback);
        same_options(&both[0], &both[1])
    }
}

/// The effect of a manual edit. The endpoint is the configured one, which `tcpcheck drain` accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EditEffect {
    /// The server or the service matches the configuration again.
    AsConfigured,
    /// The service keeps its new options.
    KeepsOptions,
    /// The server keeps this weight.
    Keeps(Endpoint, u32),
    /// The server stays out of the table.
    StaysOut(Endpoint),
    /// The server is not configured. It stays in the table without health checks.
    Unchecked(Endpoint),
    /// The edit is reverted because the server is down.
    Down(Endpoint),
    /// The edit is reverted because the server is drained.
    Drained(Endpoint),
    /// The edit is reverted because the quorum controls the sorry server.
    Sorry(Endpoint),
}

impl fmt::Display for EditEffect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AsConfigured => f.write_str("the edited entry matches the configuration again"),
            Self::KeepsOptions => f.write_str(
                "the service keeps these options until you change them; edit the configuration to make them permanent",
            ),
            Self::Keeps(e, 0) => write!(
                f,
                "{e} keeps weight 0 until you change it or the server fails; to keep it out after a failure too, use 'tcpcheck drain {e}'"
            ),
            Self::Keeps(e, weight) => {
                write!(
                    f,
                    "{e} keeps weight {weight} until you change it or the server fails; edit the configuration to make it permanent"
                )
            }
            Self::StaysOut(e) => write!(
                f,
                "{e} stays out until you add it again, or it fails and recovers; to keep it out, use 'tcpcheck drain {e} --now'"
            ),
            Self::Unchecked(e) => {
                write!(f, "{e} stays without health checks: it is not in the configuration")
            }
            Self::Down(e) => write!(f, "{e} is down: it comes back by itself once its checks pass"),
            Self::Drained(e) => {
                write!(f, "{e} stays drained: 'tcpcheck resume {e}' puts it back into service")
            }
            Self::Sorry(e) => {
                write!(f, "{e} is the sorry server: the quorum decides whether it is in the table")
            }
        }
    }
}

/// Maps each IPVS service to the index of its virtual server.
pub(crate) fn owners<'k>(keys: impl Iterator<Item = &'k [ServiceKey]>) -> HashMap<ServiceKey, u32> {
    (0..).zip(keys).flat_map(|(vs, keys)| keys.iter().map(move |key| (*key, vs))).collect()
}

/// Returns the configured real server that corresponds to a table entry of a virtual server, whose index is `vs`.
pub(crate) fn find(
    config: &VirtualServer,
    vs: u32,
    (key, endpoint): (ServiceKey, Endpoint),
) -> Option<ServerId> {
    let rs = config.real_servers.iter().position(|s| entry_endpoint(s, &key) == endpoint);
    rs.map(|rs| ServerId { vs, rs: rs as u32 })
}

/// Returns true if an operation edits a service, or adds, edits or deletes a real server.
pub(crate) fn may_be_kept(op: &Op) -> bool {
    matches!(op, Op::EditService(..)) || entry_key(op).is_some()
}

/// Returns the service and real server that an operation changes, if it changes a real server.
pub(crate) fn entry_key(op: &Op) -> Option<(ServiceKey, Endpoint)> {
    match op {
        Op::AddServer(key, endpoint, _) | Op::EditServer(key, endpoint, _) | Op::DelServer(key, endpoint) => {
            Some((*key, *endpoint))
        }
        _ => None,
    }
}

/// Returns true if two services have the same options. Without persistence, the kernel keeps a stale netmask.
pub(crate) fn same_options(a: &Service, b: &Service) -> bool {
    let netmask = if a.persistence.is_some() { b.netmask } else { a.netmask };
    *a == Service { netmask, ..b.clone() }
}

/// Returns true if a manual edit was undone while the daemon was stopped. A service that is missing or has no servers
/// counts as flushed, and its edits stay in effect.
pub(crate) fn is_undone(
    op: &Op,
    weight: Option<u32>,
    found: &Table,
    (key, endpoint): (ServiceKey, Endpoint),
) -> bool {
    let Some(entry) = found.services.get(&key).filter(|entry| !entry.servers.is_empty()) else {
        return false;
    };
    let actual = entry.servers.get(&endpoint).map(|server| server.weight);
    match op {
        Op::AddServer(..) => actual.is_none(),
        Op::DelServer(..) => actual.is_some(),
        _ => actual == weight,
    }
}
