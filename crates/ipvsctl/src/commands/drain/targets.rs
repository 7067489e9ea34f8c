//! Selects the real servers that `drain` and `resume` act on.

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::ServerState;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::{Server, Service, ServiceKey};

use crate::commands::service_args::RealServer;
use crate::drain_saved_weights::SavedWeight;
use crate::snapshot::Entry;

/// A selected real server in one service, as read before the change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Target {
    pub key: ServiceKey,
    /// The settings of the service.
    pub service: Service,
    /// The real server's address and port.
    pub endpoint: Endpoint,
    /// The server's forwarding method, weight and thresholds.
    pub server: Server,
    /// The server's total connection counter.
    pub connections: u64,
}

impl Target {
    fn new(entry: &Entry, state: &ServerState) -> Self {
        Self {
            key: entry.service.key,
            service: entry.service.service.clone(),
            endpoint: state.endpoint,
            server: state.server,
            connections: state.stats.connections,
        }
    }

    /// Returns the operation that changes only the server's weight.
    pub(crate) fn set_weight(&self, weight: u32) -> Op {
        Op::EditServer(self.key, self.endpoint, Server { weight, ..self.server })
    }

    /// Returns the record to save before the drain.
    pub(crate) fn to_save(&self) -> SavedWeight {
        SavedWeight::new(self.server.weight, self.connections, &self.set_weight(0))
    }

    /// Returns the operation that removes the server.
    pub(crate) fn remove(&self) -> Op {
        Op::DelServer(self.key, self.endpoint)
    }
}

/// Displays as `192.168.15.102:7885 of -t 192.168.15.111:7885`.
impl std::fmt::Display for Target {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} of {}", self.endpoint, self.key)
    }
}

/// A service or real server on the command line that is not in the table.
#[derive(Debug, thiserror::Error)]
pub(super) enum NotFound {
    #[error("{0}: no such service (ipvsctl -Ln lists them)")]
    Service(ServiceKey),
    #[error("{0} has no real server {1} (ipvsctl -Ln {0} lists them)")]
    ServerInService(ServiceKey, RealServer),
    #[error("no service has a real server {0} (ipvsctl -Ln lists them)")]
    Server(RealServer),
}

/// Returns the distinct servers that match `named`, in `service` or else in all services. Fails if one has no match.
pub(super) fn select(
    entries: &[Entry],
    service: Option<ServiceKey>,
    named: impl IntoIterator<Item = RealServer>,
) -> Result<Vec<Target>, NotFound> {
    let mut found = Vec::new();
    for real in named {
        found.append(&mut targets_of(entries, service, real)?);
    }
    found.sort_by_key(|t| (t.key, t.endpoint));
    found.dedup_by_key(|t| (t.key, t.endpoint));
    Ok(found)
}

fn targets_of(
    entries: &[Entry],
    service: Option<ServiceKey>,
    real: RealServer,
) -> Result<Vec<Target>, NotFound> {
    let mut found = Vec::new();
    let selected = entries.iter().filter(|e| service.is_none_or(|k| k == e.service.key));
    let mut services = 0;
    for entry in selected {
        services += 1;
        let servers = entry.servers.iter().filter(|s| real.covers(s.endpoint));
        found.extend(servers.map(|s| Target::new(entry, s)));
    }
    match (found.is_empty(), service) {
        (false, _) => Ok(found),
        (true, Some(key)) if services == 0 => Err(NotFound::Service(key)),
        (true, Some(key)) => Err(NotFound::ServerInService(key, real)),
        (true, None) => Err(NotFound::Server(real)),
    }
}

/// Returns a service in which only `targets` have a weight above 0.
pub(super) fn emptied_service(entries: &[Entry], targets: &[Target]) -> Option<ServiceKey> {
    for entry in entries {
        let key = entry.service.key;
        let is_target =
            |server: &ServerState| targets.iter().any(|t| t.key == key && t.endpoint == server.endpoint);
        let mut in_service = entry.servers.iter().filter(|s| s.server.weight > 0).peekable();
        if in_service.peek().is_some() && in_service.all(is_target) {
            return Some(key);
        }
    }
    None
}
