//! The steps of a run: test the changes, install and apply them, and diagnose the result.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::Path;
use std::thread;
use std::time::Duration;

use lvs_core::rule::Names;
use lvs_core::runtime::cli::{Wait, WaitError};
use lvs_core::runtime::config::addresses;
use lvs_core::sys::clock;
use lvs_core::sys::process::deployment::Deployment;
use lvs_core::sys::resolver::{self, Lookups};
use lvs_protocol::checksums::Part;
use lvs_protocol::doctor::Report as Diagnosis;
use lvs_protocol::options_file::vrrpd_socket_name;
use lvs_protocol::running_table::loaded_hosts;
use lvs_protocol::tcpcheck;
use lvs_protocol::vrrpd::Report as VrrpStatus;

use crate::candidates::{self, Candidates, Installation};
use crate::commands::{self, CommandError};
use crate::director::Director;
use crate::files::Files;
use crate::mode::Mode;
use crate::report::{Report, Status};
use crate::verdicts::coverage::Coverage;
use crate::verdicts::paths::ProbedServers;
use crate::verdicts::{self, Verdict, diagnosis, health, membership, scripts, service_vips, unused_checks};
use crate::{compare, probes, unsaved_edits};

/// The `keepalived` command needs a moment to start a daemon that the change has added.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(10);
const CONFIRMATION_INTERVAL: Duration = Duration::from_millis(200);
/// The shortest wait between the reload and the second diagnosis.
const MIN_SETTLING_TIME: Duration = Duration::from_secs(5);
/// The first diagnosis and that wait share this time. lvs-doctor takes up to 5 s, so the diagnosis adds at most 15 s.
const MAX_TIME_BEFORE_SECOND_DIAGNOSIS: Duration = Duration::from_secs(10);
const LOOKUP_TIME_AFTER_FAILURE: Duration = Duration::from_millis(200);

/// What the tests were about.
pub(crate) struct Tested<'a> {
    /// `None` if the installed files were tested.
    candidates: Option<&'a Candidates>,
    director: Director,
    files: Files,
    probed: ProbedServers,
    /// The unsaved edits before the tests.
    known_edits: Vec<String>,
}

impl Tested<'_> {
    /// Returns true if the plan drops unsaved edits that a reload alone would keep.
    fn restores_table(&self) -> bool {
        self.candidates.is_some_and(Candidates::have_given_rules)
            && self.director.services.unsaved_edits.is_some()
    }

    /// Returns true if applying would drop an edit that was made after the tests began.
    fn would_drop_new_edit(&self) -> bool {
        let has_new_edit = unsaved_edits::read().iter().any(|edit| !self.known_edits.contains(edit));
        has_new_edit
            && (self.candidates.is_some_and(Candidates::has_rules) || !unsaved_edits::survive_reload())
    }

    /// Returns true if neither daemon runs.
    fn is_stopped(&self) -> bool {
        !self.director.services.is_running && !self.director.vips.is_running
    }

    /// Returns true if both daemons are configured, and neither runs.
    fn awaits_both_daemons(&self) -> bool {
        let Director { services, vips, .. } = &self.director;
        self.is_stopped() && services.obstacle.is_some() && vips.obstacle.is_some()
    }

    /// Returns true if the admin has left the editor without a change.
    fn is_unedited(&self, mode: Mode) -> bool {
        mode.has_editor && !self.candidates.is_some_and(Candidates::differ)
    }
}

/// Validates the files, and records the changes and the results of their tests in `report`.
pub(crate) fn test<'a>(
    mode: Mode,
    candidates: Option<&'a Candidates>,
    report: &mut Report,
) -> Result<Tested<'a>, CommandError> {
    await_name_server();
    let files = Files::read()?;
    let known_edits = unsaved_edits::read();
    let director = read_director(candidates.map(Candidates::directory))?;
    let mut tested = Tested { candidates, director, files, probed: ProbedServers::default(), known_edits };

    let director = &tested.director;
    let Director { services, vips, .. } = director;
    report.changes = compare::list(director);
    report.unsaved_edits.clone_from(&services.unsaved_edits);
    for name in candidates.into_iter().flat_map(Candidates::unterminated) {
        report.tests.push(membership::unterminated(name).under(mode));
    }

    if report.changes.is_empty() {
        if tested.is_stopped() {
            return Err(CommandError::NoDirector);
        }
        return Ok(tested);
    }
    report.obstacles = services.obstacle.iter().chain(&vips.obstacle).cloned().collect();
    report.warnings.extend(merge(&services.warnings, &vips.warnings));
    // A forced run leaves these to the reload, which applies the valid part under the `keepalived` command.
    let rejections = merge(&services.rejections, &vips.rejections);
    if !rejections.is_empty() && !mode.force {
        return Err(CommandError::Rejected(rejections));
    }

    let coverage = Coverage::of(&report.changes);
    let (mut verdicts, (of_paths, probed)) = concurrently(
        || probes::test_new_vips(director, &coverage),
        || probes::test_paths(director, &coverage),
    );
    verdicts.extend(service_vips::evaluate(director));
    verdicts.extend(health::evaluate(director, &coverage.services, &probed));
    verdicts.extend(membership::evaluate(director, mode.origin));
    verdicts.extend(of_paths);
    verdicts.extend(scripts::evaluate(director));
    verdicts.extend(coverage.verdicts);
    if candidates.is_some() {
        verdicts.extend(test_before_installation(&tested, mode, report));
    }
    verdicts.extend(verdicts::unsaved_edits::dropped(&services.dropped_edits));

    report.tests.extend(verdicts.into_iter().map(|verdict| verdict.under(mode)));
    tested.probed = probed;
    Ok(tested)
}

