//! Lists the differences between two states of a director. No I/O.

use std::collections::BTreeSet;

use lvs_protocol::plan::{Difference, Plan, Server, Service, Vip};

use crate::change::{Change, ServerChange};
use crate::director::{Director, addresses, by_address, by_name};

/// Returns everything in which the files differ from what runs.
pub(crate) fn list(director: &Director) -> Vec<Change> {
    let Director { services, vips, .. } = director;
    let mut changes = with_settings(of_vips(&vips.running, &vips.planned), vips, "vrrpd");
    changes.extend(with_settings(of_services(&services.running, &services.planned), services, "tcpcheck"));
    changes.extend(services.dropped_edits.iter().cloned().map(Change::DroppedEdit));
    changes
}

/// Returns what the daemons lack after a reload, of the `tested` files and of those that they read `now`.
///
/// The drains are compared only with the latter, because the admin or another director may have changed them since the tests.
pub(crate) fn unapplied(tested: &Director, now: &Director) -> Vec<Change> {
    let mut missing = of_vips(&now.vips.running, &tested.vips.planned);
    for mut change in of_services(&now.services.running, &tested.services.planned) {
        if let Change::Server { details, .. } = &mut change {
            details.retain(|detail| !matches!(detail, ServerChange::Drained | ServerChange::Resumed));
            if details.is_empty() {
                continue;
            }
        }
        missing.push(change);
    }

    missing.extend(list(now));
    missing
}

fn with_settings<T>(mut changes: Vec<Change>, plan: &Plan<T>, daemon: &str) -> Vec<Change> {
    changes.extend(plan.differences.iter().cloned().map(Change::Setting));
    // The files may differ in a line that has no effect on the daemon, which must still load them.
    if changes.is_empty() && plan.has_changed {
        changes.push(Change::Setting(Difference::Other(daemon.to_owned())));
    }
    changes
}

fn of_vips(old: &[Vip], new: &[Vip]) -> Vec<Change> {
    let (old, new) = (addresses(old), addresses(new));
    let removed = old.difference(&new).copied().map(Change::RemovedVip);
    let added = new.difference(&old).copied().map(Change::AddedVip);
    removed.chain(added).collect()
}

fn of_services(old: &[Service], new: &[Service]) -> Vec<Change> {
    let (old_by_name, new_by_name) = (by_name(old), by_name(new));
    let mut changes = Vec::new();
    for service in old.iter().filter(|service| !new_by_name.contains_key(service.name.as_str())) {
        changes
            .push(Change::RemovedService { service: service.name.clone(), servers: service.servers.len() });
    }
    for service in new {
        match old_by_name.get(service.name.as_str()) {
            Some(before) => changes.extend(of_service(before, service)),
            None => {
                let servers = service.servers.len();
                changes.push(Change::AddedService { service: service.name.clone(), servers });
            }
        }
    }
    changes
}

fn of_service(old: &Service, new: &Service) -> Vec<Change> {
    let name = &new.name;
    let mut changes = Vec::new();
    if old.addresses != new.addresses || old.marks != new.marks {
        let removed = entries(old).difference(&entries(new)).cloned().collect();
        changes.push(Change::Addresses { service: name.clone(), removed });
    }
    let (old_servers, new_servers) = (by_address(&old.servers), by_address(&new.servers));
    for server in old.servers.iter().filter(|server| !new_servers.contains_key(&server.address)) {
        changes.push(Change::RemovedServer { service: name.clone(), server: server.address });
    }
    for server in &new.servers {
        let Some(before) = old_servers.get(&server.address) else {
            changes.push(Change::AddedServer { service: name.clone(), server: server.address });
            continue;
        };
        let details = of_server(before, server);
        if !details.is_empty() {
            changes.push(Change::Server { service: name.clone(), server: server.address, details });
        }
    }
    changes
}

/// Names the addresses and marks of a service.
fn entries(service: &Service) -> BTreeSet<String> {
    let marks = service.marks.iter().map(|mark| format!("fwmark {}", mark.value));
    service.addresses.iter().map(ToString::to_string).chain(marks).collect()
}

fn of_server(old: &Server, new: &Server) -> Vec<ServerChange> {
    let mut details = Vec::new();
    if old.weight != new.weight {
        details.push(ServerChange::Weight { old: old.weight, new: new.weight });
    }
    if old.method != new.method {
        details.push(ServerChange::Method { old: old.method, new: new.method });
    }
    if old.is_drained != new.is_drained {
        details.push(if new.is_drained { ServerChange::Drained } else { ServerChange::Resumed });
    }
    if !old.has_same_checks(new) {
        details.push(ServerChange::Checks {
            removed: checks_only_in(old, new),
            added: checks_only_in(new, old),
        });
    }
    details
}

fn checks_only_in(one: &Server, other: &Server) -> Vec<String> {
    let mut own: Vec<_> = one.checks.iter().map(|check| check.what.clone()).collect();
    own.retain(|what| other.checks.iter().all(|check| check.what != *what));
    own.sort_unstable();
    own
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{add_vip, cluster, server, service};

    fn lines(director: &Director) -> Vec<String> {
        list(director).iter().map(ToString::to_string).collect()
    }

    #[test]
    fn health_is_no_change() {
        let mut director = cluster();
        director.services.running[0].servers[0].is_kept = true;
        assert_eq!(lines(&director), [""; 0]);
    }

    #[test]
    fn names_each_difference_once() {
        let mut director = cluster();
        add_vip(&mut director, 112);
        director.services.planned.push(service(112));
        let servers = &mut director.services.planned[0].servers;
        (servers[0], servers[1].weight, servers[1].checks[0].digest) = (server(3), 5, 0);
        director.services.dropped_edits.push("-d -t 10.0.0.111:80 -r 10.0.0.9:80".to_owned());
        (director.services.has_changed, director.vips.has_changed) = (true, true);
        let expected = [
            "+ VIP 10.0.0.112",
            "- server 10.0.0.1:80 of 10.0.0.111:80",
            "+ server 10.0.0.3:80 of 10.0.0.111:80",
            "~ server 10.0.0.2:80 of 10.0.0.111:80: weight 1 to 5; settings of its checks",
            "+ service 10.0.0.112:80 with 2 real servers",
            "- unsaved edit -d -t 10.0.0.111:80 -r 10.0.0.9:80",
        ];
        assert_eq!(lines(&director), expected);
    }

    #[test]
    fn drain_that_arrives_during_the_reload_is_not_missing() {
        let (tested, mut now) = (cluster(), cluster());
        now.services.running[0].servers[0].is_drained = true;
        assert_eq!(unapplied(&tested, &now).len(), 1, "a drain file that was not loaded");

        now.services.planned[0].servers[0].is_drained = true;
        assert!(unapplied(&tested, &now).is_empty());

        now.services.running[0].servers[0].weight = 5;
        now.services.planned[0].servers[0].weight = 5;
        assert_eq!(unapplied(&tested, &now).len(), 1, "a weight that was not tested");
    }

    #[test]
    fn any_other_difference_is_a_change_too() {
        let mut director = cluster();
        director.vips.has_changed = true;
        assert_eq!(lines(&director), ["~ other settings of vrrpd"]);
    }
}
