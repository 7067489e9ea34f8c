//! Decides which of lvs-doctor's problems a change has caused.
//!
//! A plain comparison of two diagnoses would stop correct changes, because the directors differ until both have the change. It
//! would also pass wrong ones, because the first diagnosis already reads the edited files.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use lvs_protocol::plan::Difference;

use super::{Code, Verdict};
use crate::commands::CommandError;
use crate::director::{Director, by_address};
use crate::doctor::{Diagnosis, Problem, Severity};

/// These follow from any change that only one director has.
const HALFWAY: [&str; 2] = ["sync-unconfirmed", "directors-differ"];
/// A backup reports these until the master has the same VIPs.
const HALFWAY_ON_BACKUP: [&str; 4] = ["vrid-conflict", "no-holder", "vip-not-moved", "vip-unreachable"];
const TWO_MASTERS: [&str; 5] =
    ["two-holders", "split-brain", "vrid-conflict", "advert-rejected", "password-mismatch"];
const SERVER_FAILURES: [&str; 4] = ["server-down", "server-suspected", "no-server", "no-service"];
const RESULTS_OF_SERVER_FAILURES: [&str; 4] =
    ["quorum-lost", "no-usable-server", "server-kept", "overloaded"];
/// A firewall that admits only clients causes these, and so can a full backlog.
const SILENT_PATHS: [&str; 4] = ["vip-missing", "vip-filtered", "tunnel-broken", "nat-gateway"];
const VRRP_FAULT: &str = "vrrp-fault";
const TRACKER_FAILED: &str = "tracker-failed";

/// Evaluates a director that already runs its files, and perhaps a wrong change from an earlier run.
pub(crate) fn evaluate_unchanged(director: &Director, now: &Diagnosis) -> Vec<Verdict> {
    let mut verdicts = Vec::new();
    for problem in now.problems.iter().filter(|problem| !is_halfway(director, now, problem)) {
        let is_fatal = problem.severity == Severity::Critical || problem.code == VRRP_FAULT;
        verdicts.push(if is_fatal { failure(problem) } else { note("warning", problem) });
    }
    conclude(verdicts, now, "lvs-doctor finds no critical problem")
}

/// Evaluates the diagnosis after a change. `director` is from before it.
pub(crate) fn evaluate(director: &Director, before: &Diagnosis, after: &Diagnosis) -> Vec<Verdict> {
    let scope = Scope::of(director);
    let old = before.problems.iter().filter(|problem| !scope.may_have_caused(problem));
    let old: BTreeSet<_> = old.map(Problem::key).collect();
    let old_codes: BTreeSet<_> = old.iter().map(|(code, _)| *code).collect();
    let has_unrelated_failure = scope.is_peak
        || after
            .problems
            .iter()
            .any(|problem| !old.contains(&problem.key()) && scope.is_unrelated_failure(problem));

    let mut verdicts = Vec::new();
    for problem in after.problems.iter().filter(|problem| !is_halfway(director, after, problem)) {
        let is_old_firewall = problem.is_among(&SILENT_PATHS) && old_codes.contains(problem.code.as_str());
        // A change such as `--fail-open` gives the same outage another symptom.
        let is_old_outage = problem.is_among(&RESULTS_OF_SERVER_FAILURES)
            && RESULTS_OF_SERVER_FAILURES.iter().any(|code| old.contains(&(*code, problem.subject.as_str())));
        verdicts.push(if old.contains(&problem.key()) || is_old_firewall || is_old_outage {
            note("also before the reload", problem)
        } else if problem.is_among(&TWO_MASTERS) && scope.may_have_two_masters.contains(&problem.subject) {
            note("as confirmed", problem).with_help("apply the change on the other director at once")
        } else if scope.is_unrelated_failure(problem)
            || has_unrelated_failure && scope.follows_servers(problem)
        {
            note("not due to the change", problem)
        } else {
            failure(problem)
        });
    }
    conclude(verdicts, after, "lvs-doctor finds no problem that is due to the change")
}

/// Reports that there is no second diagnosis.
pub(crate) fn missing(why: &CommandError) -> Verdict {
    Code::Diagnosis.failed(format!("the result is not tested: {why}"), "run lvs-doctor")
}

/// Reports that the second diagnosis could not wait as long as `needed`.
pub(crate) fn too_early(waited: Duration, needed: Duration) -> Verdict {
    let message = format!(
        "not tested: elections and tracked scripts can take {} s, but the diagnosis began after {} s",
        needed.as_secs_f64().ceil(),
        waited.as_secs()
    );
    Code::Diagnosis
        .note(message)
        .with_help("run lvs-doctor after that time, before you change the other director")
}

