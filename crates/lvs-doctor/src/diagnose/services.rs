//! Diagnoses the virtual services: health checks, the kernel's table, its settings, and the probes of the real servers.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use lvs_core::addr::{Endpoint, HostPort};

use super::{add_rs_prep_finding, vrrp};
use crate::config_summary::{Service, service_name};
use crate::evidence::{CheckStatus, CheckedServer, Evidence, Finding, TableServer, TableService};
use crate::report::Severity::{Critical, Note, Warning};
use crate::report::{Crash, Problems};

pub(super) fn diagnose(evidence: &Evidence, found: &mut Problems) {
    if let Some(status) = &evidence.checks {
        health_checks(status, found);
    }
    table(evidence, found);
    settings(evidence, found);
    let findings = evidence.probes.iter().flat_map(|probe| &probe.findings);
    let servers = Servers::of(evidence, found);
    for finding in findings.filter(|finding| is_relevant(evidence, &servers, finding)) {
        add_rs_prep_finding(finding, found);
    }
}

pub(super) fn drained(status: &CheckStatus) -> BTreeSet<String> {
    let servers = status.services.iter().flat_map(|service| &service.servers);
    servers.filter(|server| server.drained).map(|server| server.address.clone()).collect()
}

fn failure_reason(server: &CheckedServer) -> &str {
    server
        .checks
        .iter()
        .chain(&server.died)
        .find_map(|check| check.reason.as_deref())
        .unwrap_or("not checked yet")
}

fn health_checks(status: &CheckStatus, found: &mut Problems) {
    for service in &status.services {
        let name = &service.name;
        let dead = service.servers.iter().find(|server| !server.up);
        // If drains alone empty the service, the check of the table reports that.
        if !service.quorum && (dead.is_some() || service.sorry) {
            let up = service.servers.iter().filter(|server| server.up).count();
            let example = dead
                .map(|server| format!("; {}: {}", server.address, failure_reason(server)))
                .unwrap_or_default();
            let sorry = if service.sorry { ", so the sorry server answers" } else { "" };
            let cause = format!(
                "{name} has lost its quorum with {up} of {} real servers up{sorry}{example}",
                service.servers.len()
            );
            let fix = dead.map_or("tcpcheck status".to_owned(), |server| {
                format!("tcpcheck explain {}", server.address)
            });
            found.add(Critical, "quorum-lost", name, &cause, &fix);
        }
        for server in &service.servers {
            let address = &server.address;
            let (severity, code, state) = match server {
                CheckedServer { drained: true, .. } => (Note, "drained", "is drained".to_owned()),
                CheckedServer { up: false, kept: true, .. } => (
                    Critical,
                    "server-kept",
                    format!("is down but kept by --brake: {}", failure_reason(server)),
                ),
                CheckedServer { up: false, .. } => {
                    (Warning, "server-down", format!("is down: {}", failure_reason(server)))
                }
                CheckedServer { suspected: Some(why), .. } => {
                    (Warning, "server-suspected", format!("gets no new clients: {why}"))
                }
                _ => continue,
            };
            let fix = format!("tcpcheck {} {address}", if server.drained { "resume" } else { "explain" });
            found.add(severity, code, address, &format!("real server {address} {state}"), &fix);
        }
        for rule in &service.by_hand {
            found.add(
                Warning,
                "changed-by-hand",
                name,
                &format!("{name} was changed by hand: {rule}"),
                "make the same change in the configuration and reload",
            );
        }
    }
}

impl TableService {
    fn name(&self) -> String {
        let vip = self.address.zip(self.port).map(|(address, port)| Endpoint::new(address, port));
        service_name(
            vip.zip(self.protocol.as_deref()),
            self.mark.unwrap_or(0),
            self.family.as_deref() == Some("inet6"),
        )
    }
}

