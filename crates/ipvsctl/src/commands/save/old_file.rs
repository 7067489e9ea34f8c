//! Decides whether a save may replace a file, and what is lost if it does.

use std::collections::BTreeSet;

use lvs_core::conf::Severity;
use lvs_core::ipvs::table::Table;
use lvs_core::rule::Names;
use lvs_core::table_file::{InputFormat, TableFile, detect_format};
use lvs_protocol::running_table::{RunningTable, rule_text};

/// Why a file must not be replaced.
#[derive(Debug, thiserror::Error)]
pub(super) enum Refusal {
    #[error("the table is empty; load the file with 'ipvsctl apply', or delete it to save an empty table")]
    EmptyTable,
    #[error("it is not a saved table; name another file, or delete it first")]
    OtherFormat,
}

/// The contents of the file before the save. A missing file counts as empty.
pub(super) struct OldFile {
    format: InputFormat,
    parsed: TableFile,
}

impl OldFile {
    pub(super) fn parse(text: &str, names: &dyn Names) -> Self {
        Self { format: detect_format(text), parsed: TableFile::parse("", text, names) }
    }

    /// Fails if replacing the file with `table` is probably a mistake. The host's own rules file may have any
    /// format, so that a save repairs a damaged one.
    pub(super) fn check_replacement(&self, table: &Table, is_rules_file: bool) -> Result<(), Refusal> {
        if self.format == InputFormat::Keepalived && !is_rules_file {
            return Err(Refusal::OtherFormat);
        }
        // A line with an error may be meant as a service.
        let has_rules = !self.parsed.table.services.is_empty() || !self.parsed.findings.is_empty();
        if table.services.is_empty() && has_rules {
            return Err(Refusal::EmptyTable);
        }
        Ok(())
    }

    /// Returns the file's rules that `table` lacks. If the file was loaded into `running`, those are only the invalid
    /// ones, because the admin has changed the others on purpose since.
    pub(super) fn lost_rules(&self, table: &Table, running: Option<&RunningTable>) -> Vec<String> {
        let mut lost = self.invalid_rules();
        if running.is_some_and(|running| running.is_loaded(&self.parsed.table)) {
            return lost;
        }
        let (old, new) = (rule_text(&self.parsed.table), rule_text(table));
        let kept: BTreeSet<_> = new.lines().collect();
        lost.extend(old.lines().filter(|line| !kept.contains(line)).map(str::to_owned));
        lost
    }

    /// Returns the lines that tcpcheck skips at its start.
    fn invalid_rules(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for finding in &self.parsed.findings {
            if let (Severity::Error, Some(excerpt)) = (finding.severity, &finding.at) {
                lines.push(excerpt.text.clone());
            }
        }
        lines
    }
}
