//! Passes on the problems that the directors have found by themselves, if they affect the clients or a failover.

use std::collections::BTreeSet;

use lvs_protocol::doctor::Verdict;

use crate::report::Severity::{Critical, Hint, Warning};
use crate::report::{Code, Problem, Problems, Report, Subject};

/// The problems of the whole cluster that a comparison of the reports does not show.
const SHARED_PROBLEMS: [Code; 6] = [
    Code::PasswordMismatch,
    Code::AdvertRejected,
    Code::VridConflict,
    Code::Flapping,
    Code::MixedFamilies,
    Code::ConfigChanged,
];
/// The warnings of one director that spoil a failover.
const FAILOVER_PROBLEMS: [Code; 9] = [
    Code::NoProgram,
    Code::TrackerFailed,
    Code::NotifyFailed,
    Code::UplinkDown,
    Code::VrrpFirewall,
    Code::VrrpNetwork,
    Code::NoListener,
    Code::AdvertNotSent,
    Code::AdvertNat,
];
/// The problems that describe one VIP on several hosts.
const DUPLICATE_VIP: [Code; 2] = [Code::SplitBrain, Code::TwoHolders];

/// Adds the directors' problems. `unexplained` has the instances whose split brain a director's diagnosis may explain.
pub(super) fn add(reports: &[Report], mut unexplained: BTreeSet<Subject>, found: &mut Problems) {
    let is_any_failing = reports.iter().any(has_failing_service);
    for report in reports {
        add_report(report, is_any_failing, &mut unexplained, found);
    }
}

fn has_failing_service(report: &Report) -> bool {
    report.services.iter().any(|service| service.held_here && service.verdict == Verdict::Failing)
}

fn add_report(
    report: &Report,
    is_any_failing: bool,
    unexplained: &mut BTreeSet<Subject>,
    found: &mut Problems,
) {
    let host = report.host.as_str();
    for (position, problem) in report.problems.iter().enumerate() {
        let Problem { code, severity, subject, cause, fix, .. } = problem;
        let matters = *severity == Critical || *code == Code::VrrpFault || FAILOVER_PROBLEMS.contains(code);
        if SHARED_PROBLEMS.contains(code) {
            found.add(Warning, code.clone(), subject, &format!("{host}: {cause}"), fix);
        } else if position == 0 && (has_failing_service(report) || matters && !is_any_failing) {
            // The backups are left out if they would only repeat the problem of a master whose clients fail.
            add_first_problem(report, problem, unexplained, found);
        }
    }
    for Problem { subject, cause, .. } in &report.unknown {
        if ["keepalived", "vrrpd status"].map(Subject::of).contains(subject) {
            found.unknown(host, &format!("passwords were not compared: {subject}: {cause}"));
        }
    }
}

/// Adds the first problem of a director, or merges it with what the comparison has found.
fn add_first_problem(
    report: &Report,
    problem: &Problem,
    unexplained: &mut BTreeSet<Subject>,
    found: &mut Problems,
) {
    let host = &report.host;
    let place = if problem.fix.starts_with("on ") { String::new() } else { format!("on {host}: ") };
    let (cause, fix) = (format!("{host}: {}", problem.cause), place + &problem.fix);
    let is_same = |known: &&mut Problem| {
        known.code == problem.code && known.cause.ends_with(&problem.cause)
            || [&known.code, &problem.code].iter().all(|code| DUPLICATE_VIP.contains(code))
    };
    if let Some(known) = found.0.iter_mut().find(is_same) {
        let is_same_split = problem.code == Code::SplitBrain && known.subject == problem.subject;
        if is_same_split && unexplained.remove(&known.subject) {
            (known.cause, known.fix) = (format!("{}; {cause}", known.cause), fix);
        }
        return;
    }
    let is_unheld = |known: &&mut Problem| known.code == Code::NoHolder && problem.code != Code::NoHolder;
    let unheld = found.0.iter_mut().find(is_unheld);
    let has_failing_clients = report.services.iter().any(|service| service.verdict == Verdict::Failing);
    let severity = match (unheld, problem.severity) {
        (Some(symptom), Critical) => {
            symptom.symptom_of.get_or_insert(problem.code.clone());
            Critical
        }
        (_, own) if has_failing_clients => own,
        (_, Critical) => Warning,
        (_, own) if FAILOVER_PROBLEMS.contains(&problem.code) => own,
        // A fault only matters if it leaves no backup.
        _ => Hint,
    };
    found.0.push(Problem { severity, cause, fix, symptom_of: None, ..problem.clone() });
}