/// Checks that each service can take a connection, whichever program maintains the table.
fn table(evidence: &Evidence, found: &mut Problems) {
    let Some(table) = &evidence.table else { return };
    let listed: BTreeMap<_, _> = table.services.iter().map(|service| (service.name(), service)).collect();
    // A backup may leave its table empty until it takes over.
    let is_active = |vip: Option<IpAddr>| vip.is_none_or(|vip| evidence.addresses.contains(&vip));
    let apply = format!("ipvsctl apply {}", evidence.config_file);
    let is_stale = evidence.checks.as_ref().and_then(|status| status.daemon.config.as_ref()?.changed_on_disk)
        == Some(true);
    let configured = evidence.setup.iter().flat_map(|setup| &setup.services);
    for (name, service) in configured.filter(|(_, service)| !is_stale && is_active(service.vip)) {
        match listed.get(name) {
            None => found.add(
                Critical,
                "service-missing",
                name,
                &format!("{name} is not in the IPVS table"),
                &apply,
            ),
            Some(entry) if evidence.checks.is_none() => removed_servers(service, entry, found),
            Some(_) => {}
        }
    }
    let lacks_quorum = found.0.iter().filter(|problem| problem.code == "quorum-lost");
    let lacks_quorum: BTreeSet<_> = lacks_quorum.map(|problem| problem.subject.clone()).collect();
    for (name, service) in
        listed.iter().filter(|(name, service)| is_active(service.address) && !lacks_quorum.contains(*name))
    {
        let usable: Vec<_> = service.servers.iter().filter(|server| server.weight > 0).collect();
        let is_full = |server: &&TableServer| {
            (1..=server.active_connections + server.inactive_connections).contains(&server.upper_threshold)
        };
        if usable.is_empty() {
            let cause = format!("every real server of {name} is removed, drained or at weight 0");
            found.add(
                Critical,
                "no-usable-server",
                name,
                &cause,
                "resume or repair a real server; see ipvsctl -Ln",
            );
        } else if usable.iter().all(is_full) {
            let cause = format!("every real server of {name} has reached its connection limit");
            found.add(Critical, "overloaded", name, &cause, "raise uthreshold or add real servers");
        }
    }
}

/// Infers failed health checks from the table, for keepalived, which has no status to query.
fn removed_servers(service: &Service, entry: &TableService, found: &mut Problems) {
    let serving = entry.servers.iter().filter(|server| server.weight > 0);
    let serving: BTreeSet<_> =
        serving.map(|server| Endpoint::new(server.address, server.port).to_string()).collect();
    for (address, _) in
        service.servers.iter().filter(|(address, server)| server.weight > 0 && !serving.contains(*address))
    {
        let cause = format!("real server {address} is configured, but removed from the table or at weight 0");
        found.add(Warning, "server-down", address, &cause, &format!("tcpcheck explain {address}"));
    }
}

fn settings(evidence: &Evidence, found: &mut Problems) {
    let uses_vrrp = !vrrp::states(evidence).is_empty();
    for setting in &evidence.settings {
        let cause = format!("{} = {}: {}", setting.key, setting.value, setting.meaning);
        let cause = if setting.key.contains('.') { &cause } else { &setting.meaning };
        let severity = match setting.severity.as_str() {
            // With VRRP, all packets for a VIP arrive at one director.
            _ if setting.name == "schedule_icmp" && uses_vrrp => continue,
            "error" => Critical,
            "warning" => Warning,
            "unknown" => {
                found.unknown(&setting.key, &setting.meaning);
                continue;
            }
            _ => continue,
        };
        found.add(severity, &setting.name, &setting.key, cause, setting.fix.as_deref().unwrap_or_default());
    }
    let wants_sync =
        evidence.setup.as_ref().is_some_and(|setup| setup.sync.is_some() && !setup.services.is_empty());
    let is_reported = evidence.vrrp.is_some();
    if wants_sync && !is_reported && evidence.table.as_ref().is_some_and(|table| table.daemons.is_empty()) {
        let cause = "lvs_sync_daemon is configured, but the kernel runs no sync daemon";
        found.add(
            Warning,
            "sync-down",
            "lvs_sync_daemon",
            cause,
            "check its interface and restart the daemons",
        );
    }
}

