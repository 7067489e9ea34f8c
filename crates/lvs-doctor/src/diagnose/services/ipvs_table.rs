//! Diagnoses the kernel's IPVS table: missing services, and services without a usable real server.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::scheduler::Scheduler;
use lvs_core::shell::word;

use super::health_checks;
use crate::config_summary::Service;
use crate::diagnose::fixes;
use crate::evidence::{Evidence, TableServer, TableService};
use crate::report::Severity::{Critical, Hint, Note, Warning};
use crate::report::{Code, Problem, Problems};

/// A scheduler would have spread this many connections.
const MIN_UNEVEN_CONNECTIONS: u64 = 4;
/// The kernel updates the counters of a service and of its servers every 2 s, but not together. An update raises the
/// smoothed rate to at least an eighth of the new connections, so the counters differ by at most this multiple of it.
const COUNTER_LAG_FACTOR: u64 = 8;

/// Checks that each service can take a connection, whichever program maintains the table.
pub(in crate::diagnose) fn diagnose(evidence: &Evidence, found: &mut Problems) {
    let Some(table) = evidence.ipvs.table.get() else { return };
    let listed: BTreeMap<_, _> = table.services.iter().map(|service| (service.name(), service)).collect();
    // A backup may leave its table empty until it takes over.
    let is_active = |vip: Option<IpAddr>| vip.is_none_or(|vip| evidence.network.has(vip));
    let is_stale = found.has(&Code::ConfigChanged, "tcpcheck");
    let has_daemon = evidence.daemons.checks.get().is_some();
    let apply = format!("ipvsctl apply {}", word(&evidence.config.file));
    for (name, service) in &evidence.config.summary.services {
        match listed.get(name) {
            _ if is_stale || !is_active(service.vip) => {}
            Some(_) if has_daemon => {}
            Some(entry) => removed_servers(service, entry, found),
            None => {
                let fix = if has_daemon { "tcpcheck reload" } else { &apply };
                let cause = format!("{name} is not in the IPVS table");
                found.add(Critical, Code::ServiceMissing, name, &cause, fix);
            }
        }
    }
    host_causes(evidence, found);
    for (name, service) in &listed {
        if is_active(service.address) && !found.has(&Code::QuorumLost, name) {
            capacity(evidence, name, service, found);
        }
    }
}

/// Reports a director with `--rules` that has no virtual service at all. It holds `vip`, on which nothing listens.
/// Returns the cause.
pub(super) fn empty_table(evidence: &Evidence, vip: IpAddr, found: &mut Problems) -> Option<String> {
    if !evidence.has_empty_table() {
        return None;
    }
    let config = &evidence.config;
    let cause = format!("this director holds {vip}, but its IPVS table is empty, and nothing listens there");
    let fix = if config.is_file_read && !config.has_no_saved_rules {
        format!("ipvsctl apply {}", word(&config.file))
    } else {
        fixes::edit(evidence, "restore the rules, for example from the other director")
    };
    found.add(Critical, Code::EmptyTable, vip, &cause, &fix);
    Some(cause)
}

/// Recognizes a VIP without a listener whose services were deleted: a `--check` still names it. Returns the cause.
pub(super) fn deleted_services(vip: IpAddr, found: &mut Problems) -> Option<String> {
    let is_for_vip = |problem: &&mut Problem| {
        problem.code == Code::CheckWithoutService && names_address(&problem.subject.to_string(), vip)
    };
    let problem = found.0.iter_mut().find(is_for_vip)?;
    let cause = format!("{vip} has no service and nothing listens there, so its clients are refused");
    problem.effect.clone_from(&cause);
    Some(cause)
}

/// Returns true if the value of a `--check` option has `address` in its service or its target.
fn names_address(check: &str, address: IpAddr) -> bool {
    let is_address = |part: &str| {
        part.parse() == Ok(address) || part.parse().is_ok_and(|endpoint: SocketAddr| endpoint.ip() == address)
    };
    check.split(['=', '/', '[', ']']).any(is_address)
}

fn capacity(evidence: &Evidence, name: &str, service: &TableService, found: &mut Problems) {
    let mut usable: Vec<_> = service.servers.iter().filter(|server| server.weight > 0).collect();
    if usable.is_empty() {
        let cause = format!("every real server of {name} is removed, drained or at weight 0");
        let fix = match evidence.daemons.checked_services().iter().find(|checked| checked.name == name) {
            Some(checked) => health_checks::resume_command(&checked.servers),
            None => "ipvsctl -Ln  # then resume or repair a real server".to_owned(),
        };
        return found.add(Critical, Code::NoUsableServer, name, &cause, &fix);
    }
    if usable.iter().all(|server| (1..=server.connections()).contains(&server.upper_threshold)) {
        let cause = format!("every real server of {name} has reached its connection limit");
        let fix = fixes::edit_service(evidence, "raise uthreshold or add real servers", "raise -x");
        found.add(Critical, Code::Overloaded, name, &cause, &fix);
    }
    missing_fallback(evidence, name, service, found);
    // One server with all connections looks like a broken scheduler.
    let has_choice = usable.len() > 1;
    usable.retain(|server| server.connections() > 0);
    let [busy] = usable[..] else { return };
    if !has_choice || service.persistence.is_none() || busy.connections() < MIN_UNEVEN_CONNECTIONS {
        return;
    }

    if has_used_other_servers(service, busy) {
        moved_clients(name, busy.endpoint(), found);
    } else {
        single_server(evidence, service, busy.endpoint(), found);
    }
}

