//! Runs the diagnoses that apply to the roles of this host, and assembles the report.

use std::time::Duration;

use lvs_core::shell::word;
use lvs_core::text::pluralize;
use lvs_protocol::doctor::{Service, Verdict};
use lvs_protocol::findings;

use super::host::loopback_role::{self, Role};
use super::host::{config_findings, daemons, ipvsadm_service, kernel, next_boot, options, real_server};
use super::services::{
    floating_ips, health_checks, ipvs_table, reverse_path, rs_prep_findings, virtual_services,
};
use super::vrrp;
use super::vrrp::{connection_sync, other_directors};
use crate::evidence::{Configuration, Daemons, Evidence, Ipvs, Observed};
use crate::observe::network::Network;
use crate::report::Severity::{self, Critical, Warning};
use crate::report::{Code, Director, Problems, Report};

/// Builds this host's report from the collected data. A VRRP instance that an administrator has released counts as
/// planned maintenance for up to `max_release`.
pub(crate) fn diagnose(evidence: &Evidence, max_release: Duration) -> Report {
    let mut found = Problems::default();
    let Evidence { config, daemons, network, ipvs, .. } = evidence;
    for failure in evidence.failures() {
        found.unknown(&failure.command, &failure.reason);
    }

    let (mut roles, mut services) = (Vec::new(), Vec::new());
    let (mut director, mut crash) = (None, None);
    if evidence.is_director {
        roles.push("director".to_owned());
        services = diagnose_director(evidence, max_release, &mut found);
        let drained = daemons.checked_servers().filter(|server| server.drained);
        let drained = drained.map(|server| server.address.clone()).collect();
        director = Some(Director {
            addresses: network.addresses.clone(),
            states: vrrp::states(evidence),
            drained: daemons.checks.get().and(Some(drained)),
            config: config.model.get().and(Some(config.summary.clone())),
            hash_order: ipvs.hash_order.get().cloned().unwrap_or_default(),
            rules_file: config.has_rules.then(|| config.file.clone()),
            saved_table: config.saved_table,
            edits_copies: config.has_rules && super::fixes::edits_copies(evidence),
            compared: daemons.checks.get().and_then(|status| status.compared.clone()),
        });
        crash = connection_sync::crash(config, daemons, ipvs);
    }

    let role = Role::of(evidence);
    match evidence.real_server.get() {
        Some(check) if role == Role::Director => loopback_role::note_hidden_vips(evidence, check, &mut found),
        Some(check) => {
            roles.push("real server".to_owned());
            real_server::diagnose(evidence, check, role, &mut found);
        }
        None => {}
    }
    // The fixes of these notes hide the VIP at the next boot.
    if role == Role::RealServer {
        for note in &evidence.vip_notes {
            rs_prep_findings::add(Severity::Note, note, &mut found);
        }
    }

    if roles.is_empty() {
        without_role(evidence, &mut found);
    }

    kernel::diagnose(evidence.kernel, &mut found);
    add_socket_options(daemons, &mut found);
    next_boot::mark_temporary_fixes(&mut found);
    let [planned_failover, crash] = [connection_sync::planned_failover(evidence), crash]
        .map(|survival| Some(connection_sync::unless_in_doubt(survival?, evidence, &found)));
    Report { roles, director, services, planned_failover, crash, ..found.into_report(evidence.host.clone()) }
}

fn diagnose_director(evidence: &Evidence, max_release: Duration, found: &mut Problems) -> Vec<Service> {
    daemons::diagnose(evidence, found);
    daemons::full_directory(&evidence.daemons, found);
    options::diagnose(evidence, found);
    next_boot::disabled_units(&evidence.daemons.units, found);
    next_boot::enabled_keepalived(&evidence.daemons.units, found);
    ipvsadm_service::diagnose(evidence, found);
    config_findings::diagnose(evidence, found);
    vrrp::diagnose(evidence, max_release, found);
    connection_sync::diagnose(evidence, found);
    other_directors::diagnose(evidence, found);
    // The table and the probes skip what the health checks have already reported.
    health_checks::diagnose(evidence, found);
    super::safeguards::diagnose(evidence, found);
    ipvs_table::diagnose(evidence, found);
    diagnose_kernel_settings(&evidence.ipvs, &evidence.network, &evidence.config, found);
    reverse_path::diagnose(&evidence.network, found);
    rs_prep_findings::diagnose(evidence, found);
    let mut services = virtual_services::diagnose(evidence, found);
    services.extend(floating_ips::diagnose(evidence, found));
    add_untested(&services, found);
    services
}