/// What the directors already know about the real servers.
struct Servers {
    /// Those that tcpcheck may send clients to; `None` without tcpcheck.
    in_rotation: Option<Vec<Endpoint>>,
    down: Vec<Endpoint>,
}

impl Servers {
    fn of(evidence: &Evidence, found: &Problems) -> Self {
        let in_rotation = evidence.checks.as_ref().map(|status| {
            let servers = status.services.iter().flat_map(|service| &service.servers);
            servers
                .filter(|server| !server.drained)
                .filter_map(|server| server.address.parse().ok())
                .collect()
        });
        let down = found.0.iter().filter(|problem| problem.code.starts_with("server-"));
        Self { in_rotation, down: down.filter_map(|problem| problem.subject.parse().ok()).collect() }
    }
}

/// Filters out probe findings that repeat a health check, or that a drain, a failover or the topology explains.
fn is_relevant(evidence: &Evidence, servers: &Servers, finding: &Finding) -> bool {
    let code = finding.code.as_str();
    if ["no-holder", "two-holders", "nat-gateway"].contains(&code) && vrrp::is_failing_over(evidence) {
        return false;
    }
    if code == "no-holder" || code == "two-holders" {
        let Ok(vip) = finding.subject.parse::<IpAddr>() else { return true };
        let mut instances = evidence.setup.iter().flat_map(|setup| &setup.instances);
        let instance = instances.find(|instance| instance.vips.contains(&vip));
        // Routers, or a cloud's API, deliver such VIPs without ARP.
        let is_routed =
            instance.map_or(evidence.vrrp.is_none() && evidence.addresses.contains(&vip), |instance| {
                !instance.peers.is_empty()
                    && code == "no-holder"
                    && vrrp::states(evidence).get(&instance.name).is_some_and(|state| state == "BACKUP")
            });
        return !is_routed;
    }
    let Ok(subject) = finding.subject.parse::<HostPort>() else { return true };
    // A service without a port is probed at the address alone, which covers every port.
    let is_among = |endpoints: &[Endpoint]| endpoints.iter().any(|endpoint| subject.covers(*endpoint));
    let is_duplicate = ["no-server", "no-service"].contains(&code) && is_among(&servers.down);
    !is_duplicate && servers.in_rotation.as_deref().is_none_or(is_among)
}

/// Returns whether open connections would survive a crash of this director; `None` if it balances nothing.
pub(super) fn crash(evidence: &Evidence) -> Option<Crash> {
    let setup = evidence.setup.as_ref().filter(|setup| evidence.is_director && !setup.services.is_empty())?;
    let sync = evidence.vrrp.as_ref().and_then(|status| status.connection_sync.as_ref());
    let is_stateless = |service: &Service| {
        let is_consistent = service.keywords.get("lb_algo").is_some_and(|scheduler| scheduler == "mh");
        is_consistent && service.servers.values().all(|server| server.method != "NAT")
    };
    let is_sloppy =
        evidence.settings.iter().any(|setting| setting.name == "sloppy_tcp" && setting.value != 0);
    let (connections_survive, reason) = match sync {
        Some(sync) if sync.state == "in_sync" => (Some(true), "the backup has the connection table"),
        _ if is_sloppy && setup.services.values().all(is_stateless) => {
            (Some(true), "mh sends them to the same real servers")
        }
        Some(sync) => ((sync.state == "down").then_some(false), sync.detail.as_str()),
        None if setup.sync.is_some() => (None, "lvs_sync_daemon is configured, but no backup confirms it"),
        None => (Some(false), "that takes lvs_sync_daemon in global_defs"),
    };
    Some(Crash { connections_survive, reason: reason.to_owned() })
}