/// Looks up the host names of the running table, so that not every command of the run waits for a name that fails.
fn await_name_server() {
    let names = Lookups::cached();
    names.prefetch(&loaded_hosts().into_keys().collect());
    if names.has_failed() {
        resolver::limit_wait(LOOKUP_TIME_AFTER_FAILURE);
    }
}

/// Runs the tests that only candidates get. For files that were edited in place, the diagnosis finds these problems.
fn test_before_installation(tested: &Tested<'_>, mode: Mode, report: &Report) -> Vec<Verdict> {
    let services = &tested.director.services;
    // A forced run installs the copy, and then deletes it.
    let kept = tested.candidates.filter(|_| mode.dry_run || !mode.force);
    let mut verdicts = probes::test_firewall(&tested.director, kept.and_then(Candidates::changed_rules));
    verdicts.extend(services.new_unused_checks.iter().map(unused_checks::verdict));

    if services.dropped_edits.is_empty() && tested.is_unedited(mode) && report.obstacles.is_empty() {
        verdicts.push(verdicts::unsaved_edits::unapplied_files());
    }
    verdicts
}

/// Does what the results of the tests and `mode` allow.
pub(crate) fn finish(tested: &Tested<'_>, mode: Mode, report: &mut Report) -> Result<Status, CommandError> {
    let _lock = tested.candidates.filter(|_| !mode.dry_run).map(|_| candidates::lock()).transpose()?;
    let status = report.status_without_reload(mode);

    // The candidates may differ only in comments, or may wait for a restart.
    let has_passed = !mode.dry_run && (mode.force || !report.has_failed_test());
    if status.is_some() && has_passed && tested.candidates.is_some() {
        install(tested, report)?;
    }

    if let Some(candidates) = tested.candidates.filter(|_| mode.dry_run && !report.has_failed_test()) {
        report.would_install = candidates.differing_targets();
    }

    match status {
        Some(Status::Unchanged) if !mode.dry_run && !tested.is_unedited(mode) => {
            report.diagnosis = diagnosis::evaluate_unchanged(&tested.director, &diagnose()?, mode);
            Ok(Status::Unchanged)
        }
        Some(Status::Passed) => check_files(tested).map(|()| Status::Passed),
        Some(Status::Refused) if report.is_first_installation() && tested.is_stopped() => {
            Ok(Status::Installed)
        }
        Some(status) => Ok(status),
        None => apply_and_diagnose(tested, report).map(|()| Status::Applied),
    }
}

/// Fails if a file has changed since the tests began, or the table has a new edit that nobody has confirmed to drop.
fn check_files(tested: &Tested<'_>) -> Result<(), CommandError> {
    let Tested { candidates, files, .. } = tested;
    if let Some(candidates) = candidates {
        candidates.check_targets()?;
    }
    if files.have_changed() || candidates.is_some_and(Candidates::have_changed) {
        return Err(CommandError::Edited);
    }
    if tested.would_drop_new_edit() {
        return Err(CommandError::Edited);
    }
    Ok(())
}

/// Makes sure that the installed files are the tested ones.
fn install<'a>(tested: &Tested<'a>, report: &mut Report) -> Result<Option<Installation<'a>>, CommandError> {
    check_files(tested)?;
    let Some(candidates) = tested.candidates else { return Ok(None) };

    let installation = Installation::perform(candidates)?;
    (report.installed, report.undo) = (installation.paths(), installation.undo_command());

    report.needs_units_enabled = report.is_first_installation()
        && tested.awaits_both_daemons()
        && Deployment::detect() == Deployment::SeparateUnits;
    Ok(Some(installation))
}

