//! Diagnoses vrrpd and tcpcheck themselves: stopped or hung daemons, a configuration that is not loaded, and failed
//! notify scripts.

use lvs_core::conf::Config;
use lvs_core::runtime::notify::NotifyFailure;
use lvs_core::shell::{self, word};
use lvs_core::sys::process::deployment::Deployment;

use super::config_findings;
use crate::diagnose::fixes;
use crate::evidence::{Daemon, Daemons, Evidence, Failure};
use crate::observe::programs::Privileges;
use crate::report::Severity::{Critical, Hint, Warning};
use crate::report::{Code, Problems};

pub(in crate::diagnose) fn diagnose(evidence: &Evidence, found: &mut Problems) {
    let Evidence { config, daemons, ipvs, .. } = evidence;
    for (name, failure) in [("tcpcheck", daemons.checks.failure()), ("vrrpd", daemons.vrrp.failure())] {
        if let Some(failure) = failure {
            without_status(evidence, name, failure, found);
        } else if let Some(status) = daemons.status(name) {
            with_status(evidence, name, &status, found);
        }
    }
    let is_empty = config.is_file_read && config.instances().is_empty() && config.summary.services.is_empty();
    if is_empty && ipvs.services().is_empty() && daemons.running.is_empty() && runs_keepalived(evidence) {
        let cause = format!("{} defines no vrrp_instance and no virtual_server", config.file);
        let fix = format!("vi {} && {}  # add one", word(&config.file), daemons.deployment.reload("vrrpd"));
        found.add(Warning, Code::NoVip, "configuration", &cause, &fix);
    }
    if daemons.privileges == Privileges::Unavailable {
        let cause = "this container lacks the capability NET_ADMIN or NET_RAW, which the daemons need";
        let fix = "docker run --network host --cap-add NET_ADMIN --cap-add NET_RAW ...";
        found.add(Hint, Code::NoPrivileges, "container", cause, fix);
    }
}

fn runs_keepalived(evidence: &Evidence) -> bool {
    matches!(
        evidence.daemons.deployment,
        Deployment::KeepalivedUnit { running: true } | Deployment::KeepalivedCommand { running: true }
    )
}

fn without_status(evidence: &Evidence, name: &str, failure: &Failure, found: &mut Problems) {
    let daemons = &evidence.daemons;
    let (is_running, is_needed) = (daemons.running.contains(name), evidence.config.needs(name));
    if is_running && failure.timed_out {
        let cause = format!("{name} is running but does not answer");
        found.add(Critical, Code::DaemonUnresponsive, name, &cause, &daemons.deployment.restart(name));
    } else if let Some(pid) = daemons.isolated.get(name) {
        let command = format!("nsenter --target {pid} --mount --pid lvs-doctor");
        found.unknown(&failure.command, &format!("{name} seems to run in a container; try: {command}"));
    } else if is_running || failure.timed_out && is_needed {
        found.unknown(&failure.command, &failure.reason);
    } else if is_needed && daemons.running.contains("keepalived") {
        let reason = "it does not report its scripts, rejected advertisements or loaded configuration";
        found.unknown("keepalived", reason);
    } else if is_needed {
        stopped(evidence, name, found);
    }
}

/// Reports a daemon that should run, with the reason if one is known.
pub(in crate::diagnose) fn stopped(evidence: &Evidence, name: &str, found: &mut Problems) {
    let (daemons, is_vrrpd) = (&evidence.daemons, name == "vrrpd");
    let unit = daemons.deployment.unit(name);
    let mut cause = format!("{name} is not running");
    let mut fix = fixes::start(evidence, name);
    if let (Some(unit), true) = (unit, is_vrrpd && daemons.is_masked) {
        cause += &format!(": {unit}.service is masked");
        fix = format!("systemctl unmask {unit}; {fix}");
    } else if let (Some(error), true) = (&daemons.start_failure, is_vrrpd) {
        cause += &format!(": its last start failed: {error}");
    } else if daemons.privileges == Privileges::OnlyRoot {
        cause += ", and this user cannot start it: it needs root, or CAP_NET_ADMIN and CAP_NET_RAW";
    } else if runs_keepalived(evidence) && !daemons.running.is_empty() && !evidence.ipvs.is_missing {
        let option = if is_vrrpd { "--check" } else { "--vrrp" };
        cause += &format!(": keepalived was started with {option} only, or has not been reloaded");
    }
    if let Some(unit) = unit {
        fix += &format!("; journalctl -n 20 -u {unit}");
    }
    if let Some(vip) = evidence.config.vips().find(|vip| is_vrrpd && evidence.network.answers_for(*vip)) {
        cause += &format!("; the VIP {vip} is still on this host, as it is after a crash or SIGKILL");
    }
    found.add(Critical, Code::DaemonStopped, name, &cause, &fix);
}

fn with_status(evidence: &Evidence, name: &str, status: &Daemon<'_>, found: &mut Problems) {
    for failure in status.notify_failures {
        notify_failure(evidence, failure, found);
    }
    let Some(config) = &status.config else { return };
    let cause = format!("{} has changed since {name} loaded it", config.file);
    match config.changed_on_disk {
        Some(true) if name == "tcpcheck" && evidence.config.has_rules => {
            found.add(Warning, Code::ConfigChanged, name, &cause, &fixes::reconcile_rules(evidence));
            if evidence.config.has_no_saved_rules {
                found.set_last_effect("the file is empty or missing, so no client is served after a reboot");
            }
        }
        Some(true) => found.add(
            Warning,
            Code::ConfigChanged,
            name,
            &cause,
            fixes::apply_or(evidence, &format!("{name} reload")),
        ),
        Some(false) => {}
        None => found.unknown("configuration", "only root can compare the loaded one with the file"),
    }
}

fn notify_failure(evidence: &Evidence, failure: &NotifyFailure, found: &mut Problems) {
    let severity = if failure.keyword == "notify_master" { Critical } else { Warning };
    let fix = format!("vi {}  # correct it, then run it by hand", word(&failure.script));
    found.add(severity, Code::NotifyFailed, &failure.subject, &failure.to_string(), &fix);
    for command in evidence.config.model.get().into_iter().flat_map(Config::notifiers) {
        let Some(finding) = evidence.config.rejection(command) else { continue };
        if command.name() == failure.script {
            found.blame_last_on(Code::NoProgram);
            return config_findings::add(evidence, severity, Code::NoProgram, finding, found);
        }
    }
}

/// Reports a runtime directory that is full. The original keepalived does not use these directories.
pub(in crate::diagnose) fn full_directory(daemons: &Daemons, found: &mut Problems) {
    let Some(directory) = &daemons.full_directory else { return };
    if daemons.running.contains("vrrpd") || daemons.running.contains("tcpcheck") {
        let path = shell::path(directory);
        let cause = format!("the file system of {path} is full, so the daemons cannot write their state");
        let fix = format!("df -h {path}; df -i {path}  # then delete what has filled it");
        found.add(Warning, Code::RunFull, directory.display(), &cause, &fix);
    }
}
