//! Plays many schedules in parallel, and shrinks those that fail.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use lab::pause;
use lab::storm::check::{Invariant, Violation};
use lab::storm::plan::{JOB_INCIDENTS, Layout, Mode, Schedule, generate, shrink};
use lab::storm::play::{Coverage, Report, run};

use crate::{Options, Seeds};

const MAX_VIOLATIONS_SHOWN: usize = 6;
/// The share of the planned steps that must be compared, in a run of at least [`MIN_SAMPLE`] schedules.
const MIN_COMPARED_PERCENT: usize = 80;
const MIN_SAMPLE: usize = 20;
/// The time between the starts of two workers, so that the clusters do not all boot at once.
const STAGGER: Duration = Duration::from_millis(300);

/// Returns the name and schedule of each seed.
pub(crate) fn schedules(mode: Mode, Seeds { seeds, length }: &Seeds) -> Vec<(String, Schedule)> {
    let length = length.unwrap_or(match mode {
        Mode::Diff | Mode::DiffCluster => 3,
        Mode::Jobs => JOB_INCIDENTS,
        Mode::Vrrp | Mode::Cluster | Mode::Rules => 14,
    });
    seeds
        .iter()
        .cloned()
        .flatten()
        .map(|seed| (format!("{mode} {seed}"), generate(mode, seed, length)))
        .collect()
}

/// Prints a result for each schedule, and returns true if all passed.
pub(crate) fn play(schedules: &[(String, Schedule)], options: &Options) -> bool {
    let needs_ipvs = schedules.iter().any(|(_, schedule)| schedule.settings.layout() != Layout::Vrrp);
    let jobs = options.jobs.map_or(if needs_ipvs { 4 } else { 20 }, usize::from);
    let results = parallel_map(schedules, jobs, |(name, schedule)| {
        let report = run(schedule, options.timeout());
        println!("{}", describe(name, schedule, &report, options));
        (report.violations, report.coverage)
    });
    let (results, coverages): (Vec<_>, Vec<_>) = results.into_iter().unzip();
    let failures: Vec<_> = schedules
        .iter()
        .zip(&results)
        .filter_map(|(run, violations)| Some((run, violations.first()?)))
        .collect();
    for ((name, schedule), violation) in failures.iter().filter(|_| !options.no_shrink) {
        if is_lab_fault(violation) {
            continue;
        }
        println!("shrinking {name}");
        let fails = |candidate: &Schedule| {
            run(candidate, options.timeout()).violations.iter().any(|other| other.is_like(violation))
        };
        let minimal = shrink(schedule.clone(), |candidates| parallel_map(candidates, jobs, fails));
        println!("{name} violates '{}' with: {}", violation.kind(), replay_command(&minimal));
    }
    let errors = failures.iter().filter(|(_, violation)| is_lab_fault(violation)).count();
    let (passed, failed) = (schedules.len() - failures.len(), failures.len() - errors);
    report_kinds(schedules, &results);
    let has_compared_enough = report_coverage(&coverages);
    println!("{passed} passed, {failed} failed, {errors} without a result");
    failures.is_empty() && has_compared_enough
}

/// Prints how many schedules, and which, have a violation of each kind.
fn report_kinds(schedules: &[(String, Schedule)], results: &[Vec<Violation>]) {
    let mut kinds: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for ((name, _), violations) in schedules.iter().zip(results) {
        for kind in violations.iter().map(Violation::kind).collect::<BTreeSet<_>>() {
            kinds.entry(kind).or_default().extend(name.split(' ').next_back());
        }
    }
    for (kind, numbers) in kinds {
        println!("{:4} {kind} ({})", numbers.len(), numbers.join(" "));
    }
}

/// Prints how many steps were compared with keepalived, and returns false if they are too few.
fn report_coverage(coverages: &[Coverage]) -> bool {
    let planned: usize = coverages.iter().map(|coverage| coverage.planned).sum();
    let compared: usize = coverages.iter().map(|coverage| coverage.compared).sum();
    let Some(percent) = (compared * 100).checked_div(planned) else { return true };
    println!("{compared} of {planned} steps compared ({percent}%)");
    if coverages.len() >= MIN_SAMPLE && percent < MIN_COMPARED_PERCENT {
        println!("FAILED: at least {MIN_COMPARED_PERCENT}% of the steps must be compared");
        return false;
    }
    true
}

/// Returns true if a run says nothing about the daemons, for example because the machine was overloaded.
fn is_lab_fault(violation: &Violation) -> bool {
    violation.invariant == Invariant::Lab
}

fn describe(name: &str, schedule: &Schedule, report: &Report, options: &Options) -> String {
    let Coverage { planned, compared, diverged_by, unconfirmed, stalled_plays } = report.coverage;
    let mut summary = format!("{name}: layout {}, ", schedule.settings.layout());
    if schedule.settings.is_compared() {
        summary += &format!("{compared} of {planned} steps compared");
    } else {
        summary += &format!("{} steps, {} requests", schedule.steps.len(), report.requests);
    }
    if let Some(rule) = diverged_by {
        summary += &format!(", diverged by '{rule}'");
    }
    if stalled_plays > 0 {
        summary += &format!(", {stalled_plays} stalled plays discarded");
    }
    if report.violations.is_empty() && unconfirmed > 0 {
        let log = options.save_log(name, &report.log);
        return format!("unsure {summary}, {unconfirmed} differences in only one play; {log}");
    }
    if report.violations.is_empty() && options.all_logs {
        summary += &format!("; {}", options.save_log(name, &report.log));
    }
    if report.violations.is_empty() {
        return format!("{} {summary}", if compared < planned { "partly" } else { "ok    " });
    }
    let verdict = if is_lab_fault(&report.violations[0]) { "ERROR " } else { "FAILED" };
    let mut lines = vec![format!("{verdict} {summary}")];
    lines.extend(report.violations.iter().take(MAX_VIOLATIONS_SHOWN).map(ToString::to_string));
    lines.extend([options.save_log(name, &report.log), replay_command(schedule)]);
    lines.join("\n       ")
}

fn replay_command(schedule: &Schedule) -> String {
    format!("scripts/soak replay '{}'", schedule.to_string().replace('\'', r"'\''"))
}

/// Maps the items on up to `jobs` threads, and keeps their order.
fn parallel_map<T: Sync, R: Send>(items: &[T], jobs: usize, work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let next = AtomicUsize::new(0);
    let worker = || {
        let indexes = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
        indexes.map_while(|index| Some((index, work(items.get(index)?)))).collect::<Vec<_>>()
    };
    let mut results: Vec<_> = thread::scope(|scope| {
        let start = |_| {
            let thread = scope.spawn(worker);
            pause(STAGGER);
            thread
        };
        let threads: Vec<_> = (0..jobs.min(items.len())).map(start).collect();
        threads
            .into_iter()
            .flat_map(|t| t.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
            .collect()
    });
    results.sort_by_key(|(index, _)| *index);
    results.into_iter().map(|(_, result)| result).collect()
}
