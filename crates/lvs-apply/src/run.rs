//! A whole run with its output: on the installed files, or on candidates, which the admin may edit several times.

use lvs_core::shell;
use lvs_core::sys::output::{Results, print_error};

use crate::candidates::{CandidateError, Candidates, Sources, journal, offers_another_edit};
use crate::commands::CommandError;
use crate::mode::{Mode, Origin};
use crate::report::{Report, Status};
use crate::steps;

pub(crate) const TOOL: &str = "lvs-apply";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Format {
    Text,
    Json,
}

impl Format {
    /// Prints the end of a run.
    fn print(self, report: &Report) {
        if self == Self::Json {
            // Only a path that is not UTF-8 cannot be serialized, and the daemons accept none.
            Results::print(&(serde_json::to_string_pretty(report).unwrap_or_default() + "\n"));
        } else {
            report.errors.iter().for_each(|error| print_error(TOOL, error));
            Results::print(&report.conclusion());
        }
    }

    /// Prints a line that is no part of the report.
    fn remark(self, line: &str) {
        match self {
            Self::Text => Results::print(&format!("{line}\n")),
            Self::Json => print_error(TOOL, line),
        }
    }
}

/// Tests and applies the files that were edited in place.
pub(crate) fn on_installed_files(mode: Mode, format: Format) -> Report {
    let report = test_and_apply(mode, None, format);
    format.print(&report);
    report
}

/// Tests copies of the sources, and installs and applies them if they pass.
pub(crate) fn on_candidates(sources: &Sources, mode: Mode, format: Format) -> Report {
    let mut candidates = match Candidates::copy(sources) {
        Ok(candidates) => candidates,
        Err(e) => {
            let report = without_tests(Err(e), format);
            format.print(&report);
            return report;
        }
    };

    let mode = Mode { strict: true, origin: candidates.origin(), ..mode };
    let paths = Vec::from_iter(candidates.paths().iter().map(shell::path)).join(" and ");
    if candidates.are_originals() {
        // After an interruption, this is how the admin finds the change.
        format.remark(&format!("Working on a copy: {paths}"));
    }

    loop {
        let mut report = match candidates.edit() {
            Ok(()) if candidates.differ() || !sources.is_edit() => {
                test_and_apply(mode, Some(&candidates), format)
            }
            result => without_tests(result, format),
        };

        let has_succeeded = report.status.exit_status() == 0;
        let is_kept =
            candidates.differ() && report.installed.is_empty() && (sources.is_edit() || !has_succeeded);
        if !is_kept {
            candidates.discard();
            format.print(&report);
            return report;
        }

        report.copies = candidates.paths();
        format.print(&report);
        if format == Format::Json {
            return report;
        }

        let is_refused = matches!(report.status, Status::Refused | Status::Invalid);
        if !(sources.is_edit() && is_refused && offers_another_edit()) {
            let yes = if report.lacks_only_confirmation() || mode.yes { " --yes" } else { "" };
            let needs_correction = is_refused && !report.lacks_only_confirmation();
            let condition = if needs_correction { "once that is corrected" } else { "to go on" };
            format.remark(&format!(
                "The change is kept in {paths}\nhelp: {condition}: {}{yes}",
                candidates.command()
            ));
            return report;
        }
    }
}

fn test_and_apply(mode: Mode, candidates: Option<&Candidates>, format: Format) -> Report {
    let mut report = Report { origin: mode.origin, ..Report::default() };
    let tested = steps::test(mode, candidates, &mut report);
    // If the reload is interrupted, the admin has seen what it was about.
    if format == Format::Text {
        Results::print(&report.findings_text());
    }

    let result = tested.and_then(|tested| steps::finish(&tested, mode, &mut report));
    report.finish(result);
    report
}

/// Returns the report of a run that has no change to test, or that has failed before the tests.
fn without_tests(result: Result<(), CandidateError>, format: Format) -> Report {
    let warnings = Vec::from_iter(journal::missing_step());
    let mut report = Report { origin: Origin::Copy, warnings, ..Report::default() };
    if format == Format::Text {
        Results::print(&report.findings_text());
    }

    report.finish(result.map(|()| Status::Unchanged).map_err(CommandError::from));
    report
}
