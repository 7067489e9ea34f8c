//! Describes the changes of a reload, so that the log records everything that leaves the table.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};

use lvs_core::addr::Endpoint;
use lvs_core::conf::Config;
use lvs_core::conf::model::{RealServer, ServiceId, VirtualServer};
use lvs_core::desired;
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::text::pluralize;

use crate::config::build_checks::ConfiguredCheck;
use crate::config::service_names::name;
use crate::monitor::{CurrentConfig, NextConfig};

/// Returns one line for each difference between two configurations, with removals first.
pub(crate) fn differences(old: &CurrentConfig, new: &NextConfig) -> Vec<String> {
    let hasher = RandomState::new();
    let before = IndexedConfig::new(
        &old.config,
        desired::keys(&old.config),
        checks(&hasher, &old.config, &old.checks),
    );
    let after = IndexedConfig::new(&new.config, new.keys.clone(), checks(&hasher, &new.config, &new.checks));
    let gone = before.services.iter().filter(|(id, _)| !after.indexes.contains_key(id));
    let mut removed: Vec<_> = gone.map(|(_, v)| before.describe(*v, "removed")).collect();
    let mut others = Vec::new();
    for (id, v) in &after.services {
        match before.indexes.get(id) {
            None => others.push(after.describe(*v, "added")),
            Some(old) => between((&before, *old), (&after, *v), &mut removed, &mut others),
        }
    }
    removed.append(&mut others);
    removed
}

/// Returns a hash of each real server's checks, indexed by virtual server and real server.
fn checks(hasher: &RandomState, config: &Config, all: &[ConfiguredCheck]) -> Vec<Vec<u64>> {
    let mut hashes: Vec<_> =
        config.virtual_servers.iter().map(|vs| vec![0_u64; vs.real_servers.len()]).collect();
    for ConfiguredCheck { key, servers } in all {
        let hash = hasher.hash_one(key);
        for id in servers.iter() {
            let sum = &mut hashes[id.vs as usize][id.rs as usize];
            *sum = sum.wrapping_mul(31).wrapping_add(hash);
        }
    }
    hashes
}

/// The old or the new configuration, indexed for comparison.
struct IndexedConfig<'a> {
    config: &'a Config,
    keys: Vec<Vec<ServiceKey>>,
    services: Vec<(ServiceId, usize)>,
    indexes: HashMap<ServiceId, usize>,
    checks: Vec<Vec<u64>>,
}

impl<'a> IndexedConfig<'a> {
    fn new(config: &'a Config, keys: Vec<Vec<ServiceKey>>, checks: Vec<Vec<u64>>) -> Self {
        let each = config.virtual_servers.iter().enumerate();
        let services: Vec<_> = each.map(|(v, vs)| (vs.id(), v)).collect();
        Self { config, keys, indexes: services.iter().cloned().collect(), services, checks }
    }

    fn vs(&self, v: usize) -> &'a VirtualServer {
        &self.config.virtual_servers[v]
    }

    fn describe(&self, v: usize, what: &str) -> String {
        let vs = self.vs(v);
        format!("{}: {what}, with {}", name(vs), pluralize(vs.real_servers.len(), "real server"))
    }

    fn servers(&self, v: usize) -> HashMap<Endpoint, (&'a RealServer, u64)> {
        let each = self.vs(v).real_servers.iter().zip(&self.checks[v]);
        each.map(|(server, checks)| (*server.endpoint, (server, *checks))).collect()
    }
}

