//! Decides what a save makes of a file, and what is lost by that.

use std::borrow::Cow;

use lvs_core::conf::schema::TOP;
use lvs_core::ipvs::plan::{Op, Scope, Timeouts, changes};
use lvs_core::ipvs::table::Table;
use lvs_core::rule::Names;
use lvs_core::table_file::{InputFormat, TableFile, detect_format};
use lvs_core::text::pluralize;
use lvs_protocol::running_table::rule_text;

use super::merge::{Conflict, Merged, merge, overwrite};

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
    #[error(
        "it has changes that are not applied yet, and the save would undo these:\n{}\n\
         make those lines agree with the table, and save again\n\
         'ipvsctl save --force' drops all of the file's changes, and 'tcpcheck reload --force' all of the table's",
        .0.iter().map(Conflict::to_string).collect::<Vec<_>>().join("\n")
    )]
    Conflicts(Vec<Conflict>),
}

/// The contents of the file before the save. A missing file counts as empty.
pub(super) struct OldFile<'a> {
    text: &'a str,
    names: &'a dyn Names,
    format: InputFormat,
    parsed: TableFile,
}

impl<'a> OldFile<'a> {
    pub(super) fn parse(text: &'a str, names: &'a dyn Names) -> Self {
        Self { text, names, format: detect_format(text), parsed: TableFile::parse("", text, names) }
    }

    /// Fails if replacing the file with `table` is probably a mistake. The host's own rules file may be
    /// anything but a keepalived.conf, so that a save repairs a damaged one.
    pub(super) fn check_replacement(&self, table: &Table, is_rules_file: bool) -> Result<(), Refusal> {
        if self.text.lines().any(starts_with_keyword) {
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

    /// Returns true if the file has a valid rule. One without is damaged or new, so what it lacks is nobody's change.
    pub(super) fn has_services(&self) -> bool {
        !self.parsed.table.services.is_empty()
    }

    /// Returns the file with the edits from `loaded` to `table`. Without `loaded`, the file gets exactly `table`.
    pub(super) fn updated(&self, loaded: Option<&Table>, table: &Table) -> Result<Merged, Refusal> {
        let text = match self.format {
            InputFormat::Json => Cow::from(rule_text(&self.parsed.table)),
            InputFormat::Keepalived if !self.has_services() && !self.text.contains('#') => Cow::from(""),
            _ => Cow::from(self.text),
        };
        match loaded {
            // Without an edit, a large file need not be parsed a second time.
            Some(loaded) if loaded == table && self.parsed.findings.is_empty() => {
                let unapplied = changes(table, &self.parsed.table, &Scope::Everything).collect();
                Ok(Merged { text: text.into_owned(), unapplied, invalid_lines: Vec::new() })
            }
            Some(loaded) => merge(&text, loaded, table, self.names).map_err(Refusal::Conflicts),
            None => Ok(overwrite(&text, table, self.names)),
        }
    }

    /// Lists the file's rules that `table` lacks. The text continues the file's name.
    pub(super) fn lost_rules(&self, table: &Table) -> Option<String> {
        let lost: Vec<_> = changes(table, &self.parsed.table, &Scope::Everything)
            .filter(|op| !matches!(op, Op::DelService(_) | Op::DelServer(..)))
            .map(|op| op.to_string())
            .collect();
        let count = pluralize(lost.len(), "rule");
        (!lost.is_empty()).then(|| format!("had {count} that the saved table lacks:\n{}", lost.join("\n")))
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
}

/// Returns true if a line begins with a top-level keyword of keepalived.conf, perhaps after an `@` condition.
fn starts_with_keyword(line: &str) -> bool {
    let mut words = line.split([' ', '\t', '{']);
    let first = words.find(|word| !word.is_empty() && !word.starts_with('@'));
    first.is_some_and(|word| TOP.find(word).is_some() || word.starts_with("include"))
}
