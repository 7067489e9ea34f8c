//! Compares what only directors with `tcpcheck watch --rules` report: the checksums, the check options and the saved files.

use lvs_core::shell::word;
use lvs_protocol::checksums::{ComparedState, Part};

use super::Node;
use crate::report::Severity::{Note, Warning};
use crate::report::{Code, Problems};

const ALIGN_OPTIONS: &str = "on each director: lvs-apply --edit options  # make TCPCHECK_OPTIONS equal";
const ALIGN_OPTIONS_IN_PLACE: &str = "make TCPCHECK_OPTIONS equal on the directors, then run lvs-apply";
const ALIGN_DRAINS: &str = "repeat the drains on the other director";

/// Reports the differences between two directors that `found` does not have yet.
pub(super) fn compare(a: Node<'_>, b: Node<'_>, found: &mut Problems) {
    if a.state.rules_file.is_none() || b.state.rules_file.is_none() {
        return;
    }
    let edits_copies = a.state.edits_copies && b.state.edits_copies;
    if let (Some(ours), Some(theirs)) = (&a.state.compared, &b.state.compared) {
        running_state([a, b], ours, theirs, edits_copies, found);
    }
    saved_tables(a, b, edits_copies, found);
    for node in [a, b] {
        let parts = match (&node.state.compared, node.state.saved_table) {
            (Some(_), Some(_)) => continue,
            (None, Some(_)) => "its check options",
            (Some(_), None) => "its saved table",
            (None, None) => "its check options and saved table",
        };
        let cause = format!("the report of {} lacks {parts}", node.host);
        found.add(Note, Code::NotChecked, node.host, &cause, "compare them by hand");
    }
}

fn has_code(found: &Problems, code: &Code) -> bool {
    found.0.iter().any(|problem| problem.code == *code)
}

fn running_state(
    nodes: [Node<'_>; 2],
    ours: &ComparedState,
    theirs: &ComparedState,
    edits_copies: bool,
    found: &mut Problems,
) {
    let [a, b] = nodes.map(|node| node.host);
    for part in ours.checksums.differences(&theirs.checksums) {
        match part {
            // The summary of a configuration omits some settings, such as connection thresholds.
            Part::Table if !has_code(found, &Code::ServiceDiffers) => {
                let cause = format!("'ipvsctl -Sn' prints different rules on {a} and {b}");
                nodes[0].report_difference(Code::ServiceDiffers, "table", &cause, found);
            }
            Part::Drains if !has_code(found, &Code::DrainDiffers) => {
                let cause = contrast("the drains", [(a, &ours.drains), (b, &theirs.drains)]);
                found.add(Warning, Code::DrainDiffers, "drains", &cause, ALIGN_DRAINS);
            }
            Part::CheckOptions => {
                let cause = contrast("the checks", [(a, &ours.check_options), (b, &theirs.check_options)]);
                let fix = if edits_copies { ALIGN_OPTIONS } else { ALIGN_OPTIONS_IN_PLACE };
                found.add(Warning, Code::ChecksDiffer, "tcpcheck", &cause, fix);
            }
            _ => {}
        }
    }
}

/// Names the entries that only one of two directors has.
fn contrast(subject: &str, [first, second]: [(&str, &[String]); 2]) -> String {
    let mut clauses = Vec::new();
    for ((host, own), (_, other)) in [(first, second), (second, first)] {
        let only: Vec<_> = own.iter().filter(|entry| !other.contains(entry)).map(String::as_str).collect();
        if !only.is_empty() {
            clauses.push(format!("only {host} has {}", only.join(", ")));
        }
    }
    format!("{subject} differ: {}", clauses.join("; "))
}

fn saved_tables(a: Node<'_>, b: Node<'_>, edits_copies: bool, found: &mut Problems) {
    let (Some(ours), Some(theirs)) = (a.state.saved_table, b.state.saved_table) else { return };
    let unsaved = [a, b].into_iter().find(|node| node.notes.iter().any(|n| n.code == Code::UnsavedChanges));
    // Files that agree with different running tables add nothing to that warning.
    if ours == theirs || unsaved.is_none() && has_code(found, &Code::ServiceDiffers) {
        return;
    }
    let mut cause = format!("the rules files of {} and {} have different tables", a.host, b.host);
    let (place, node) = match unsaved {
        Some(node) => {
            cause += &format!(": {} has unsaved changes", node.host);
            (node.host, node)
        }
        None => ("each director", a),
    };
    let file = node.state.rules_file.as_deref().unwrap_or_default();
    let fix = if edits_copies {
        format!("on {place}: lvs-apply --edit  # make the files agree")
    } else {
        format!("on {place}: ipvsctl save {}", word(file))
    };
    found.add(Warning, Code::SavedTableDiffers, file, &cause, &fix);
}