fn between(
    (before, old): (&IndexedConfig<'_>, usize),
    (after, new): (&IndexedConfig<'_>, usize),
    removed: &mut Vec<String>,
    lines: &mut Vec<String>,
) {
    let service = name(after.vs(new));
    if before.keys[old] != after.keys[new]
        || without_servers(before.vs(old)) != without_servers(after.vs(new))
    {
        lines.push(format!("{service}: changed"));
    }
    if before.checks[old] == after.checks[new] && before.vs(old).real_servers == after.vs(new).real_servers {
        return;
    }
    let (old_servers, new_servers) = (before.servers(old), after.servers(new));
    let in_order = |side: &IndexedConfig<'_>, v: usize| -> Vec<Endpoint> {
        side.vs(v).real_servers.iter().map(|s| *s.endpoint).collect()
    };
    for endpoint in in_order(before, old).into_iter().filter(|e| !new_servers.contains_key(e)) {
        removed.push(format!("{service}: real server {endpoint} removed"));
    }
    for endpoint in in_order(after, new) {
        let (server, checks) = new_servers[&endpoint];
        match old_servers.get(&endpoint) {
            None => lines.push(format!("{service}: real server {endpoint} added")),
            Some((old, before)) => {
                let what = changed(old, server, *before == checks);
                lines.extend(what.map(|what| format!("{service}: real server {endpoint} changed: {what}")));
            }
        }
    }
}

/// Copies a virtual server without its real servers, which are compared separately.
fn without_servers(vs: &VirtualServer) -> VirtualServer {
    VirtualServer { real_servers: Vec::new(), ..vs.clone() }
}

fn changed(old: &RealServer, new: &RealServer, same_checks: bool) -> Option<String> {
    let bare = |s: &RealServer| RealServer { checks: Vec::new(), weight: new.weight, ..s.clone() };
    let mut what = Vec::new();
    if *old.weight != *new.weight {
        what.push(format!("weight {} to {}", *old.weight, *new.weight));
    }
    if bare(old) != bare(new) {
        what.push("settings".to_owned());
    }
    if !same_checks {
        what.push("checks".to_owned());
    }
    (!what.is_empty()).then(|| what.join(", "))
}

#[cfg(test)]
mod tests {
    use lvs_core::conf::{Env, NoFiles, parse};
    use lvs_core::ipvs::table::Table;
    use lvs_core::time::Time;

    use super::*;
    use crate::config::options::Options;
    use crate::log_lines::shortened;
    use crate::monitor::{Monitor, SavedState};

    fn config(text: &str) -> Config {
        parse("f", text.as_bytes(), &mut NoFiles, &Env::default()).0
    }

    fn server(last: u8, weight: u8, more: &str) -> String {
        let check = format!("TCP_CHECK {{\nconnect_timeout 1\n{more}\n}}");
        format!("real_server 10.0.0.{last} 80 {{\nweight {weight}\n{check}\n}}\n")
    }

    fn service(port: u16, more: &str, servers: &[String]) -> String {
        let servers = servers.concat();
        format!("virtual_server 10.0.0.100 {port} {{\nprotocol TCP\nlb_kind NAT\n{more}\n{servers}}}\n")
    }

    fn between(old: &str, new: &str) -> Vec<String> {
        let (options, saved_state) = (Options::default(), SavedState::default());
        let (monitor, _) =
            Monitor::start(config(old), options, saved_state, &Table::default(), 1, Time::ZERO);
        let current = monitor.current();
        differences(&current, &NextConfig::new(&current, config(new)))
    }

    #[test]
    fn reports_exactly_the_changes() {
        let old = [
            service(80, "", &[server(1, 1, ""), server(2, 1, ""), server(3, 1, ""), server(4, 1, "")]),
            service(81, "", &[server(1, 1, "")]),
            service(82, "", &[server(1, 1, "")]),
        ]
        .concat();
        assert_eq!(between(&old, &old), [""; 0]);
        assert_eq!(between(&old, &old.replace('\n', "\n\n")), [""; 0], "line numbers are ignored");
        let new = [
            service(83, "", &[server(1, 1, "")]),
            service(82, "lb_algo wrr", &[server(1, 1, "")]),
            service(
                80,
                "",
                &[server(2, 1, ""), server(3, 5, "retry 2"), server(4, 1, "retry 2"), server(5, 1, "")],
            ),
        ]
        .concat();
        assert_eq!(
            between(&old, &new),
            [
                "10.0.0.100:81: removed, with 1 real server",
                "10.0.0.100:80: real server 10.0.0.1:80 removed",
                "10.0.0.100:83: added, with 1 real server",
                "10.0.0.100:82: changed",
                "10.0.0.100:80: real server 10.0.0.3:80 changed: weight 1 to 5, checks",
                "10.0.0.100:80: real server 10.0.0.4:80 changed: checks",
                "10.0.0.100:80: real server 10.0.0.5:80 added",
            ]
        );
    }

    #[test]
    fn many_changes_are_counted() {
        let all: String = (1..=30).map(|n| service(n, "", &[server(1, 1, "")])).collect();
        let output: Vec<_> = shortened(between(&all, "global_defs {\n}\n")).collect();
        assert_eq!((output.len(), output[20].as_str()), (21, "and 10 further changes"));
        assert_eq!(shortened(vec![String::new(); 20]).count(), 20);
    }
}
