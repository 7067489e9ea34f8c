//! Runs the diagnoses that apply to the roles of this host, and assembles the report.

use std::time::Duration;

use super::{
    config_findings, connection_sync, daemons, health_checks, ipvs_table, kernel_settings, rs_prep_findings,
    vrrp,
};
use crate::evidence::Evidence;
use crate::report::{Director, Problems, Report};

/// Builds this host's report from the collected data. A VRRP instance that an administrator has released counts as
/// planned maintenance for up to `max_release`.
pub(crate) fn diagnose(evidence: &Evidence, max_release: Duration) -> Report {
    let mut found = Problems::default();
    for failure in &evidence.failures {
        let command: Vec<_> = failure.command.split(' ').take_while(|word| !word.starts_with('-')).collect();
        found.unknown(&command.join(" "), &failure.reason);
    }
    let mut roles = Vec::new();
    if evidence.is_director {
        roles.push("director".to_owned());
        daemons::diagnose(evidence, &mut found);
        config_findings::diagnose(evidence, &mut found);
        vrrp::diagnose(evidence, max_release, &mut found);
        connection_sync::diagnose_vrrpd(evidence, &mut found);
        // The table and the probes skip what the health checks have already reported.
        evidence.checks.iter().for_each(|status| health_checks::diagnose(status, &mut found));
        ipvs_table::diagnose(evidence, &mut found);
        kernel_settings::diagnose(evidence, &mut found);
        connection_sync::diagnose_kernel(evidence, &mut found);
        rs_prep_findings::diagnose_probes(evidence, &mut found);
    }
    if let Some(check) = &evidence.real_server {
        roles.push("real server".to_owned());
        check.findings.iter().for_each(|finding| rs_prep_findings::add_finding(finding, &mut found));
        check.not_checked.iter().for_each(|what| found.unknown("rs-prep check", what));
    }
    if roles.is_empty() {
        let cause = format!(
            "no daemon, IPVS service or VIP found, and nothing to go by in {}; try --config",
            evidence.config_file
        );
        found.unknown("role", &cause);
    }
    let director = evidence.is_director.then(|| Director {
        addresses: evidence.addresses.clone(),
        states: vrrp::states(evidence),
        drained: evidence.checks.as_ref().map(health_checks::drained),
        config: evidence.setup.clone(),
    });
    Report {
        roles,
        director,
        crash: connection_sync::crash(evidence),
        ..Report::new(evidence.host.clone(), found)
    }
}
