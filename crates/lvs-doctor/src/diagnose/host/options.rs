//! Diagnoses the options file: options that would fail the next start, and those that are not applied yet.

use lvs_core::shell::word;
use lvs_protocol::findings::Severity;

use crate::diagnose::fixes;
use crate::evidence::{ConfigFinding, Evidence, Options};
use crate::report::Severity::{Critical, Hint, Note, Warning};
use crate::report::{Code, Problems};

/// Must run after the daemons have been diagnosed.
pub(in crate::diagnose) fn diagnose(evidence: &Evidence, found: &mut Problems) {
    for options @ Options { daemon, findings, has_changed, needs_restart } in &evidence.options {
        // The options of a customized unit are never known, which must not make its host unhealthy.
        if let Some(failure) = findings.failure() {
            let fix = format!("{} check --options", daemon.name());
            found.add(Note, Code::NotChecked, daemon.variable(), &failure.reason, &fix);
        }
        // A rules file that the running table can restore has been reported with that fix.
        let can_restore =
            evidence.config.has_no_saved_rules && found.has(&Code::ConfigChanged, daemon.name());
        for finding in findings.items() {
            if !(can_restore && finding.message.contains(&evidence.config.file)) {
                add(evidence, options, finding, found);
            }
        }
        if *has_changed && !found.has(&Code::InvalidOptions, daemon.name()) {
            let cause =
                format!("{} has changed, but {} still has the old options", daemon.variable(), daemon.name());
            let (name, deployment) = (daemon.name(), evidence.daemons.deployment);
            let fix = match deployment.unit(name) {
                _ if !needs_restart => fixes::apply_or(evidence, fixes::RELOAD_ALL).to_owned(),
                Some(_) => deployment.restart(name),
                None => format!("restart {name} with the new options"),
            };
            found.add(Note, Code::OptionsChanged, name, &cause, &fix);
        }
    }
}

fn add(evidence: &Evidence, options: &Options, finding: &ConfigFinding, found: &mut Problems) {
    let (ConfigFinding { file, line, message, help, .. }, name) = (finding, options.daemon.name());
    let (severity, code) = match finding.severity {
        Severity::Error if found.has(&Code::DaemonStopped, name) => (Critical, Code::InvalidOptions),
        Severity::Error => (Warning, Code::InvalidOptions),
        Severity::Note => (Note, finding.code.clone()),
        _ => (Hint, finding.code.clone()),
    };
    let apply = fixes::apply_options(evidence, options.daemon).unwrap_or(format!("{name} check --options"));
    let mut fix = match fixes::tested_edit(evidence, file) {
        Some(command) => command.to_owned(),
        None => format!("vi +{line} {} && {apply}", word(file)),
    };
    if let Some(help) = help {
        fix += &format!("  # {help}");
    }
    found.add(severity, code, name, &format!("{file}:{line}: {message}"), &fix);
}
