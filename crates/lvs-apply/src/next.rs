//! Decides how a run on candidates goes on after its report: which prompt it shows, and which command it advises. No I/O.

use crate::candidates::CandidateError;
use crate::commands::CommandError;
use crate::mode::Mode;
use crate::report::{Report, Status};

/// What the admin can do with the copies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Next {
    /// They are no longer needed.
    Done,
    /// They have an error, or a test has failed.
    Correct,
    /// Only a confirmation is missing.
    Confirm,
    /// Nothing is known against them, so they can be applied as they are.
    Proceed,
    /// They lack a change that someone else has installed, so applying them would undo it.
    StartOver,
    /// An installed file could not be put back. The journal may name a copy.
    Recover,
}

/// The question that a terminal shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Prompt {
    EditAgain,
    ApplyEditOrQuit,
}

/// The commands that a hint can name.
pub(crate) struct Commands {
    /// Tests and installs the copies. `None` if they equal the installed files, and so are not kept.
    pub apply_copies: Option<String>,
    /// Opens new copies of the same files.
    pub edit: String,
}

impl Next {
    /// Selects the step that follows a finished report. `error` is the one that has ended the run.
    pub(crate) fn after(report: &Report, error: Option<&CommandError>, mode: Mode) -> Self {
        match (error, report.status) {
            (Some(CommandError::Candidate(CandidateError::NotRestored { .. })), _) => Self::Recover,
            _ if !report.installed.is_empty() => Self::Done,
            (Some(CommandError::Candidate(CandidateError::Changed(_))), _) => Self::StartOver,
            (Some(CommandError::Rejected(_) | CommandError::Candidate(CandidateError::NoRulesFile)), _)
            | (_, Status::Invalid) => Self::Correct,
            (_, Status::Failed) => Self::Proceed,
            (_, Status::Refused) if report.lacks_only_confirmation() => Self::Confirm,
            (_, Status::Refused) if report.has_failed_test() => Self::Correct,
            (_, Status::Passed | Status::Unchanged) if mode.dry_run && mode.has_editor => Self::Proceed,
            (
                _,
                Status::Passed
                | Status::Unchanged
                | Status::Applied
                | Status::Installed
                | Status::Unhealthy
                | Status::Refused,
            ) => Self::Done,
        }
    }

    /// Only `--edit` asks, because a script that passes a file may run on a terminal too.
    pub(crate) fn prompt(self, mode: Mode) -> Option<Prompt> {
        match self {
            _ if !mode.has_editor => None,
            Self::Confirm if !mode.dry_run => Some(Prompt::ApplyEditOrQuit),
            Self::Confirm | Self::Correct => Some(Prompt::EditAgain),
            Self::Done | Self::Proceed | Self::StartOver | Self::Recover => None,
        }
    }

    /// Returns the advice with which the run ends.
    pub(crate) fn hint(self, mode: Mode, Commands { apply_copies, edit }: &Commands) -> Option<String> {
        let yes = if mode.yes { " --yes" } else { "" };
        Some(match (self, apply_copies) {
            (Self::StartOver, _) => format!("repeat your change on the new file: {edit}"),
            (Self::Confirm, Some(apply)) => format!("if this is what you meant: {apply} --yes"),
            (Self::Confirm, None) if mode.has_editor => {
                "to apply the installed files: lvs-apply --yes".to_owned()
            }
            (Self::Confirm, None) => "if this is what you meant, add --yes".to_owned(),
            (Self::Correct, Some(apply)) => format!("once that is corrected: {apply}{yes}"),
            (Self::Proceed, Some(apply)) => format!("to go on: {apply}{yes}"),
            (Self::Done | Self::Recover, _) | (Self::Correct | Self::Proceed, None) => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use super::Next::*;
    use super::*;
    use crate::verdicts::{membership, unused_checks};

    const EDIT: Mode = Mode {
        yes: false,
        dry_run: false,
        force: false,
        origin: crate::mode::Origin::Copy,
        has_editor: true,
    };
    const FILE: Mode = Mode { has_editor: false, ..EDIT };
    const DRY_EDIT: Mode = Mode { dry_run: true, ..EDIT };

    fn next(mut report: Report, result: &Result<Status, CommandError>, mode: Mode) -> Next {
        report.finish(result);
        Next::after(&report, result.as_ref().err(), mode)
    }

    fn installed() -> Report {
        Report { installed: vec!["/etc/lvs/rules".into()], changed: true, ..Report::default() }
    }

    #[test]
    fn each_result_has_its_next_step() {
        let unconfirmed = || membership::unterminated("rules").under(EDIT);
        let failed = || unused_checks::verdict(&Default::default()).under(EDIT);
        let with = |tests| Report { tests, ..Report::default() };

        for (report, status, mode, expected) in [
            (installed(), Status::Applied, EDIT, Done),
            (installed(), Status::Unhealthy, EDIT, Done),
            (installed(), Status::Refused, EDIT, Done),
            (with(vec![]), Status::Refused, EDIT, Done),
            (with(vec![]), Status::Unchanged, EDIT, Done),
            (with(vec![]), Status::Passed, DRY_EDIT, Proceed),
            (with(vec![]), Status::Passed, Mode { dry_run: true, ..FILE }, Done),
            (with(vec![unconfirmed()]), Status::Refused, EDIT, Confirm),
            (with(vec![unconfirmed(), failed()]), Status::Refused, EDIT, Correct),
        ] {
            assert_eq!(next(report, &Ok(status), mode), expected, "{status:?}");
        }
    }

    #[test]
    fn each_error_has_its_next_step() {
        let not_restored =
            CandidateError::NotRestored { cause: String::new(), restore: CandidateError::NoRulesFile.into() };

        for (report, error, expected) in [
            (Report::default(), CommandError::Invalid(String::new()), Correct),
            (Report::default(), CommandError::Rejected(Vec::new()), Correct),
            (Report::default(), CandidateError::Empty("rules").into(), Correct),
            (Report::default(), CandidateError::NoRulesFile.into(), Correct),
            (Report::default(), CandidateError::Changed(PathBuf::new()).into(), StartOver),
            (Report::default(), CommandError::Edited, Proceed),
            (installed(), CommandError::Failed(String::new()), Done),
            (installed(), not_restored.into(), Recover),
        ] {
            let name = format!("{error:?}");
            assert_eq!(next(report, &Err(error), EDIT), expected, "{name}");
        }
    }

    #[test]
    fn prompt_and_hint_follow_from_the_step() {
        let commands = Commands { apply_copies: Some("APPLY".to_owned()), edit: "EDIT".to_owned() };

        for (next, mode, prompt, command) in [
            (Done, EDIT, None, None),
            (Correct, EDIT, Some(Prompt::EditAgain), Some("APPLY")),
            (Confirm, EDIT, Some(Prompt::ApplyEditOrQuit), Some("APPLY --yes")),
            (Confirm, DRY_EDIT, Some(Prompt::EditAgain), Some("APPLY --yes")),
            (Confirm, FILE, None, Some("APPLY --yes")),
            (Proceed, Mode { yes: true, ..EDIT }, None, Some("APPLY --yes")),
            (StartOver, EDIT, None, Some("EDIT")),
            (Recover, EDIT, None, None),
        ] {
            let hint = next.hint(mode, &commands);

            assert_eq!(next.prompt(mode), prompt, "{next:?}");
            assert_eq!(hint.as_deref().map(|hint| hint.split_once(": ").unwrap().1), command, "{next:?}");
        }
    }
}
