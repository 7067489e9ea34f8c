//! Predicts which planned servers would be up, from the results of their checks. No I/O.

use std::collections::HashMap;

use lvs_protocol::plan::{Check, Health, Server, Service};

use crate::checks::Task;

/// The task of each planned check, by digest.
pub(super) type Tasks<'a> = HashMap<u64, &'a Task>;

/// Sets the health of each planned server. One whose checks are unchanged keeps the state that it has in the daemon.
pub(super) fn combine(
    planned: &mut [Service],
    running: &[Service],
    tasks: &Tasks<'_>,
    may_ignore_probes: bool,
) {
    let mut before = HashMap::new();
    for service in running {
        before.extend(service.servers.iter().map(|server| ((service.name.as_str(), server.address), server)));
    }
    let is_probe = |check: &Check| {
        may_ignore_probes && matches!(tasks[&check.digest], Task::Vip(via) if !via.may_be_director)
    };
    for Service { name, servers, .. } in planned {
        // As in the daemon, a probe of the VIP counts only if it works for some server of the service.
        let mut checks = servers.iter().flat_map(|server| &server.checks);
        let probes_count = checks.any(|check| is_probe(check) && check.health == Health::Passes);
        for server in servers {
            if let Some(old) =
                before.get(&(name.as_str(), server.address)).filter(|old| old.has_same_checks(server))
            {
                server.health = old.health.clone();
                continue;
            }
            let counts = |check: &&Check| {
                if probes_count { !is_standby(check, server, tasks) } else { !is_probe(check) }
            };
            server.health = worst(server.checks.iter().filter(counts));
        }
    }
}

/// Returns true for the connection to the server's own address that replaces an ignored probe.
fn is_standby(check: &Check, server: &Server, tasks: &Tasks<'_>) -> bool {
    let Task::Tcp(dial) = tasks[&check.digest] else { return false };
    server.checks.iter().any(|other| matches!(tasks[&other.digest], Task::Vip(via) if via.dial == *dial))
}

fn worst<'a>(checks: impl Iterator<Item = &'a Check>) -> Health {
    let severity = |check: &&Check| match check.health {
        Health::Passes => 0,
        Health::Untested(_) => 1,
        Health::TimesOut(_) => 2,
        Health::Fails(_) => 3,
    };
    checks.max_by_key(severity).map_or(Health::Passes, |check| check.health.clone())
}