fn is_halfway(director: &Director, diagnosis: &Diagnosis, problem: &Problem) -> bool {
    if !problem.is_among(&HALFWAY_ON_BACKUP) {
        return problem.is_among(&HALFWAY);
    }
    let Some(address) = problem.address() else { return diagnosis.is_backup(&problem.subject) };
    let vips = &director.vips.planned;
    match vips.iter().find(|vip| vip.address == address) {
        Some(vip) => diagnosis.is_backup(&vip.instance),
        None => !vips.is_empty() && vips.iter().all(|vip| diagnosis.is_backup(&vip.instance)),
    }
}

/// What a change has touched.
#[derive(Default)]
struct Scope {
    /// The new VIPs and servers.
    new_addresses: BTreeSet<IpAddr>,
    new_services: BTreeSet<String>,
    /// The codes of the new warnings about the files.
    new_warnings: BTreeSet<String>,
    /// The servers that have new checks or a new path, and whose failure the tests did not foresee.
    changed_servers: BTreeSet<IpAddr>,
    /// The VIPs and instances for which the admin has confirmed two masters.
    may_have_two_masters: BTreeSet<String>,
    has_vrrp_settings: bool,
    is_peak: bool,
}

impl Scope {
    fn of(director: &Director) -> Self {
        let Director { services, vips, .. } = director;
        let mut scope = Self {
            new_addresses: director.new_vips().iter().map(|vip| vip.address).collect(),
            new_warnings: &services.new_warnings | &vips.new_warnings,
            has_vrrp_settings: !vips.differences.is_empty(),
            is_peak: !director.overloaded_servers().is_empty(),
            ..Self::default()
        };
        scope.add_services(director);
        for difference in &vips.differences {
            if let Difference::MovedVip { vip, from, to } = difference {
                scope.may_have_two_masters.extend([vip.to_string(), from.clone(), to.clone()]);
            }
            if let Difference::LosesMaster { instance, .. } = difference {
                for vip in vips.planned.iter().filter(|vip| vip.instance == *instance) {
                    scope.may_have_two_masters.extend([vip.address.to_string(), instance.clone()]);
                }
            }
        }
        scope
    }

    fn add_services(&mut self, director: &Director) {
        let known: BTreeSet<_> = director.running_servers().map(|server| server.address.ip()).collect();
        let troubled = director.troubled_servers();
        for (old, new) in director.service_pairs() {
            if old.is_none() {
                self.new_services.insert(new.name.clone());
            }
            let running = by_address(old.map_or(&[], |old| &old.servers));
            for server in &new.servers {
                let (address, before) = (server.address.ip(), running.get(&server.address));
                if !known.contains(&address) {
                    self.new_addresses.insert(address);
                }
                let is_same =
                    before.is_some_and(|old| old.has_same_checks(server) && old.method == server.method);
                if !is_same && server.health.error().is_none() && !troubled.contains(&address) {
                    self.changed_servers.insert(address);
                }
            }
        }
    }

    /// Returns true if a problem of the first diagnosis excuses nothing, because it concerns what has been edited.
    fn may_have_caused(&self, problem: &Problem) -> bool {
        self.new_warnings.contains(&problem.code)
            || self.new_services.contains(&problem.subject)
            || problem.address().is_some_and(|address| self.new_addresses.contains(&address))
            || self.has_vrrp_settings && problem.is_among(&[VRRP_FAULT, TRACKER_FAILED])
    }

    /// Returns true if a server has failed by itself, or as the tests had foreseen.
    fn is_unrelated_failure(&self, problem: &Problem) -> bool {
        if self.is_peak {
            return problem.is_among(&SERVER_FAILURES) || problem.is_among(&SILENT_PATHS);
        }
        problem.is_among(&SERVER_FAILURES)
            && problem.address().is_none_or(|server| !self.changed_servers.contains(&server))
    }

    /// Returns true if failing servers would explain a problem. With `--follow-checks`, they are a tracker.
    fn follows_servers(&self, problem: &Problem) -> bool {
        problem.is_among(&RESULTS_OF_SERVER_FAILURES)
            || problem.code == TRACKER_FAILED && !self.has_vrrp_settings
    }
}

fn failure(problem: &Problem) -> Verdict {
    Code::Diagnosis.failed(format!("[{}] {}", problem.code, problem.cause), &problem.fix)
}

fn note(label: &str, problem: &Problem) -> Verdict {
    Code::Diagnosis.note(format!("{label}: [{}] {}", problem.code, problem.cause))
}

/// Adds what lvs-doctor could not check. Only a complete diagnosis without a failure is a `success`.
fn conclude(mut verdicts: Vec<Verdict>, diagnosis: &Diagnosis, success: &str) -> Vec<Verdict> {
    for Problem { subject, cause, .. } in &diagnosis.unknown {
        verdicts.push(Code::Diagnosis.note(format!("not tested: {subject}: {cause}")));
    }
    if diagnosis.unknown.is_empty() && !verdicts.iter().any(Verdict::has_failed) {
        verdicts.push(Code::Diagnosis.ok(success.to_owned()));
    }
    verdicts
}
