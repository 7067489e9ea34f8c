//! Formats a report for people, for Nagios and for Prometheus.

use std::collections::BTreeMap;

use lvs_core::prometheus::{Kind, Labels, Metrics};
use lvs_core::text::{plain, pluralize};

use crate::report::{Problem, Report, Severity, Status};

/// The maximum number of problems in the text output, so that it fits on one screen. The JSON output has all of them.
const MAX_PROBLEMS: usize = 5;
const MAX_LINES: usize = 3;

fn severity_name(problem: &Problem) -> &'static str {
    if problem.severity == Severity::Critical { "critical" } else { "warning" }
}

/// Returns the verdict and then each problem. Problems with the same code are shown once, with a count.
pub(crate) fn text(report: &Report) -> String {
    let states = report.director.iter().flat_map(|director| &director.states).take(MAX_LINES);
    let about: Vec<_> =
        report.roles.iter().cloned().chain(states.map(|(name, state)| format!("{name} {state}"))).collect();
    let verdict = match report.status {
        Status::Healthy => "healthy".to_owned(),
        Status::Unknown => "UNKNOWN, no problem found but not everything was checked".to_owned(),
        _ => format!("NOT HEALTHY, {}", pluralize(report.problems.len(), "problem")),
    };
    let about = if about.is_empty() { String::new() } else { format!(" ({})", about.join(", ")) };
    let mut lines = vec![format!("{}{about}: {verdict}", report.host)];
    let groups: Vec<_> =
        report.problems.chunk_by(|a, b| a.code == b.code && a.severity == b.severity).collect();
    for group in groups.iter().take(MAX_PROBLEMS) {
        let problem = &group[0];
        lines.push(format!("{} [{}] {}", severity_name(problem), problem.code, problem.cause));
        if group.len() > MAX_LINES {
            lines.push(format!("    also:   {} more like this (--json lists them)", group.len() - 1));
        } else {
            lines.extend(group[1..].iter().map(|other| format!("    also:   {}", other.cause)));
        }
        lines.extend([format!("    effect: {}", problem.effect), format!("    fix:    {}", problem.fix)]);
    }
    if groups.len() > MAX_PROBLEMS {
        let codes: Vec<_> = groups[MAX_PROBLEMS..].iter().map(|group| group[0].code.as_str()).collect();
        lines.push(format!("more problems (--json lists them): {}", codes.join(", ")));
    }
    list(&mut lines, &report.unknown, |check| format!("unknown: {}: {}", check.subject, check.cause));
    list(&mut lines, &report.notes, |note| format!("note: {} ({})", note.cause, note.fix));
    if let Some(crash) = &report.crash {
        let answer =
            crash.connections_survive.map_or("unconfirmed", |survive| if survive { "yes" } else { "no" });
        lines.push(format!("Open connections survive a crash: {answer}, {}", crash.reason));
    }
    lines.into_iter().map(|line| plain(line) + "\n").collect()
}

fn list(lines: &mut Vec<String>, items: &[Problem], line: impl Fn(&Problem) -> String) {
    lines.extend(items.iter().take(MAX_LINES).map(line));
    if items.len() > MAX_LINES {
        lines.push(format!("    and {} more (--json lists them)", items.len() - MAX_LINES));
    }
}

/// Returns a status line with performance data, followed by the text as long output.
pub(crate) fn nagios(report: &Report) -> String {
    let word = match report.status {
        Status::Healthy => "OK",
        Status::Warning => "WARNING",
        Status::Critical => "CRITICAL",
        Status::Unknown => "UNKNOWN",
    };
    let worst = report.problems.iter().chain(&report.unknown).next();
    // A pipe character starts the performance data.
    let summary = worst.map_or("healthy".to_owned(), |problem| plain(problem.cause.replace('|', "/")));
    let (problems, unknown) = (report.problems.len(), report.unknown.len());
    format!(
        "LVS {word} - {summary} | problems={problems};;;0 unknown={unknown};;;0\n{}",
        text(report).replace('|', "/")
    )
}

pub(crate) fn metrics(report: &Report) -> String {
    let mut out = Metrics::default();
    let is_healthy = u8::from(report.status == Status::Healthy);
    out.single("lvs_doctor_healthy", Kind::Gauge, "1 if every check ran and found no problem.", is_healthy);
    out.single("lvs_doctor_unknown_checks", Kind::Gauge, "Checks that could not run.", report.unknown.len());
    let mut counts = BTreeMap::new();
    for problem in &report.problems {
        *counts.entry((&problem.code, severity_name(problem))).or_insert(0_usize) += 1;
    }
    out.family("lvs_doctor_problems", Kind::Gauge, "Problems by code and severity.");
    for ((code, severity), count) in counts {
        out.sample(
            "lvs_doctor_problems",
            &Labels::default().with("code", code).with("severity", severity),
            count,
        );
    }
    out.text()
}
