//! The result of a run, as JSON and as text.

use lvs_protocol::plan::Obstacle;
use serde::Serialize;

use crate::changes::Change;
use crate::commands::CommandError;
use crate::verdicts::{Outcome, Verdict};

/// How a run has ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Status {
    /// The daemons already run the files.
    Unchanged,
    /// The tests of a dry run have passed.
    Passed,
    Applied,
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
            Self::Unchanged | Self::Passed | Self::Applied => 0,
            Self::Refused | Self::Failed => 1,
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
}

impl Report {
    /// Returns the status with which a run ends after the tests, or `None` if it goes on to apply the changes.
    pub(crate) fn status_without_reload(&self, is_dry_run: bool, is_forced: bool) -> Option<Status> {
        if self.changes.is_empty() {
            Some(Status::Unchanged)
        } else if self.has_failed_test() && !is_forced {
            Some(Status::Refused)
        } else if is_dry_run {
            Some(Status::Passed)
        } else if !self.obstacles.is_empty() {
            Some(Status::Refused)
        } else {
            None
        }
    }

    pub(crate) fn finish(&mut self, result: Result<Status, CommandError>) {
        self.status = match &result {
            Ok(status) => *status,
            Err(CommandError::Invalid(_)) if !self.changed => Status::Invalid,
            Err(_) => Status::Failed,
        };
        self.errors.extend(result.err().map(|error| error.to_string()));
    }

    fn has_failed_test(&self) -> bool {
        self.tests.iter().any(|test| test.result == Outcome::Failed)
    }

    /// Formats the changes, the warnings and the tests.
    pub(crate) fn findings_text(&self) -> String {
        let mut tests = Vec::new();
        for test in &self.tests {
            tests.push(format!("{:<8}{}", test.result.label(), test.message));
            tests.extend(test.help.iter().map(|help| format!("{:<8}help: {help}", "")));
        }
        let changes: Vec<_> = self.changes.iter().map(ToString::to_string).collect();
        let mut text = String::new();
        for (heading, lines) in [("Changes", &changes), ("Warnings", &self.warnings), ("Tests", &tests)] {
            if !lines.is_empty() {
                text += &format!("{heading}\n  {}\n", lines.join("\n  "));
            }
        }
        text
    }

    /// Formats what has happened, and what to do next.
    pub(crate) fn conclusion(&self) -> String {
        let mut text = String::new();
        // A start or restart would load the change, whatever its tests say.
        let condition = if self.has_failed_test() { "once the tests pass: " } else { "" };
        for Obstacle { reason, command } in &self.obstacles {
            text += &format!("{reason}\nhelp: {condition}{command}\n");
        }
        text + match self.status {
            Status::Unchanged => "Nothing has changed.\n",
            Status::Passed => "The tests have passed; nothing was applied (dry run).\n",
            Status::Applied => "Applied.\n",
            Status::Refused if self.has_failed_test() => {
                "Nothing was applied. Correct the files or the servers before the next start, which would load this change.\n"
            }
            Status::Refused => "Nothing was applied. Run lvs-apply again after the step above.\n",
            Status::Invalid => "Nothing was applied. Correct the files before the next start.\n",
            Status::Failed if self.changed => {
                "The change may be applied in part; 'lvs-apply -n' shows what is left.\n"
            }
            Status::Failed => "Nothing was applied.\n",
        }
    }
}