/// Returns true if the counters show that a service has scheduled connections to other servers than `busy`.
fn has_used_other_servers(service: &TableService, busy: &TableServer) -> bool {
    if service.servers.iter().any(|other| other.endpoint() != busy.endpoint() && other.stats.connections > 0)
    {
        return true;
    }

    // A server that has left the table returns with new counters, but those of the service stay.
    let margin = COUNTER_LAG_FACTOR * (service.stats.connections_per_second + 1);
    service.stats.connections.saturating_sub(busy.stats.connections) > margin
}

/// Notes that one server has all clients of a persistent service, although the scheduler has used others too.
/// Nothing records a drain that has ended, so the cause is not certain.
fn moved_clients(name: &str, server: Endpoint, found: &mut Problems) {
    let cause = format!(
        "all clients of {name} use {server}; those of the other servers probably moved during a drain or a \
         failure, and persistence keeps them there"
    );
    let fix =
        "no change is needed: a client is scheduled again once it has been idle for the persistence timeout";
    found.add(Note, Code::Persistence, name, &cause, fix);
}

/// Notes why one server has all clients of a persistent service. A hash of the address would keep them there even without
/// persistence.
fn single_server(evidence: &Evidence, service: &TableService, server: Endpoint, found: &mut Problems) {
    let (name, scheduler) = (service.name(), service.scheduler.as_str());
    let hashes_address =
        scheduler == "dh" || ["sh", "mh"].contains(&scheduler) && !service.scheduler_flags[1];
    let mut cause = format!("all clients of {name} use {server}, because persistence is on");
    let fix = if hashes_address {
        cause += &format!(" and the scheduler {scheduler} hashes only an address");
        let in_conf = "remove persistence_timeout and use lb_algo wlc, unless clients must keep their server";
        fixes::edit_service(
            evidence,
            in_conf,
            "unless clients must keep their server, omit -p and use -s wlc",
        )
    } else {
        let in_conf = "remove persistence_timeout, unless the clients need it";
        fixes::edit_service(evidence, in_conf, "unless clients need it, omit -p")
    };
    found.add(Note, Code::Persistence, name, &cause, &fix);
}

/// Reports a hashing scheduler that still selects a real server of weight 0.
fn missing_fallback(evidence: &Evidence, name: &str, service: &TableService, found: &mut Problems) {
    let idle = service.servers.iter().filter(|server| server.weight == 0);
    let Some(idle) = idle.max_by_key(|server| server.stats.connections) else { return };
    let had_clients = idle.stats.connections > 0;
    if service.scheduler_flags[0] || !Scheduler::needs_fallback(&service.scheduler, had_clients) {
        return;
    }

    let (server, flag) = (idle.endpoint(), format!("{}-fallback", service.scheduler));
    let cause = format!("without {flag}, {name} refuses the clients that hash to {server} at weight 0");
    let change = format!("add {flag} to this service");
    let fix = fixes::edit_service(evidence, &change, &format!("add -b {flag}"));
    // A site with few clients may have none that hashes to this server.
    let severity = if had_clients { Critical } else { Note };
    found.add(severity, Code::NoFallback, name, &cause, &fix);
}

/// Reports what keeps services out of the table on this host.
fn host_causes(evidence: &Evidence, found: &mut Problems) {
    if evidence.ipvs.is_missing {
        let cause = "the kernel module ip_vs is not loaded, and is not installed here";
        found.add(Critical, Code::NoIpvs, "ip_vs", cause, "modprobe ip_vs  # for a container, on its host");
    }
    if evidence.network.link_named("kube-ipvs0").is_some() {
        // tcpcheck may restore a service before its absence is seen, and kube-proxy may be set up to spare it.
        let severity = if evidence.config.summary.services.is_empty() { Hint } else { Note };
        let cause = "kube-proxy runs in IPVS mode here, and deletes the services that it does not know";
        let fix = "kubectl -n kube-system edit configmap kube-proxy  # add VIP/32 to ipvs.excludeCIDRs";
        found.add(severity, Code::TableConflict, "kube-proxy", cause, fix);
    }
}

/// Infers failed health checks from the table, for keepalived, which has no status to query.
fn removed_servers(service: &Service, entry: &TableService, found: &mut Problems) {
    let serving = entry.servers.iter().filter(|server| server.weight > 0);
    let serving: BTreeSet<_> = serving.map(|server| server.endpoint().to_string()).collect();
    for (address, server) in &service.servers {
        if server.weight > 0 && !serving.contains(address) {
            let cause = format!("real server {address} is removed from the table or at weight 0");
            found.add(Warning, Code::ServerDown, address, &cause, &format!("tcpcheck explain {address}"));
        }
    }
}