fn apply_and_diagnose(tested: &Tested<'_>, report: &mut Report) -> Result<(), CommandError> {
    let start = clock::now();
    let before = diagnose()?;
    let available = MAX_TIME_BEFORE_SECOND_DIAGNOSIS.saturating_sub(clock::now() - start);
    apply(tested, report)?;
    start_changed_checks();
    let needed = tested.director.vips.settling_time;
    let pause = needed.min(available).max(MIN_SETTLING_TIME);
    report.diagnosis = match sleep(pause).and_then(|()| diagnose()) {
        Ok(after) => diagnosis::evaluate(&tested.director, &tested.probed, &before, &after),
        Err(why) => vec![diagnosis::missing(&why)],
    };
    if pause < needed && !report.diagnosis.iter().any(Verdict::has_failed) {
        report.diagnosis.push(diagnosis::too_early(pause, needed));
    }
    if tested.candidates.is_some() {
        report.differing_directors = differing_directors();
    }
    Ok(())
}

/// Makes the new checks run within a second, so that the diagnosis sees their results.
fn start_changed_checks() {
    for daemon in tcpcheck::Client::all(CONFIRMATION_TIMEOUT) {
        // The diagnosis reports a daemon that does not respond.
        _ = daemon.send(&tcpcheck::Request::SkipWarmup);
    }
}

/// Returns the directors that vrrpd has found to differ from this one in more than their drains.
fn differing_directors() -> Vec<IpAddr> {
    let status =
        commands::read::<VrrpStatus>("vrrpd", &["status", "--json", "--socket", &vrrpd_socket_name()]);
    let mut directors = status.ok().and_then(|status| status.directors).unwrap_or_default();
    directors.retain(|director| director.differences.iter().any(|part| *part != Part::Drains));
    directors.iter().map(|director| director.address).collect()
}

fn diagnose() -> Result<Diagnosis, CommandError> {
    commands::read("lvs-doctor", &["--json"])
}

fn sleep(duration: Duration) -> Result<(), CommandError> {
    let wait = Wait::start(duration).map_err(WaitError::from)?;
    loop {
        match wait.pause(duration) {
            Ok(()) => {}
            Err(WaitError::TimedOut) => return Ok(()),
            Err(e) => return Err(e.into()),
        }
    }
}

/// Reloads the daemons, and confirms that they run what was tested.
fn apply(tested: &Tested<'_>, report: &mut Report) -> Result<(), CommandError> {
    let installation = install(tested, report)?;
    report.changed = true;
    let result = reload(!tested.director.services.dropped_edits.is_empty());

    if let (Err(cause), Some(installation)) = (&result, installation) {
        installation.undo(cause)?;
        (report.installed, report.undo) = (Vec::new(), None);
        // One daemon may have accepted the new files. If this fails too, the first error says why.
        _ = reload(false);
    }
    result?;

    if tested.restores_table() {
        unsaved_edits::drop_all()?;
        report.unsaved_edits = None;
    }
    confirm(tested)
}

fn reload(drops_edits: bool) -> Result<(), CommandError> {
    let socket = vrrpd_socket_name();
    let mut args = vec!["reload", "--all", "--socket", &socket];
    args.extend(drops_edits.then_some("--force"));
    commands::run("vrrpd", &args)
}

fn confirm(tested: &Tested<'_>) -> Result<(), CommandError> {
    let wait = Wait::start(CONFIRMATION_TIMEOUT).map_err(WaitError::from)?;
    loop {
        let now = read_director(None)?;
        // New options leave the table to the commands that have edited it since the tests.
        let is_table_edited = tested.candidates.is_some_and(|candidates| !candidates.has_rules())
            && unsaved_edits::read() != tested.known_edits;
        let missing =
            if is_table_edited { compare::list(&now) } else { compare::unapplied(&tested.director, &now) };

        let Some(first) = missing.first() else { return Ok(()) };
        if wait.pause(CONFIRMATION_INTERVAL).is_err() {
            return Err(CommandError::Failed(format!("the daemons do not run what was tested: {first}")));
        }
    }
}

/// Asks both daemons' commands for their plans. tcpcheck runs the new checks meanwhile.
fn read_director(candidates: Option<&Path>) -> Result<Director, CommandError> {
    let mut args = vec!["check".to_owned(), "--plan".to_owned()];
    args.extend(candidates.map(|directory| directory.display().to_string()));

    match concurrently(|| commands::read("tcpcheck", &args), || commands::read("vrrpd", &args)) {
        (Ok(services), Ok(vips)) => Ok(Director { services, vips, own_addresses: addresses() }),
        (Err(CommandError::Invalid(one)), Err(CommandError::Invalid(other))) if !one.contains(&other) => {
            Err(CommandError::Invalid(format!("{one}\n{other}")))
        }
        (Err(e), _) | (_, Err(e)) => Err(e),
    }
}

/// Joins the messages of both daemons, without repetitions.
fn merge(first: &[String], second: &[String]) -> Vec<String> {
    let mut seen = BTreeSet::new();
    first.iter().chain(second).filter(|line| seen.insert(*line)).cloned().collect()
}

fn concurrently<A: Send, B>(first: impl FnOnce() -> A + Send, second: impl FnOnce() -> B) -> (A, B) {
    thread::scope(|scope| {
        let first = scope.spawn(first);
        let second = second();
        (first.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)), second)
    })
}
