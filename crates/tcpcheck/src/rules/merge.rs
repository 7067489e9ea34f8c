//! Decides whether the rules file replaces the running table, and which edits the file lacks.

use std::collections::BTreeSet;

use lvs_core::addr::Endpoint;
use lvs_core::conf::Severity;
use lvs_core::ipvs::plan::{Op, Scope, changes};
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::table_file::TableFile;
use lvs_protocol::running_table::{RunningTable, add_missing, parse_rules, rule_text};

/// The rules file is empty, as it is after an interrupted `ipvsctl -Sn > FILE`.
#[derive(Debug, thiserror::Error)]
#[error("{0} has no rules; save the running table with 'ipvsctl -Sn > {0}'")]
pub(crate) struct EmptyFile(String);

/// Replaces the running table with the file's if that has changed since the two last agreed. Returns the edits that this
/// drops. A file with errors removes nothing, because what it lacks may be on a line that was skipped.
pub(crate) fn merge(running: &mut RunningTable, file: &TableFile) -> Result<Vec<Op>, EmptyFile> {
    undo_clear(running);
    let text = rule_text(&file.table);
    if text.is_empty() && !running.rules.is_empty() {
        return Err(EmptyFile(running.file.clone()));
    }
    if text == running.saved && running.is_editable {
        return Ok(Vec::new());
    }
    let mut table = file.table.clone();
    if file.findings.iter().any(|finding| finding.severity == Severity::Error) {
        add_missing(&mut table, running.table());
    }
    let rules = rule_text(&table);
    let dropped = edits_missing_from(running, &rules);
    (running.rules, running.saved) = (rules, text);
    Ok(dropped)
}

/// Restores the table if it has been empty since a `-C`.
pub(crate) fn undo_clear(running: &mut RunningTable) {
    if let Some(rules) = running.cleared.take() {
        running.rules = rules;
    }
}

/// Returns the edits since the last save that `rules` lacks.
pub(crate) fn edits_missing_from(running: &RunningTable, rules: &str) -> Vec<Op> {
    if running.rules == running.saved {
        return Vec::new();
    }
    let (table, saved, other) = (running.table(), parse_rules(&running.saved), parse_rules(rules));
    let different: BTreeSet<_> = changes(&other, &table, &Scope::Everything).map(|op| target(&op)).collect();
    changes(&saved, &table, &Scope::Everything).filter(|op| different.contains(&target(op))).collect()
}

fn target(op: &Op) -> (Option<ServiceKey>, Option<Endpoint>) {
    match *op {
        Op::AddServer(key, server, _) | Op::EditServer(key, server, _) | Op::DelServer(key, server) => {
            (Some(key), Some(server))
        }
        _ => (op.service().copied(), None),
    }
}

#[cfg(test)]
mod tests {
    use lvs_core::rule::NoNames;

    use super::*;

    fn rules(servers: &[u8]) -> String {
        let lines = servers.iter().map(|n| format!("-a -t 10.0.0.100:80 -r 10.0.0.{n}:80 -g -w 1\n"));
        format!("-A -t 10.0.0.100:80 -s rr\n{}", lines.collect::<String>())
    }

    /// Merges a file into a table to which the servers 2 and 3 were added. Returns the result and the dropped edits.
    fn merged(file: &str) -> Result<(String, Vec<String>), EmptyFile> {
        let mut running = RunningTable {
            is_editable: true,
            saved: rules(&[1]),
            rules: rules(&[1, 2, 3]),
            ..Default::default()
        };
        let dropped = merge(&mut running, &TableFile::parse("rules", file, &NoNames))?;
        Ok((running.rules, dropped.iter().map(Op::to_string).collect()))
    }

    #[test]
    fn new_spelling_of_the_same_rules_keeps_the_edits() {
        let file = "# web\n-A -t 10.0.0.100:80 -s rr\n-a -t 10.0.0.100:80 -r 10.0.0.1\n";
        assert_eq!(merged(file).unwrap(), (rules(&[1, 2, 3]), vec![]));
    }

    #[test]
    fn changed_file_drops_only_the_edits_that_it_lacks() {
        let dropped = "-a -t 10.0.0.100:80 -r 10.0.0.3:80 -g -w 1".to_owned();
        assert_eq!(merged(&rules(&[2, 4])).unwrap(), (rules(&[2, 4]), vec![dropped]));
    }

    #[test]
    fn file_with_a_bad_line_removes_nothing() {
        assert_eq!(merged(&(rules(&[4]) + "-a -t oops\n")).unwrap(), (rules(&[1, 2, 3, 4]), vec![]));
    }

    #[test]
    fn file_without_rules_is_refused() {
        assert!(merged("# nothing\n").is_err());
    }
}
