//! Formats a report for people, for Nagios and for Prometheus.

use std::collections::{BTreeMap, BTreeSet};

use lvs_core::prometheus::{Kind, Labels, Metrics};
use lvs_core::text::{plain, pluralize};
use lvs_protocol::doctor::Verdict;

use crate::report::{Code, Problem, Report, Severity, Status, Survival};

/// The maximum number of problems in the text output, so that it fits on one screen. The JSON output has all of them.
const MAX_PROBLEMS: usize = 5;
const MAX_LINES: usize = 3;
/// The notes about failures that cannot be confirmed.
const RISKS: [Code; 5] =
    [Code::IdleTimeout, Code::TableConflict, Code::NatGateway, Code::NoReplies, Code::NatLocalClient];

fn severity_name(problem: &Problem) -> &'static str {
    if problem.severity == Severity::Critical { "critical" } else { "warning" }
}

fn count(report: &Report, verdict: Verdict) -> usize {
    report.services.iter().filter(|service| service.verdict == verdict).count()
}

/// Returns the problems that no other problem explains.
fn causes(report: &Report) -> Vec<&Problem> {
    report.problems.iter().filter(|problem| problem.symptom_of.is_none()).collect()
}

/// Limits the verdict to the open ports of the floating IPs, because a dead program may have had others.
fn open_ports(report: &Report) -> String {
    let floating = report.services.iter().filter(|service| service.is_floating);
    let ports: BTreeSet<_> = floating.filter_map(|service| Some(service.name.rsplit_once(':')?.1)).collect();
    match Vec::from_iter(ports)[..] {
        [] => String::new(),
        [port] => format!(" on port {port}"),
        ref ports => format!(" on ports {}", ports.join(", ")),
    }
}

/// Returns the number of services with a verdict, as in `1 of 2 services`.
fn share(report: &Report, verdict: Verdict) -> String {
    format!("{} of {}", count(report, verdict), pluralize(report.services.len(), "service"))
}

fn summary(report: &Report) -> String {
    let start = format!("NOT HEALTHY, {}", pluralize(causes(report).len(), "problem"));
    let [failing, untested] = [share(report, Verdict::Failing), share(report, Verdict::NotTested)];
    match report.status {
        Status::Healthy => summary_without_problem(report, &untested),
        Status::Unknown => "UNKNOWN, no problem found but not everything was checked".to_owned(),
        _ if count(report, Verdict::Failing) > 0 => format!("{start}, {failing} FAILING"),
        _ if count(report, Verdict::NotTested) > 0 => format!("{start}, {untested} not tested"),
        _ => start,
    }
}

/// Says "healthy" only if every service was tested.
fn summary_without_problem(report: &Report, untested: &str) -> String {
    let is_director = report.director.is_some();
    if report.services.iter().any(|service| service.held_here && service.verdict == Verdict::NotTested) {
        format!("no problem found, but {untested} NOT TESTED")
    } else if count(report, Verdict::NotTested) > 0 {
        format!("no problem found, but {untested} not tested on this backup")
    } else if is_director && report.notes.iter().any(|note| note.code == Code::Replica) {
        "no problem found if this host is a replica".to_owned()
    } else if is_director && report.services.is_empty() {
        "no problem found, but there is no VIP or service to test".to_owned()
    } else if report.roles == ["real server"] {
        "no problem found, but the VIP can only be tested on the master".to_owned()
    } else if is_director && report.services.iter().all(|service| !service.held_here) {
        "no problem found on this backup".to_owned()
    } else if report.notes.iter().any(|note| RISKS.contains(&note.code)) {
        "no problem found, but some clients may fail".to_owned()
    } else {
        format!("healthy{}", open_ports(report))
    }
}

