//! The result of a run, as JSON and as text.

use std::net::IpAddr;
use std::path::PathBuf;

use lvs_core::shell;
use lvs_protocol::plan::{Obstacle, UnsavedEdits};
use serde::Serialize;

use crate::candidates::CandidateError;
use crate::change::Change;
use crate::commands::CommandError;
use crate::mode::{Mode, Origin};
use crate::verdicts::{Level, Verdict, enumerate};

/// The README's commands. Installing or upgrading keepalived would start its unit, which stops ours.
const FIRST_START: &str = "to start them, now and at every boot:
  systemctl mask --now keepalived
  systemctl enable lvs-director.target
  systemctl start lvs-director.target tcpcheck vrrpd";

/// How a run has ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Status {
    /// The daemons already run the files.
    Unchanged,
    /// The tests of a dry run have passed.
    Passed,
    Applied,
    /// A new director has its files, and its daemons can be started.
    Installed,
    /// The daemons run the files, but the diagnosis has failed.
    Unhealthy,
    /// A test has failed, or a daemon must be started or restarted.
    Refused,
    /// A file has an error.
    Invalid,
    /// A daemon does not respond, or has not applied the change.
    #[default]
    Failed,
}

impl Status {
    pub(crate) fn exit_status(self) -> u8 {
        match self {
            Self::Unchanged | Self::Passed | Self::Applied | Self::Installed => 0,
            Self::Unhealthy | Self::Refused | Self::Failed => 1,
            Self::Invalid => 2,
        }
    }
}

/// The output of `--json`.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Report {
    pub status: Status,
    /// True if the daemons were asked to reload, even if that has failed.
    pub changed: bool,
    pub changes: Vec<Change>,
    pub tests: Vec<Verdict>,
    pub obstacles: Vec<Obstacle>,
    pub warnings: Vec<String>,
    pub errors: Vec<String>,
    /// What the run concludes from lvs-doctor.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub diagnosis: Vec<Verdict>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unsaved_edits: Option<UnsavedEdits>,
    /// The files that the candidates have replaced.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub installed: Vec<PathBuf>,
    /// The files that the candidates of a dry run would replace.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub would_install: Vec<PathBuf>,
    /// The command that applies the replaced files again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub undo: Option<String>,
    /// The copies of the candidates that were not installed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub copies: Vec<PathBuf>,
    #[serde(skip)]
    pub origin: Origin,
    /// True if `--edit` and `--rules` work on this host.
    #[serde(skip)]
    pub has_editable_rules: bool,
    /// True if this run has written a new director's files, and systemd would start its daemons.
    #[serde(skip)]
    pub needs_units_enabled: bool,
    /// The directors that differ from this one after the change.
    #[serde(skip)]
    pub differing_directors: Vec<IpAddr>,
    /// True if a failed installation could not be undone.
    #[serde(skip)]
    pub is_not_restored: bool,
}

impl Report {
    /// Returns the status with which a run ends after the tests, or `None` if it goes on to apply the changes.
    pub(crate) fn status_without_reload(&self, mode: Mode) -> Option<Status> {
        if self.has_failed_test() && !mode.force {
            Some(Status::Refused)
        } else if self.changes.is_empty() {
            Some(Status::Unchanged)
        } else if mode.dry_run {
            Some(Status::Passed)
        } else if !self.obstacles.is_empty() {
            Some(Status::Refused)
        } else {
            None
        }
    }

    pub(crate) fn finish(&mut self, result: &Result<Status, CommandError>) {
        self.status = match result {
            Ok(_) if self.diagnosis.iter().any(Verdict::has_failed) => Status::Unhealthy,
            Ok(status) => *status,
            Err(CommandError::Invalid(_)) if !self.changed => Status::Invalid,
            Err(CommandError::Candidate(e)) if e.is_invalid_input() => Status::Invalid,
            Err(_) => Status::Failed,
        };
        self.is_not_restored =
            matches!(result, Err(CommandError::Candidate(CandidateError::NotRestored { .. })));
        self.errors.extend(result.as_ref().err().map(ToString::to_string));
    }

    /// Returns true if files were installed, and none of them has replaced one.
    pub(crate) fn is_first_installation(&self) -> bool {
        !self.installed.is_empty() && self.undo.is_none()
    }

    pub(crate) fn has_failed_test(&self) -> bool {
        self.tests.iter().any(Verdict::has_failed)
    }

    pub(crate) fn lacks_only_confirmation(&self) -> bool {
        self.has_failed_test() && self.tests.iter().all(|test| test.level <= Level::Unconfirmed)
    }

    /// Formats the changes, the warnings and the tests.
    pub(crate) fn findings_text(&self) -> String {
        let changes: Vec<_> = self.changes.iter().map(ToString::to_string).collect();
        section("Changes", &changes)
            + &section("Warnings", &self.warnings)
            + &section("Tests", &lines(&self.tests))
    }

