//! Lists the differences between two states of a director. No I/O.

use std::fmt;

use lvs_core::text::pluralize;
use lvs_protocol::plan::{Server, Service, Vip};
use serde::Serialize;

use crate::director::{Director, addresses, by_address, by_name};

/// One difference.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Change {
    kind: Kind,
    text: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Kind {
    Added,
    Removed,
    Changed,
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = match self.kind {
            Kind::Added => '+',
            Kind::Removed => '-',
            Kind::Changed => '~',
        };
        write!(f, "{sign} {}", self.text)
    }
}

/// Returns everything in which the files differ from what runs.
pub(crate) fn list(director: &Director) -> Vec<Change> {
    let Director { services, vips, .. } = director;
    let mut of_vrrpd = of_vips(&vips.running, &vips.planned);
    if of_vrrpd.is_empty() && vips.has_changed {
        of_vrrpd.push(Change { kind: Kind::Changed, text: "other settings of vrrpd".to_owned() });
    }
    let mut of_tcpcheck = of_services(&services.running, &services.planned);
    if of_tcpcheck.is_empty() && services.has_changed {
        of_tcpcheck.push(Change { kind: Kind::Changed, text: "other settings of tcpcheck".to_owned() });
    }
    let dropped = services.dropped_edits.iter();
    let dropped = dropped.map(|rule| Change { kind: Kind::Removed, text: format!("unsaved edit {rule}") });
    of_vrrpd.into_iter().chain(of_tcpcheck).chain(dropped).collect()
}

pub(crate) fn of_vips(old: &[Vip], new: &[Vip]) -> Vec<Change> {
    let (old, new) = (addresses(old), addresses(new));
    let removed = old.difference(&new).map(|vip| Change { kind: Kind::Removed, text: format!("VIP {vip}") });
    let added = new.difference(&old).map(|vip| Change { kind: Kind::Added, text: format!("VIP {vip}") });
    removed.chain(added).collect()
}

pub(crate) fn of_services(old: &[Service], new: &[Service]) -> Vec<Change> {
    let describe = |kind, service: &Service| {
        let servers = pluralize(service.servers.len(), "real server");
        Change { kind, text: format!("service {} with {servers}", service.name) }
    };
    let (old_by_name, new_by_name) = (by_name(old), by_name(new));
    let mut changes = Vec::new();
    for service in old.iter().filter(|service| !new_by_name.contains_key(service.name.as_str())) {
        changes.push(describe(Kind::Removed, service));
    }
    for service in new {
        match old_by_name.get(service.name.as_str()) {
            Some(before) => changes.extend(of_service(before, service)),
            None => changes.push(describe(Kind::Added, service)),
        }
    }
    changes
}

/// Returns the differences within one service.
pub(crate) fn of_service(old: &Service, new: &Service) -> Vec<Change> {
    let name = &new.name;
    let mut changes = Vec::new();
    if old.addresses != new.addresses {
        changes.push(Change { kind: Kind::Changed, text: format!("addresses of {name}") });
    }
    let describe = |server: &Server| format!("server {} of {name}", server.address);
    let (old_servers, new_servers) = (by_address(&old.servers), by_address(&new.servers));
    for server in old.servers.iter().filter(|server| !new_servers.contains_key(&server.address)) {
        changes.push(Change { kind: Kind::Removed, text: describe(server) });
    }
    for server in &new.servers {
        let Some(before) = old_servers.get(&server.address) else {
            changes.push(Change { kind: Kind::Added, text: describe(server) });
            continue;
        };
        let details = server_details(before, server);
        if !details.is_empty() {
            changes.push(Change {
                kind: Kind::Changed,
                text: format!("{}: {}", describe(server), details.join("; ")),
            });
        }
    }
    changes
}

fn server_details(old: &Server, new: &Server) -> Vec<String> {
    let mut details = Vec::new();
    if old.weight != new.weight {
        details.push(format!("weight {} to {}", old.weight, new.weight));
    }
    if old.is_direct != new.is_direct {
        details.push("forwarding method".to_owned());
    }
    if old.is_drained != new.is_drained {
        details.push(if new.is_drained { "drained" } else { "resumed" }.to_owned());
    }
    if !old.has_same_checks(new) {
        details.push(check_details(old, new));
    }
    details
}

fn check_details(old: &Server, new: &Server) -> String {
    let only_in = |one: &Server, other: &Server| {
        let mut own: Vec<_> = one.checks.iter().map(|check| check.what.as_str()).collect();
        own.retain(|what| other.checks.iter().all(|check| check.what != *what));
        own.sort_unstable();
        own.join(", ")
    };
    match (only_in(old, new).as_str(), only_in(new, old).as_str()) {
        ("", "") => "settings of its checks".to_owned(),
        (removed, "") => format!("removed check: {removed}"),
        ("", added) => format!("added check: {added}"),
        (_, added) => format!("changed check: {added}"),
    }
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
    fn any_other_difference_is_a_change_too() {
        let mut director = cluster();
        director.vips.has_changed = true;
        assert_eq!(lines(&director), ["~ other settings of vrrpd"]);
    }
}
