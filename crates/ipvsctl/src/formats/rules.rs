//! Builds a table from a file of rule lines.

use std::collections::HashMap;

use lvs_core::ipvs::plan::{Op, step};
use lvs_core::ipvs::table::Table;
use lvs_core::rule::{Command, IgnoredOption, Names, parse_with_dropped, saved_server};

use crate::formats::input_limits::{MAX_BAD_LINES, MAX_LINE_BYTES, long_line, too_many_bad_lines};
use crate::rule_tokenizer::{is_comment, words};

/// The result of one line: its operation and warnings, or a finding code and an error message.
pub(crate) type Found = Result<(Op, Vec<IgnoredOption>), (&'static str, String)>;

/// Applies rule lines to an empty table, calling `each` with the number, text and result of every rule. Stops after
/// [`MAX_BAD_LINES`] errors, and reports each kind of warning at most that often.
pub(crate) fn table(text: &str, names: &dyn Names, mut each: impl FnMut(usize, &str, Found)) -> Table {
    let mut table = Table::default();
    let (mut errors, mut warnings) = (0, HashMap::new());
    for (number, line) in (1..).zip(text.lines()) {
        if line.len() > MAX_LINE_BYTES {
            each(number, "", Err(("too-large", long_line(number))));
            break;
        }
        if is_comment(line) || words(line).next().is_none() {
            continue;
        }
        if errors == MAX_BAD_LINES {
            each(number, line, Err(("too-many", too_many_bad_lines())));
            break;
        }
        let mut found = rule_line(&mut table, line, names);
        match &mut found {
            Ok((_, dropped)) => dropped.retain(|warning| {
                let count = warnings.entry(warning.code).or_insert(0);
                *count += 1;
                *count <= MAX_BAD_LINES
            }),
            Err(_) => errors += 1,
        }
        each(number, line, found);
    }
    table
}

fn rule_line(table: &mut Table, line: &str, names: &dyn Names) -> Found {
    let (command, dropped) = match saved_server(line) {
        Some(op) => (Command::Op(op), Vec::new()),
        None => parse_with_dropped(words(line), names).map_err(|e| ("bad-rule", e.text))?,
    };
    match command {
        Command::Op(op)
            if !matches!(op, Op::SetTimeouts(_) | Op::StartDaemon(_) | Op::StopDaemon(..) | Op::Zero(_)) =>
        {
            if step(table, &op) {
                Ok((op, dropped))
            } else {
                Err(("bad-order", conflict_message(table, &op)))
            }
        }
        _ => Err(("not-a-change", "a table has services and real servers only".to_owned())),
    }
}

/// Explains why an operation conflicts with the preceding lines.
fn conflict_message(table: &Table, op: &Op) -> String {
    match op {
        Op::AddService(key, _) => format!("an earlier line adds the service {key} already"),
        Op::AddServer(key, server, _) if table.services.contains_key(key) => {
            format!("an earlier line adds the real server {server} of {key} already")
        }
        Op::EditServer(key, server, _) | Op::DelServer(key, server) if table.services.contains_key(key) => {
            format!("no line before it adds the real server {server} of {key}")
        }
        Op::AddServer(key, ..)
        | Op::EditServer(key, ..)
        | Op::DelServer(key, _)
        | Op::EditService(key, _)
        | Op::DelService(key)
        | Op::Zero(Some(key)) => format!("no line before it adds the service {key} (-A {key})"),
        other => format!("{other} does not fit the lines before it"),
    }
}