    /// Formats the diagnosis, what has happened, and what to do next.
    pub(crate) fn conclusion(&self) -> String {
        let mut text = section("Diagnosis", &lines(&self.diagnosis));
        // A start or restart would load the change, whatever its tests say.
        let condition = if self.has_failed_test() { "once the tests pass: " } else { "" };
        for path in &self.installed {
            text += &format!("Installed {}\n", path.display());
        }
        if self.needs_units_enabled {
            text += &format!("The daemons are not running.\nhelp: {condition}{FIRST_START}\n");
        } else {
            for Obstacle { reason, command } in &self.obstacles {
                text += &format!("{reason}\nhelp: {condition}{command}\n");
            }
        }
        if self.status == Status::Applied && !self.differing_directors.is_empty() {
            text += &format!("Applied here. Now change {}.\n", enumerate(&self.differing_directors));
        } else {
            text += self.candidates_text().unwrap_or(self.result_text());
        }
        if let (Status::Unhealthy | Status::Failed, Some(command)) = (self.status, &self.undo) {
            text += &format!("help: to go back: {command}\n");
        }
        text + &self.unsaved_edits_text()
    }

    fn unsaved_edits_text(&self) -> String {
        let Some(UnsavedEdits { file, rules }) = &self.unsaved_edits else { return String::new() };
        // The list of changes has them already.
        if self
            .changes
            .iter()
            .any(|change| matches!(change, Change::DroppedEdit(rule) if rules.contains(rule)))
        {
            return String::new();
        }

        let path = shell::word(file);
        let keep = if self.has_editable_rules { "lvs-apply --edit" } else { "ipvsctl save" };
        // --yes would also confirm the changes that have not been applied.
        let drop = if self.has_editable_rules && self.changes.is_empty() {
            format!("lvs-apply --rules {path} --yes")
        } else {
            format!("ipvsctl apply --prune {path}")
        };
        section(&format!("The running table has unsaved edits, which {file} lacks:"), rules)
            + &format!("help: to keep them: {keep}\nhelp: to drop them: {drop}\n")
    }

    /// Returns the conclusions that differ if the tested files are not the installed ones.
    fn candidates_text(&self) -> Option<&'static str> {
        let is_installed = !self.installed.is_empty();
        Some(match self.status {
            _ if self.origin == Origin::Installed => return None,
            _ if self.is_not_restored => {
                "The old files could not all be put back; 'lvs-apply -n' shows what is installed but not applied.\n"
            }
            Status::Unchanged if is_installed => "The daemons already run this configuration.\n",
            Status::Refused if is_installed => "The change takes effect with the step above.\n",
            Status::Refused | Status::Invalid => "Nothing was installed.\n",
            Status::Failed if !self.changed && !is_installed => "Nothing was installed.\n",
            Status::Failed if !is_installed => {
                "The reload has failed, so the old files are back; 'lvs-apply -n' shows whether the daemons run them.\n"
            }
            _ => return None,
        })
    }

    fn result_text(&self) -> &'static str {
        match self.status {
            Status::Unchanged => "Nothing has changed.\n",
            Status::Passed => "No test has failed; nothing was applied (dry run).\n",
            Status::Applied => "Applied.\n",
            Status::Installed => "The change takes effect with the step above.\n",
            Status::Unhealthy if self.changed => {
                "The change IS APPLIED on this director. Do not go on to the other one: first repair this, or undo the edit and apply that.\n"
            }
            Status::Unhealthy => {
                "Nothing has changed, but this director has a problem. Do not go on to the other one until it is repaired.\n\
                 If the problem is older than your edit, --force accepts it.\n"
            }
            Status::Refused if self.lacks_only_confirmation() => {
                "Nothing was applied. If this is what you meant, add --yes or --force. Otherwise correct the files before the next start.\n"
            }
            Status::Refused if self.has_failed_test() => {
                "Nothing was applied. Correct the files or the servers before the next start, which would load this change.\n\
                 If the tests are wrong, --force overrides them.\n"
            }
            Status::Refused => "Nothing was applied. Run lvs-apply after the step above.\n",
            Status::Invalid => "Nothing was applied. Correct the files before the next start.\n",
            Status::Failed if self.changed => {
                "The change may be applied in part; 'lvs-apply -n' shows what is left.\n"
            }
            Status::Failed => "Nothing was applied.\n",
        }
    }
}

/// Formats the verdicts with the failures last, next to the conclusion.
fn lines(verdicts: &[Verdict]) -> Vec<String> {
    let mut verdicts = Vec::from_iter(verdicts);
    verdicts.sort_by_key(|verdict| verdict.has_failed().then_some(verdict.level));

    let mut lines = Vec::new();
    for verdict in verdicts {
        lines.push(format!("{:<8}{}", verdict.label(), verdict.message));
        lines.extend(verdict.help.iter().map(|help| format!("{:<8}help: {help}", "")));
    }
    lines
}

fn section(heading: &str, lines: &[String]) -> String {
    if lines.is_empty() { String::new() } else { format!("{heading}\n  {}\n", lines.join("\n  ")) }
}
