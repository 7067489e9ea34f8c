//! Filters and rates the findings of `rs-prep probe`.

use std::net::IpAddr;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::Stats;
use lvs_protocol::findings;

use super::health_checks;
use super::traffic::Traffic;
use crate::diagnose::fixes;
use crate::diagnose::host::config_findings;
use crate::diagnose::vrrp::vip_holders;
use crate::evidence::{Evidence, Finding, Observed};
use crate::report::Severity::{self, Critical, Hint, Note, Warning};
use crate::report::{Code, Problems, Scope, Subject};

/// Reports the findings of the probes, except those that the problems in `found` already cover.
pub(in crate::diagnose) fn diagnose(evidence: &Evidence, found: &mut Problems) {
    use Code::*;
    let is_failing_over = evidence.daemons.is_failing_over();
    for probe in evidence.probes.completed() {
        let first_new = found.0.len();
        for finding in &probe.findings {
            match (&finding.code, &finding.subject) {
                (NoHolder | TwoHolders | NatGateway, _) if is_failing_over => {}
                (NoHolder, Subject::Address(vip)) => vip_holders::none(evidence, *vip, finding, found),
                (TwoHolders, Subject::Address(vip)) => {
                    vip_holders::several(evidence, *vip, &probe.answers, finding, found);
                }
                (_, server) if is_out_of_rotation(evidence, server) => {}
                // A simulated client can fail where real ones do not, so these count only if real ones fail too.
                (NatGateway | NatConntrack | VipFiltered, _)
                    if finding.severity == findings::Severity::Warning =>
                {
                    add(Hint, finding, found);
                }
                (NatGateway | NatConntrack | NatRefused | VipMissing | TunnelBroken, server)
                    if serves_clients(evidence, probe.vip, server) => {}
                (VipMissing, server) if is_removed_for(evidence, probe.vip, server) => {
                    add(severity(finding), finding, found);
                    found.set_last_effect("that host gets no new clients, because its health check fails");
                }
                (NatConntrack, _) => {
                    let commands = vec![fixes::keep_conntrack(evidence)];
                    add(severity(finding), &Finding { commands, ..finding.clone() }, found);
                }
                (NatGateway, _) => nat_gateway(evidence, finding, found),
                (NoServer | NoService, _) => dead_server(evidence, finding, found),
                _ => add(severity(finding), finding, found),
            }
        }
        for problem in &mut found.0[first_new..] {
            // A server that is gone, or has the wrong gateway, also fails the VIPs that were not probed.
            if !matches!(problem.code, NoServer | NatGateway) {
                problem.scope = Scope::Vip(probe.vip);
            }
        }
    }

    untested_announcements(evidence, found);
    let all = &evidence.probes.vips;
    if let Some(probed) = all.iter().position(|probe| matches!(probe, Observed::Skipped)) {
        let cause = format!("only {probed} of {} VIPs were probed", all.len());
        found.add(Note, NotChecked, "rs-prep probe", &cause, "rs-prep probe VIP  # for each of the others");
    }
}

/// Notes a test that the only master has left out. A backup reports its services as not tested anyway.
fn untested_announcements(evidence: &Evidence, found: &mut Problems) {
    let on_master = evidence.probes.completed().filter(|probe| probe.held_here && probe.answers.is_empty());
    if let Some(what) = on_master.flat_map(|probe| &probe.not_checked).next() {
        found.add(Note, Code::NotTested, "real servers", what, "on each real server: lvs-doctor");
    }
}

/// Returns true for a real server that tcpcheck has drained or does not list.
fn is_out_of_rotation(evidence: &Evidence, subject: &Subject) -> bool {
    if evidence.daemons.checks.get().is_none() || matches!(subject, Subject::Name(_)) {
        return false;
    }
    let mut active = evidence.daemons.checked_servers().filter(|server| !server.drained);
    !active.any(|server| server.address.parse().is_ok_and(|at| subject.is_server(at)))
}

/// Returns true if tcpcheck has taken a real server out of service because it does not respond at `vip`.
fn is_removed_for(evidence: &Evidence, vip: IpAddr, subject: &Subject) -> bool {
    let mut removed = evidence.daemons.checked_servers().filter(|server| !server.up && !server.kept);
    removed.any(|server| {
        server.address.parse().is_ok_and(|at| subject.is_server(at))
            && health_checks::silent_vip(evidence, server).is_some_and(|silent| silent.vip == vip)
    })
}

