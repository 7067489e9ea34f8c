//! With `--share-drains`, a director has every drain of the others, unless that server is a service's last undrained one.

use super::{Expected, Invariant, ServiceStatus, Snapshot, Violation};

pub(super) fn check(expected: &Expected, snapshots: &[Snapshot]) -> Vec<Violation> {
    let mut found = Vec::new();
    if !expected.settings.shares_drains() {
        return found;
    }

    for theirs in snapshots {
        let servers = services(theirs).iter().flat_map(|service| &service.servers);
        for address in servers.filter(|server| server.drained).map(|server| host(&server.address)) {
            for ours in snapshots.iter().filter(|ours| must_drain(services(ours), address)) {
                let detail =
                    format!("{} has drained {address}, but {} has not", theirs.director, ours.director);
                found.push(Invariant::Shared.violated(detail));
            }
        }
    }
    found
}

fn services(snapshot: &Snapshot) -> &[ServiceStatus] {
    snapshot.services.as_deref().unwrap_or_default()
}

fn host(endpoint: &str) -> &str {
    endpoint.rsplit_once(':').map_or(endpoint, |(host, _)| host)
}

/// Returns true if a host is in service, although every service has another undrained server, healthy or not.
fn must_drain(services: &[ServiceStatus], address: &str) -> bool {
    let mut is_in_service = false;
    for service in services {
        let Some(server) = service.servers.iter().find(|server| host(&server.address) == address) else {
            continue;
        };
        let mut others = service.servers.iter().filter(|other| other.address != server.address);
        if !others.any(|other| !other.drained && other.weight > 0) {
            return false;
        }
        is_in_service |= !server.drained;
    }
    is_in_service
}
