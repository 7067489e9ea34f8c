//! Turns the evidence about one host into a report. Pure.

mod services;
mod vrrp;

use std::time::Duration;

use crate::evidence::{Daemon, Evidence, Finding};
use crate::report::Severity::{Critical, Hint, Note, Warning};
use crate::report::{Director, Problems, Report};

/// `max_release` is how long a released instance counts as planned maintenance.
pub(crate) fn diagnose(evidence: &Evidence, max_release: Duration) -> Report {
    let mut found = Problems::default();
    for failure in &evidence.failures {
        let command: Vec<_> = failure.command.split(' ').take_while(|word| !word.starts_with('-')).collect();
        found.unknown(&command.join(" "), &failure.reason);
    }
    let mut roles = Vec::new();
    if evidence.is_director {
        roles.push("director".to_owned());
        daemons(evidence, &mut found);
        configuration(evidence, &mut found);
        vrrp::diagnose(evidence, max_release, &mut found);
        services::diagnose(evidence, &mut found);
    }
    if let Some(check) = &evidence.real_server {
        roles.push("real server".to_owned());
        check.findings.iter().for_each(|finding| add_rs_prep_finding(finding, &mut found));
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
        drained: evidence.checks.as_ref().map(services::drained),
        config: evidence.setup.clone(),
    });
    Report { roles, director, crash: services::crash(evidence), ..Report::new(evidence.host.clone(), found) }
}

fn daemons(evidence: &Evidence, found: &mut Problems) {
    let setup = evidence.setup.as_ref();
    let is_needed = |name| {
        setup
            .is_some_and(|setup| if name == "vrrpd" { !setup.instances.is_empty() } else { setup.has_checks })
    };
    for (&name, failure) in &evidence.status_failures {
        let is_running = evidence.processes.contains(name);
        if is_running && (failure.timed_out || failure.reason.contains("does not answer")) {
            let cause = format!("{name} is running but does not answer");
            found.add(Critical, "daemon-unresponsive", name, &cause, &format!("systemctl restart {name}"));
        } else if is_running || failure.timed_out && is_needed(name) {
            found.unknown(&failure.command, &failure.reason);
        } else if is_needed(name) && evidence.processes.contains("keepalived") {
            found.unknown(
                "keepalived",
                "it does not report its scripts, rejected advertisements or loaded configuration",
            );
        } else if is_needed(name) {
            let fix = format!("systemctl start {name}; if that fails, see journalctl -u {name}");
            found.add(Critical, "daemon-stopped", name, &format!("{name} is not running"), &fix);
        }
    }
    evidence.vrrp.iter().for_each(|status| daemon("vrrpd", &status.daemon, found));
    evidence.checks.iter().for_each(|status| daemon("tcpcheck", &status.daemon, found));
}

fn daemon(name: &str, status: &Daemon, found: &mut Problems) {
    if let Some(config) = &status.config {
        let cause = format!("{} has changed since {name} loaded it", config.file);
        match config.changed_on_disk {
            Some(true) => found.add(Warning, "config-changed", name, &cause, &format!("{name} reload")),
            Some(false) => {}
            None => {
                found
                    .unknown("configuration", "only root can compare the loaded configuration with the file");
            }
        }
    }
    for failure in &status.notify_failures {
        let stderr = failure.stderr.as_ref().map(|line| format!(": {line}")).unwrap_or_default();
        let cause = format!(
            "{}: {} script {} failed with {}{stderr}",
            failure.subject, failure.keyword, failure.script, failure.result
        );
        let severity = if failure.keyword == "notify_master" { Critical } else { Warning };
        found.add(
            severity,
            "notify-failed",
            &failure.subject,
            &cause,
            &format!("correct {} and run it by hand", failure.script),
        );
    }
}

/// Reports the findings of `tcpcheck check` that affect a running cluster. The others are matters of style or hardening.
fn configuration(evidence: &Evidence, found: &mut Problems) {
    for finding in &evidence.config_findings {
        let (severity, code) = match (finding.severity.as_str(), finding.code.as_str()) {
            ("error", _) => (Warning, "config-invalid"),
            ("warning", "firewall") => (Warning, "vrrp-firewall"),
            ("warning", code @ "ipvs-off") => (Critical, code),
            (
                "warning",
                code @ ("no-interface" | "no-program" | "no-protocol" | "strict-accept" | "strict-no-accept"),
            ) => (Warning, code),
            (_, code) => (Hint, code),
        };
        let place = format!("{}:{}", finding.file, finding.line);
        let check = format!("tcpcheck check {}", evidence.config_file);
        found.add(
            severity,
            code,
            &place,
            &format!("{place}: {}", finding.message),
            finding.help.as_ref().unwrap_or(&check),
        );
    }
}

fn add_rs_prep_finding(finding: &Finding, found: &mut Problems) {
    let severity = match (finding.severity.as_str(), finding.code.as_str()) {
        ("error", _) => Critical,
        // These describe setups that work and are usually intended.
        (_, "redirected" | "nat" | "arp-rules" | "vip-stranger" | "vip-only" | "conntrack-invalid") => Note,
        _ => Warning,
    };
    let steps = if finding.commands.is_empty() { &finding.advice } else { &finding.commands };
    found.add(severity, &finding.code, &finding.subject, &finding.sentence, &steps.join("; "));
}

#[cfg(test)]
mod tests;