/// Returns the verdict and then each problem. Problems with the same code are shown once, with a count. While clients
/// fail, nothing else is shown.
pub(crate) fn text(report: &Report) -> String {
    let states = report.director.iter().flat_map(|director| &director.states).take(MAX_LINES);
    let about: Vec<_> =
        report.roles.iter().cloned().chain(states.map(|(name, state)| format!("{name} {state}"))).collect();
    let about = if about.is_empty() { String::new() } else { format!(" ({})", about.join(", ")) };
    let mut lines = vec![format!("{}{about}: {}", report.host, summary(report))];
    problems(report, &mut lines);
    list(&mut lines, &report.unknown, |check| format!("unknown: {}: {}", check.subject, check.cause));
    if report.status != Status::Critical {
        let served: Vec<_> =
            report.services.iter().filter(|service| service.verdict == Verdict::Served).collect();
        list(&mut lines, &served, |service| format!("served: {}: {}", service.name, service.reason));
        let (untested, notes): (Vec<_>, Vec<_>) =
            report.notes.iter().partition(|note| note.code == Code::NotTested);
        list(&mut lines, &untested, |note| {
            format!("not tested: {}: {} ({})", note.subject, note.cause, note.fix)
        });
        list(&mut lines, &notes, |note| format!("note: {} ({})", note.cause, note.fix));
    }
    let planned = report.planned_failover.as_ref().filter(|_| report.problems.is_empty());
    for (event, survival) in [("a planned failover", planned), ("a crash", report.crash.as_ref())] {
        let Some(Survival { connections_survive, reason }) = survival else { continue };
        let answer = connections_survive.map_or("unconfirmed", |survive| if survive { "yes" } else { "no" });
        lines.push(format!("Open connections survive {event}: {answer}, {reason}"));
    }
    lines.into_iter().map(|line| plain(line) + "\n").collect()
}

fn problems(report: &Report, lines: &mut Vec<String>) {
    let causes = causes(report);
    let groups: Vec<_> = causes.chunk_by(|a, b| a.code == b.code && a.severity == b.severity).collect();
    for group in groups.iter().take(MAX_PROBLEMS) {
        let problem = group[0];
        lines.push(format!("{} [{}] {}", severity_name(problem), problem.code, problem.cause));
        if group.len() > MAX_LINES {
            lines.push(format!("    also:   {} more like this (--json lists them)", group.len() - 1));
        } else {
            lines.extend(group[1..].iter().map(|other| format!("    also:   {}", other.cause)));
        }
        let is_result = |other: &&Problem| {
            other.symptom_of.as_ref() == Some(&problem.code) && other.severity == Severity::Critical
        };
        let effect = match report.problems.iter().find(is_result) {
            Some(symptom) => &symptom.cause,
            None => &problem.effect,
        };
        lines.extend([format!("    effect: {effect}"), format!("    fix:    {}", problem.fix)]);
    }
    if groups.len() > MAX_PROBLEMS {
        let codes: Vec<_> = groups[MAX_PROBLEMS..].iter().map(|group| group[0].code.to_string()).collect();
        lines.push(format!("more problems (--json lists them): {}", codes.join(", ")));
    }
}

fn list<T>(lines: &mut Vec<String>, items: &[T], line: impl Fn(&T) -> String) {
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
    let summary = worst.map_or_else(|| summary(report), |problem| plain(problem.cause.replace('|', "/")));
    let (problems, unknown) = (report.problems.len(), report.unknown.len());
    format!(
        "LVS {word} - {summary} | problems={problems};;;0 unknown={unknown};;;0\n{}",
        text(report).replace('|', "/")
    )
}

/// Returns the status line for a run that produced no report.
pub(crate) fn nagios_error(reason: &str) -> String {
    format!("LVS UNKNOWN - {}\n", plain(reason.replace('|', "/").replace('\n', " ")))
}

pub(crate) fn metrics(report: &Report) -> String {
    let mut out = Metrics::default();
    let is_healthy = u8::from(report.status == Status::Healthy);
    out.single("lvs_doctor_healthy", Kind::Gauge, "1 if every check ran and found no problem.", is_healthy);
    out.single("lvs_doctor_unknown_checks", Kind::Gauge, "Checks that could not run.", report.unknown.len());
    out.family("lvs_doctor_services", Kind::Gauge, "Services by verdict.");
    for (verdict, name) in
        [(Verdict::Served, "served"), (Verdict::Failing, "failing"), (Verdict::NotTested, "not-tested")]
    {
        out.sample("lvs_doctor_services", &Labels::default().with("verdict", name), count(report, verdict));
    }
    let mut counts = BTreeMap::new();
    for problem in &report.problems {
        *counts.entry((problem.code.to_string(), severity_name(problem))).or_insert(0_usize) += 1;
    }
    out.family("lvs_doctor_problems", Kind::Gauge, "Problems by code and severity.");
    for ((code, severity), count) in counts {
        let labels = Labels::default().with("code", &code).with("severity", severity);
        out.sample("lvs_doctor_problems", &labels, count);
    }
    out.text()
}
