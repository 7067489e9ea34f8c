//! A whole run with its output: on the installed files, or on candidates, which the admin may edit several times.

use lvs_core::shell;
use lvs_core::sys::output::{Results, print_error};

use crate::candidates::{self, Candidates, Sources, journal};
use crate::commands::CommandError;
use crate::mode::{Mode, Origin};
use crate::next::{Commands, Next};
use crate::prompt::{self, Answer};
use crate::report::{Report, Status};
use crate::steps;

pub(crate) const TOOL: &str = "lvs-apply";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Format {
    Text,
    Json,
}

impl Format {
    /// Prints the changes and the tests. If the reload is then interrupted, the admin has seen what it was about.
    fn print_findings(self, report: &Report) {
        if self == Self::Text {
            Results::print(&report.findings_text());
        }
    }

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
    let mut report = new_report(Origin::Installed);
    let tested = steps::test(mode, None, &mut report);
    format.print_findings(&report);

    let result = tested.and_then(|tested| steps::finish(&tested, mode, &mut report));
    report.finish(&result);
    report.has_editable_rules = report.unsaved_edits.is_some() && candidates::has_editable_rules();
    format.print(&report);
    report
}

/// Tests copies of the sources, and installs and applies them if they pass.
pub(crate) fn on_candidates(sources: &Sources, mode: Mode, format: Format) -> Report {
    let mut candidates = match Candidates::copy(sources) {
        Ok(candidates) => candidates,
        Err(e) => {
            let mut report = new_report(Origin::Copy);
            format.print_findings(&report);
            report.finish(&Err(e.into()));
            format.print(&report);
            return report;
        }
    };

    let mode = Mode { origin: candidates.origin(), has_editor: sources.is_edit(), ..mode };
    if candidates.are_originals() {
        // After an interruption, this is how the admin finds the change.
        format.remark(&format!("Working on a copy: {}", listed(&candidates)));
    }

    loop {
        let edited = candidates.edit().map_err(CommandError::from);

        // Leaving the editor without a change is how an admin cancels, so the command line then confirms nothing.
        let is_cancelled = mode.has_editor && !candidates.differ();
        let mode = if is_cancelled { Mode { yes: false, force: false, ..mode } } else { mode };

        if let Some(report) = (Round { candidates: &candidates, mode, format }).run(edited) {
            return report;
        }
    }
}

fn new_report(origin: Origin) -> Report {
    let warnings = Vec::from_iter(journal::missing_step());
    Report { origin, warnings, has_editable_rules: origin != Origin::Installed, ..Report::default() }
}

fn listed(candidates: &Candidates) -> String {
    Vec::from_iter(candidates.paths().iter().map(shell::path)).join(" and ")
}

/// What happens between one edit and the next.
struct Round<'a> {
    candidates: &'a Candidates,
    mode: Mode,
    format: Format,
}

impl Round<'_> {
    /// Returns the final report, or `None` if the admin wants to edit the copies again.
    fn run(&self, edited: Result<(), CommandError>) -> Option<Report> {
        let mut report = new_report(self.mode.origin);
        let tested = edited.and_then(|()| steps::test(self.mode, Some(self.candidates), &mut report));
        self.format.print_findings(&report);

        let (result, tested) = match tested {
            Ok(tested) => (steps::finish(&tested, self.mode, &mut report), Some(tested)),
            Err(e) => (Err(e), None),
        };
        let mut next = self.conclude(&result, &mut report);

        let question = next.prompt(self.mode).filter(|_| self.format == Format::Text);
        match (question.map_or(Answer::Quit, prompt::ask), tested) {
            (Answer::Edit, _) => return None,
            // The tests do not run again, so the answer confirms only what the admin has read.
            (Answer::Apply, Some(tested)) => {
                let confirmed = Mode { yes: true, ..self.mode };
                report.tests = report.tests.into_iter().map(|test| test.under(confirmed)).collect();
                let result = steps::finish(&tested, confirmed, &mut report);
                next = self.conclude(&result, &mut report);
            }
            (Answer::Apply | Answer::Quit, _) => {}
        }

        self.leave(next, &report);
        Some(report)
    }

    /// Completes and prints the report.
    fn conclude(&self, result: &Result<Status, CommandError>, report: &mut Report) -> Next {
        report.finish(result);
        if !report.installed.is_empty() {
            self.candidates.record_installation();
        }
        let next = Next::after(report, result.as_ref().err(), self.mode);

        let is_kept = next != Next::Done && self.candidates.differ();
        report.copies = if is_kept { self.candidates.paths() } else { Vec::new() };
        self.format.print(report);
        next
    }

    /// Deletes the copies unless the report names them, and says how to go on.
    fn leave(&self, next: Next, report: &Report) {
        let is_kept = !report.copies.is_empty();
        if !is_kept {
            self.candidates.discard();
        }
        if self.format == Format::Json {
            return;
        }

        if is_kept {
            self.format.remark(&format!("The change is kept in {}", listed(self.candidates)));
        }
        let apply_copies = is_kept.then(|| self.candidates.command());
        if let Some(hint) =
            next.hint(self.mode, &Commands { apply_copies, edit: self.candidates.edit_command() })
        {
            self.format.remark(&format!("help: {hint}"));
        }
    }
}
