//! Decides which of lvs-doctor's problems a change has caused.
//!
//! A plain comparison of two diagnoses would stop correct changes, because the directors differ until both have the change. It
//! would also pass wrong ones, because the first diagnosis already reads the edited files.

mod scope;
mod server_failures;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use lvs_protocol::doctor::Code::{self as ProblemCode, *};
use lvs_protocol::doctor::{Problem, Report as Diagnosis, Severity, Subject};
use lvs_protocol::vrrpd::State;

use super::paths::ProbedServers;
use super::{Code, Verdict};
use crate::commands::CommandError;
use crate::director::Director;
use crate::mode::Mode;
use scope::Scope;
use server_failures::ServerFailures;

/// These follow from any change that only one director has.
const HALFWAY: &[ProblemCode] = &[SyncUnconfirmed, DirectorsDiffer];
/// A standby reports these until the master has the same VIPs.
const HALFWAY_ON_STANDBY: &[ProblemCode] = &[VridConflict, NoHolder, VipNotMoved, VipUnreachable];
const TWO_MASTERS: &[ProblemCode] = &[TwoHolders, SplitBrain, VridConflict, AdvertRejected, PasswordMismatch];
/// The symptoms of a failed server, or of a service whose servers have failed.
const OUTAGES: &[ProblemCode] =
    &[ServerDown, ServerSuspected, ServerKept, NoServer, NoService, QuorumLost, NoUsableServer, Overloaded];
/// A firewall that admits only clients causes these, and so can a full backlog.
const SILENT_PATHS: &[ProblemCode] = &[VipMissing, VipFiltered, TunnelBroken, NatGateway];
const FAILED_TRACKERS: &[ProblemCode] = &[VrrpFault, TrackerFailed, Replica];

/// Why a problem exists after a change. If several causes apply, the greatest counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Cause {
    /// The same subject had it just before.
    Old,
    /// A server that the change has not touched has failed by itself.
    Unrelated,
    /// The probe also fails on a path that works.
    Unproven,
    /// The service was overloaded just before.
    Peak,
    /// The tests have predicted it, and the admin has passed `--yes` or `--force`.
    Confirmed,
    /// Nothing but the change explains it.
    Change,
}

impl Cause {
    fn verdict(self, problem: &Problem) -> Verdict {
        let label = match self {
            Self::Old => "also before the reload",
            Self::Unrelated => "not due to the change",
            Self::Unproven => "unproven, because the probe fails on older paths too",
            Self::Peak => "during a peak",
            Self::Confirmed => "as confirmed",
            Self::Change => return failure(problem),
        };
        note(label, problem)
    }
}

/// Evaluates a director that already runs its files, and perhaps a wrong change from an earlier run.
pub(crate) fn evaluate_unchanged(director: &Director, now: &Diagnosis, mode: Mode) -> Vec<Verdict> {
    let mut verdicts = Vec::new();
    let mut success = Some("lvs-doctor finds no critical problem");
    for problem in now.problems.iter().filter(|problem| !is_halfway(director, now, problem)) {
        if problem.severity != Severity::Critical && problem.code != VrrpFault {
            verdicts.push(note("warning", problem));
        } else if mode.force {
            verdicts.push(note("accepted by --force", problem).with_help(&problem.fix));
            success = None;
        } else {
            verdicts.push(failure(problem));
        }
    }
    conclude(verdicts, now, success)
}