/// Returns true if a real server has completed a handshake with a client of `vip` during this run.
fn serves_clients(evidence: &Evidence, vip: IpAddr, server: &Subject) -> bool {
    let traffic = Traffic::all(&evidence.ipvs);
    traffic.only(|entry| entry.vip.addr == vip && server.is_server(entry.server)).has_new_success()
}

/// Reports a dead real server that still gets clients, with the reason why its health checks have not removed it.
fn dead_server(evidence: &Evidence, finding: &Finding, found: &mut Problems) {
    let (config, server) = (&evidence.config, &finding.subject);
    for known in &found.0 {
        let Subject::Endpoint(at) = known.subject else { continue };
        let is_down = matches!(known.code, Code::ServerDown | Code::ServerKept | Code::ServerSuspected);
        if is_down && server.is_server(Endpoint::new(at.ip(), at.port())) {
            return;
        }
    }
    let mut finding = finding.clone();
    if let Some(to) = health_checks::other_target(config, server) {
        finding.sentence += &format!("; it gets clients because its health check connects to {to}");
    } else if health_checks::is_unchecked(evidence, server) {
        finding.sentence += "; it gets clients because it has no health check";
    }
    add(severity(&finding), &finding, found);
    if let Some(rejection) = health_checks::rejected_check(config, server) {
        found.blame_last_on(Code::NoProgram);
        config_findings::add(evidence, Critical, Code::NoProgram, rejection, found);
    }
}

/// Reports a NAT server that did not reply to the simulated client through this director. It may have routes for the
/// real clients' networks only, so that is a problem only if they fail too.
fn nat_gateway(evidence: &Evidence, finding: &Finding, found: &mut Problems) {
    let Evidence { config, network, ipvs, .. } = evidence;
    let (mut rip, mut clients_fail) = (None, false);
    for service in ipvs.services() {
        for server in service.servers.iter().filter(|server| finding.subject.is_server(server.endpoint())) {
            rip = Some(server.address);
            let (clients, _) = Traffic::of(ipvs, network, service);
            clients_fail |= clients.only(|entry| server.has(entry)).is_waiting();
            // The counters include probes from the real servers, so they serve only where there are no handshakes.
            clients_fail |= service.protocol.as_deref() != Some("tcp") && is_unanswered(&server.stats);
        }
    }
    let Some(rip) = rip else { return add(Note, finding, found) };
    let is_beside =
        |own: &IpAddr| network.fixed.iter().any(|(net, _)| net.contains(rip) && net.contains(*own));
    let gateway = config.vips().chain(network.addresses.iter().copied()).find(is_beside);
    let gateway = gateway.map_or("DIRECTOR".to_owned(), |addr| addr.to_string());
    let fix = format!(
        "on {rip}: ip route replace default via {gateway}  # or here: {}",
        fixes::snat(evidence, rip)
    );
    let severity = if clients_fail { Critical } else { Note };
    found.add(severity, Code::NatGateway, &finding.subject, &finding.sentence, &fix);
}

fn is_unanswered(stats: &Stats) -> bool {
    stats.packets_in > 0 && stats.packets_out == 0
        || stats.packets_in_per_second > 0 && stats.packets_out_per_second == 0
}

/// Returns the severity that a finding of rs-prep has for the cluster.
pub(in crate::diagnose) fn severity(finding: &Finding) -> Severity {
    use Code::*;
    match finding.code {
        _ if finding.severity == findings::Severity::Error => Critical,
        // These describe setups that work and are usually intended.
        Redirected | Nat | ArpRules | VipStranger | VipOnly | ConntrackInvalid | NatGateway => Note,
        _ => Warning,
    }
}

pub(in crate::diagnose) fn add(severity: Severity, finding: &Finding, found: &mut Problems) {
    let fix = match &finding.advice[..] {
        _ if !finding.commands.is_empty() => finding.commands.join("; "),
        // The second piece of advice for a missing VIP applies only if the first finds nothing.
        [first, ..] if finding.code == Code::VipMissing => first.clone(),
        advice => advice.join("; "),
    };
    found.add(severity, finding.code.clone(), &finding.subject, &finding.sentence, &fix);
}