fn without_role(evidence: &Evidence, found: &mut Problems) {
    if evidence.daemons.start_failure.is_some() {
        daemons::stopped(evidence, "vrrpd", found);
    } else if evidence.config.summary.omits_vips_of(&evidence.network.addresses) {
        found.unknown("role", "this real server of a firewall mark has no VIP; try rs-prep up VIP");
    } else {
        let file = &evidence.config.file;
        let why = match evidence.config.model {
            Observed::Skipped => "does not exist",
            Observed::Failed(_) => "cannot be read",
            Observed::Seen(_) => "gives this host no VIP",
        };
        found.unknown(
            "role",
            &format!("this host has no daemon, IPVS service or VIP, and {file} {why}; run this on a director or real server, or use --config FILE"),
        );
    }
}

/// Adds a note for each untested service, unless a finding already gives the reason, and one for those that were tested
/// only from nearby.
fn add_untested(services: &[Service], found: &mut Problems) {
    for service in services {
        let (Some(test), false) = (&service.test, service.is_on_standby()) else { continue };
        let mut shown = found.0.iter().filter(|p| p.severity != Severity::Hint && p.code != Code::NotTested);
        if !shown.any(|problem| problem.cause == service.reason) {
            found.add(Severity::Note, Code::NotTested, &service.name, &service.reason, test);
        }
    }
    let nearby =
        services.iter().filter(|s| s.verdict == Verdict::Served && s.held_here && !s.has_distant_client);
    if let count @ 1.. = nearby.count() {
        let cause = format!("none has connected recently to {}", pluralize(count, "service"));
        let test = "connect from another network, then run lvs-doctor again";
        found.add(Severity::Note, Code::NotTested, "clients of other networks", &cause, test);
    }
}

/// Completes the fixes that send a command to a daemon with a socket of its own.
fn add_socket_options(daemons: &Daemons, found: &mut Problems) {
    for (daemon, option) in &daemons.socket_options {
        for subcommand in ["status", "reload", "release", "resume"] {
            let command = format!("{daemon} {subcommand}");
            for problem in &mut found.0 {
                problem.fix = problem.fix.replace(&command, &format!("{command} {}", word(option)));
            }
        }
    }
}

fn diagnose_kernel_settings(ipvs: &Ipvs, network: &Network, config: &Configuration, found: &mut Problems) {
    let is_only_director = config.needs("vrrpd")
        || !network.vips.is_empty() && network.vips.keys().all(|vip| network.answers_for(*vip));
    for setting in ipvs.settings.items() {
        let cause = format!("{} = {}: {}", setting.key, setting.value, setting.meaning);
        let cause = if setting.key.contains('.') { &cause } else { &setting.meaning };
        let severity = match setting.severity {
            // Directors can share a VIP only without VRRP and ARP.
            _ if setting.name == Code::ScheduleIcmp && is_only_director => continue,
            _ if setting.name == Code::PathMtu => Severity::Note,
            findings::Severity::Advice if setting.name == Code::ForwardFirewall && config.needs("vrrpd") => {
                Severity::Note
            }
            findings::Severity::Error => Critical,
            findings::Severity::Warning => Warning,
            findings::Severity::Unknown => {
                found.unknown(&setting.key, &setting.meaning);
                continue;
            }
            _ => continue,
        };
        let fix = setting.fix.as_deref().unwrap_or_default();
        found.add(severity, setting.name.clone(), &setting.key, cause, fix);
    }
}