/// Evaluates the diagnosis after a change. `director` and `probed` are from before it.
pub(crate) fn evaluate(
    director: &Director,
    probed: &ProbedServers,
    before: &Diagnosis,
    after: &Diagnosis,
) -> Vec<Verdict> {
    let scope = Scope::of(director);
    let replicas = before.notes.iter().filter(|note| note.code == Replica);
    let earlier = before.problems.iter().chain(replicas).filter(|problem| !scope.may_have_caused(problem));
    let earlier: BTreeSet<_> = earlier.map(|problem| (&problem.code, &problem.subject)).collect();

    let problems = after.problems.iter().filter(|problem| !is_halfway(director, after, problem));
    let (old, new): (Vec<_>, Vec<_>) = problems.partition(|problem| is_among(&earlier, problem));
    let failures = ServerFailures::new(director, probed, &new);

    let mut verdicts: Vec<_> = old.iter().map(|problem| Cause::Old.verdict(problem)).collect();
    for problem in new {
        if TWO_MASTERS.contains(&problem.code) && scope.may_have_two_masters(problem) {
            verdicts.push(
                Cause::Confirmed.verdict(problem).with_help("apply the change on the other director at once"),
            );
            continue;
        }

        let cause = if OUTAGES.contains(&problem.code) {
            failures.explain_outage(problem)
        } else if SILENT_PATHS.contains(&problem.code) {
            let were_others_silent = earlier.iter().any(|(code, _)| **code == problem.code);
            failures.explain_silence(problem, were_others_silent)
        } else if problem.code == TrackerFailed && !scope.may_have_caused(problem) {
            failures.explain_tracker()
        } else {
            Cause::Change
        };
        verdicts.push(cause.verdict(problem));
    }

    let success = if verdicts.is_empty() {
        "lvs-doctor finds no problem that is due to the change"
    } else {
        "lvs-doctor finds no other problem"
    };
    conclude(verdicts, after, Some(success))
}

/// Returns true if the subject of `problem` had the same trouble `earlier`, perhaps with another symptom.
fn is_among(earlier: &BTreeSet<(&ProblemCode, &Subject)>, problem: &Problem) -> bool {
    let had = |code: &ProblemCode| earlier.contains(&(code, &problem.subject));
    // A change such as `--fail-open` gives the same outage another symptom.
    if OUTAGES.contains(&problem.code) {
        return OUTAGES.iter().any(had);
    }
    // lvs-doctor does not recognize a replica while its first VIP has no holder.
    had(&problem.code) || FAILED_TRACKERS.contains(&problem.code) && had(&Replica)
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
    if !HALFWAY_ON_STANDBY.contains(&problem.code) {
        return HALFWAY.contains(&problem.code);
    }

    let Some(address) = address_in(&problem.subject) else {
        return is_standby(diagnosis, &problem.subject.to_string());
    };
    let vips = &director.vips.planned;
    match vips.iter().find(|vip| vip.address == address) {
        Some(vip) => is_standby(diagnosis, &vip.instance),
        None => !vips.is_empty() && vips.iter().all(|vip| is_standby(diagnosis, &vip.instance)),
    }
}

/// Returns true if an instance leaves its VIPs to another director. A fault is a separate problem.
fn is_standby(diagnosis: &Diagnosis, instance: &str) -> bool {
    let state = diagnosis.director.as_ref().and_then(|director| director.states.get(instance));
    matches!(state, Some(State::Backup | State::Released | State::Fault))
}

/// Returns the address in a subject, which a port or a MAC address may follow.
fn address_in(subject: &Subject) -> Option<IpAddr> {
    match subject {
        Subject::Address(address) => Some(*address),
        Subject::Endpoint(endpoint) => Some(endpoint.ip()),
        Subject::Name(name) => address_in(&Subject::of(name.split_once(' ')?.0)),
    }
}

fn failure(problem: &Problem) -> Verdict {
    Code::Diagnosis.failed(format!("[{}] {}", problem.code, problem.cause), &problem.fix)
}

fn note(label: &str, problem: &Problem) -> Verdict {
    Code::Diagnosis.note(format!("{label}: [{}] {}", problem.code, problem.cause))
}

/// Adds what lvs-doctor could not check. Only a complete diagnosis without a failure is a `success`.
fn conclude(mut verdicts: Vec<Verdict>, diagnosis: &Diagnosis, success: Option<&str>) -> Vec<Verdict> {
    for Problem { subject, cause, .. } in &diagnosis.unknown {
        verdicts.push(Code::Diagnosis.note(format!("not tested: {subject}: {cause}")));
    }
    if diagnosis.unknown.is_empty() && !verdicts.iter().any(Verdict::has_failed) {
        verdicts.extend(success.map(|text| Code::Diagnosis.ok(text.to_owned())));
    }
    verdicts
}
