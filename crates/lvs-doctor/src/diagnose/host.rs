//! Runs the diagnoses that apply to the roles of this host, and assembles the report.

use std::time::Duration;

use lvs_core::shell::word;

use super::{
    config_findings, connection_sync, daemons, floating_ips, health_checks, ipvs_table, kernel_settings,
    rs_prep_findings, virtual_services, vrrp,
};
use crate::evidence::Evidence;
use crate::report::{Director, Problems, Report, Severity};
use crate::verdict::{Service, Verdict};

/// Builds this host's report from the collected data. A VRRP instance that an administrator has released counts as
/// planned maintenance for up to `max_release`.
pub(crate) fn diagnose(evidence: &Evidence, max_release: Duration) -> Report {
    let mut found = Problems::default();
    for failure in &evidence.failures {
        let command: Vec<_> = failure.command.split(' ').take_while(|word| !word.starts_with('-')).collect();
        found.unknown(&command.join(" "), &failure.reason);
    }
    let (mut roles, mut services) = (Vec::new(), Vec::new());
    if evidence.is_director {
        roles.push("director".to_owned());
        daemons::diagnose(evidence, &mut found);
        config_findings::diagnose(evidence, &mut found);
        vrrp::diagnose(evidence, max_release, &mut found);
        connection_sync::diagnose_vrrpd(evidence, &mut found);
        // The table and the probes skip what the health checks have already reported.
        health_checks::diagnose(evidence, &mut found);
        ipvs_table::diagnose(evidence, &mut found);
        kernel_settings::diagnose(evidence, &mut found);
        connection_sync::diagnose_kernel(evidence, &mut found);
        rs_prep_findings::diagnose_probes(evidence, &mut found);
        services = virtual_services::diagnose(evidence, &mut found);
        services.extend(floating_ips::diagnose(evidence, &mut found));
    }
    add_untested(&services, &mut found);
    if let Some(check) = &evidence.real_server {
        roles.push("real server".to_owned());
        rs_prep_findings::diagnose_real_server(evidence, check, &mut found);
    }
    if roles.is_empty() && evidence.start_failure.is_some() {
        daemons::stopped(evidence, "vrrpd", &mut found);
    } else if roles.is_empty() && evidence.needs_unnamed_vips() {
        let cause =
            "this host is a real server of a firewall mark, but no VIP was found on it; try rs-prep up VIP";
        found.unknown("role", cause);
    } else if roles.is_empty() {
        let cause = format!(
            "no daemon, IPVS service or VIP found, and nothing to go by in {}; try --config",
            evidence.config_file
        );
        found.unknown("role", &cause);
    }
    add_socket_options(evidence, &mut found);
    let director = evidence.is_director.then(|| Director {
        addresses: evidence.addresses.clone(),
        states: vrrp::states(evidence),
        drained: evidence.checks.as_ref().map(health_checks::drained),
        config: evidence.setup.clone(),
    });
    Report {
        roles,
        director,
        services,
        planned_failover: connection_sync::planned_failover(evidence),
        crash: connection_sync::crash(evidence),
        ..Report::new(evidence.host.clone(), found)
    }
}

/// Adds a note for each untested service, unless a warning already gives the reason.
fn add_untested(services: &[Service], found: &mut Problems) {
    for service in
        services.iter().filter(|service| service.verdict == Verdict::NotTested && !service.is_on_standby())
    {
        if !found
            .0
            .iter()
            .any(|problem| problem.severity == Severity::Warning && problem.cause == service.reason)
        {
            let test = service.test.as_deref().unwrap_or_default();
            found.add(Severity::Note, "not-tested", &service.name, &service.reason, test);
        }
    }
}

/// Completes the fixes that send a command to a daemon with a socket of its own.
fn add_socket_options(evidence: &Evidence, found: &mut Problems) {
    for (daemon, option) in &evidence.socket_options {
        for command in ["status", "reload", "release", "resume"].map(|name| format!("{daemon} {name}")) {
            let complete = format!("{command} {}", word(option));
            found.0.iter_mut().for_each(|problem| problem.fix = problem.fix.replace(&command, &complete));
        }
    }
}
