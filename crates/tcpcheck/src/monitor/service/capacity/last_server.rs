//! With `--rules`: selects the failed server that stays in the table because no other can take its clients. The check may be
//! wrong, and an empty service would certainly refuse them.

use std::cmp::Reverse;
use std::time::Duration;

use super::facts::ServerFacts;

/// Servers that began to fail within this time of each other probably share a cause, such as a dependency of the health page.
const COMMON_FAILURE_WINDOW: Duration = Duration::from_secs(10);

/// Returns the index of the server to keep, if no healthy one gets clients.
pub(super) fn select(servers: &[ServerFacts]) -> Option<u32> {
    let last = last_with_clients(servers)?;
    // A server that is already kept gets its retries, so that one lost packet does not cut its connections.
    if last.responds || (last.health.kept && last.responded_recently) {
        return Some(last.index);
    }
    Some(replacement(servers).unwrap_or(last.index))
}

/// Returns the failed server that still gets clients, unless a healthy one can take them.
///
/// A kept server outlasts a graceful drain, since nothing could add it back afterwards. A new server replaces it only after
/// passing its checks.
fn last_with_clients(servers: &[ServerFacts]) -> Option<&ServerFacts> {
    let has_kept_server = servers.iter().any(|server| server.health.kept);
    let mut failed = Vec::new();
    for server in servers {
        let health = server.health;
        if server.configured_weight == 0 || health.removed || (health.drained && (health.up || !health.kept))
        {
            continue;
        }
        if health.up && (!has_kept_server || server.has_passed) {
            return None;
        }
        if !health.up && server.serves {
            // Prefer the server that has been kept the longest, so that the choice is stable, and else the last to fail.
            let kept_since = health.kept.then_some(Reverse((server.changed, server.index)));
            failed.push((!health.drained, kept_since, server.changed, server.index));
        }
    }
    failed.into_iter().max().map(|(.., index)| &servers[index as usize])
}

/// Returns a server that responds, and that was healthy until about the time of the service's latest failure. One that has been
/// failing for longer may do so on purpose, like the replica of a database.
fn replacement(servers: &[ServerFacts]) -> Option<u32> {
    let latest = servers.iter().filter_map(|server| Some(server.failure?.began)).max()?;
    let mut candidates = Vec::new();
    for server in servers {
        let Some(failure) = server.failure.filter(|failure| failure.was_healthy) else { continue };
        let may_get_clients = server.configured_weight > 0 && !server.health.drained && server.responds;
        if latest.since(failure.began) <= COMMON_FAILURE_WINDOW && may_get_clients {
            candidates.push((failure.began, server.index));
        }
    }
    candidates.into_iter().max().map(|(_, index)| index)
}
