//! Decides whether a save may replace a file, and what is lost if it does.

use std::collections::BTreeSet;

use lvs_core::conf::Severity;
use lvs_core::conf::schema::TOP;
use lvs_core::ipvs::plan::{Op, Scope, Timeouts, changes};
use lvs_core::ipvs::table::Table;
use lvs_core::rule::Names;
use lvs_core::table_file::rule_lines::{is_comment, words};
use lvs_core::table_file::{InputFormat, TableFile, detect_format};
use lvs_core::text::pluralize;
use lvs_protocol::running_table::{RunningTable, rule_text};

/// The kernel's timeouts after a boot.
const DEFAULT_TIMEOUTS: Timeouts = Timeouts { tcp: 900, tcp_fin: 120, udp: 300 };

/// Why a file must not be replaced.
#[derive(Debug, thiserror::Error)]
pub(super) enum Refusal {
    #[error("the table is empty; load the file with 'ipvsctl apply', or delete it to save an empty table")]
    EmptyTable,
    #[error("it is not a saved table; name another file, or delete it first")]
    OtherFormat,
    #[error(
        "it is a keepalived.conf, not a saved table; name another file, and give tcpcheck this one with --config"
    )]
    KeepalivedConf,
}

/// The contents of the file before the save. A missing file counts as empty.
pub(super) struct OldFile {
    format: InputFormat,
    is_keepalived_conf: bool,
    parsed: TableFile,
    /// The lines that are a comment, or end with one.
    commented_lines: Vec<String>,
}

impl OldFile {
    pub(super) fn parse(text: &str, names: &dyn Names) -> Self {
        let commented = text.lines().filter(|line| words(line).any(is_comment));
        Self {
            format: detect_format(text),
            is_keepalived_conf: text.lines().any(starts_with_keyword),
            parsed: TableFile::parse("", text, names),
            commented_lines: commented.map(str::to_owned).collect(),
        }
    }

    /// Fails if replacing the file with `table` is probably a mistake. The host's own rules file may be
    /// anything but a keepalived.conf, so that a save repairs a damaged one.
    pub(super) fn check_replacement(&self, table: &Table, is_rules_file: bool) -> Result<(), Refusal> {
        if self.is_keepalived_conf {
            return Err(Refusal::KeepalivedConf);
        }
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

    /// Describes the edits of the rules file that saving `table` undoes. Each text continues the file's name.
    pub(super) fn undone_edits(&self, table: &Table, running: Option<&RunningTable>) -> Vec<String> {
        let lost = self.lost_rules(table, running);
        let restored = running.map(|running| self.restored_rules(running)).unwrap_or_default();
        let mut texts = Vec::new();
        if !lost.is_empty() {
            let (count, lines) = (pluralize(lost.len(), "rule"), lost.join("\n"));
            texts.push(format!("had {count} that the saved table lacks:\n{lines}"));
        }
        if !restored.is_empty() {
            let (count, lines) = (pluralize(restored.len(), "deleted rule"), restored.join("\n"));
            texts.push(format!("was edited without 'lvs-apply', so the save has restored {count}:\n{lines}"));
        }
        texts
    }

    /// Lists the comments, each with its whole line. The text continues the file's name.
    pub(super) fn lost_comments(&self) -> Option<String> {
        if self.commented_lines.is_empty() {
            return None;
        }
        let count = pluralize(self.commented_lines.len(), "comment");
        Some(format!("had {count}, which the save has erased:\n{}", self.commented_lines.join("\n")))
    }

    /// Describes the timeouts of a JSON file, unless they are the defaults. The text continues the file's name.
    pub(super) fn lost_timeouts(&self) -> Option<String> {
        let timeouts = self.parsed.timeouts?;
        let Timeouts { tcp, tcp_fin, udp } = DEFAULT_TIMEOUTS;
        let pairs = [(timeouts.tcp, tcp), (timeouts.tcp_fin, tcp_fin), (timeouts.udp, udp)];
        // A value of 0 leaves a timeout as it is.
        if pairs.iter().all(|(value, default)| *value == 0 || value == default) {
            return None;
        }
        Some(format!(
            "had connection timeouts, which rule lines cannot hold; to keep them, run 'tcpcheck reload', and then \
             'ipvsctl {}' now and at every boot",
            Op::SetTimeouts(timeouts)
        ))
    }

    /// Returns the running services and servers that were deleted from the file since its last load or save.
    fn restored_rules(&self, running: &RunningTable) -> Vec<String> {
        // A missing or empty file is no edit: a reload refuses it, and advises a save.
        if self.parsed.table.services.is_empty() {
            return Vec::new();
        }
        let unsaved: BTreeSet<_> = running.unsaved_edits().iter().map(Op::to_string).collect();
        let mut restored = Vec::new();
        for op in changes(&self.parsed.table, &running.table(), &Scope::Everything) {
            let rule = op.to_string();
            if matches!(op, Op::AddService(..) | Op::AddServer(..)) && !unsaved.contains(&rule) {
                restored.push(rule);
            }
        }
        restored
    }

    /// Returns the file's rules that `table` lacks. If the file was loaded into `running`, those are only the invalid
    /// ones, because the admin has changed the others on purpose since.
    fn lost_rules(&self, table: &Table, running: Option<&RunningTable>) -> Vec<String> {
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

/// Returns true if a line begins with a top-level keyword of keepalived.conf, perhaps after an `@` condition.
fn starts_with_keyword(line: &str) -> bool {
    let mut words = line.split([' ', '\t', '{']);
    let first = words.find(|word| !word.is_empty() && !word.starts_with('@'));
    first.is_some_and(|word| TOP.find(word).is_some() || word.starts_with("include"))
}
