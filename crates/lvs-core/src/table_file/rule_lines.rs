//! Builds a table from a file of rule lines.

use std::borrow::Cow;
use std::collections::HashMap;

use super::TableFile;
use super::host_names::FileNames;
use crate::ipvs::plan::{Op, step};
use crate::ipvs::table::Table;
use crate::rule::{Command, IgnoredOption, Names, parse_with_dropped, saved_server};

/// The token that is ignored in rule lines, as in ipvsadm, so that a line may be a whole shell command.
pub(super) const NAME: &str = "ipvsadm";
/// The other command with which a line may begin. [`words`] keeps it, because ipvsadm rejects it.
pub(super) const OWN_NAME: &str = "ipvsctl";
/// The line length limit. A typical rule line has about 100 bytes.
pub const MAX_LINE_BYTES: usize = 1 << 20;
/// Reading stops after this many invalid rule lines.
pub const MAX_BAD_LINES: usize = 1000;

/// Splits a line at whitespace, without quoting, and drops every `ipvsadm` token.
pub fn words(line: &str) -> impl Iterator<Item = &str> {
    let mut rest = line;
    // Searching by characters instead of bytes would make reading a rule a third slower.
    std::iter::from_fn(move || {
        let start = rest.bytes().position(|b| !is_blank(b))?;
        let (word, after) =
            rest[start..].split_at(rest[start..].bytes().position(is_blank).unwrap_or(rest.len() - start));
        rest = after;
        Some(word)
    })
    .filter(|w| *w != NAME)
}

fn is_blank(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t' | b'\r')
}

/// Returns true if a line is a comment, or a word begins one. ipvsadm itself does not support comments.
pub fn is_comment(line: &str) -> bool {
    line.trim_start().starts_with('#')
}

/// Returns the error message for a file with more than [`MAX_BAD_LINES`] errors.
pub fn too_many_bad_lines() -> String {
    format!("{MAX_BAD_LINES} lines are invalid, so the rest is not read: is this the right file?")
}

/// Returns the error message for a line above the length limit.
pub fn long_line(number: usize) -> String {
    format!("line {number} has more than 1 MiB, and no line may: is a line end missing?")
}

/// The result of one line: its operation and warnings, or a finding code and an error message.
pub(crate) type Found = Result<(Op, Vec<IgnoredOption>), (&'static str, String)>;

/// Applies rule lines to an empty table, calling `each` with the number, text and result of every rule. Stops after
/// [`MAX_BAD_LINES`] errors, and reports each kind of warning at most that often. The result has only the findings that
/// belong to no line.
pub(crate) fn table(text: &str, names: &dyn Names, mut each: impl FnMut(usize, &str, Found)) -> TableFile {
    let (mut file, names) = (TableFile::default(), FileNames::new(text, names));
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
        let mut found = rule_line(&mut file, line, &names);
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
    file.findings.extend(names.warning());
    file
}

fn rule_line(file: &mut TableFile, line: &str, names: &dyn Names) -> Found {
    let (op, dropped) = parse_line(line, names)?;
    if step(&mut file.table, &op) {
        return Ok((op, dropped));
    }
    file.in_conflict.extend(op.service());
    Err(("bad-order", conflict_message(&file.table, &op)))
}

/// Returns the operation of one rule, without regard to the lines before it, or `None` if the line is invalid.
pub fn operation(line: &str, names: &dyn Names) -> Option<Op> {
    parse_line(line, names).ok().map(|(op, _)| op)
}

fn parse_line(line: &str, names: &dyn Names) -> Found {
    let (command, dropped) = match saved_server(line) {
        Some(op) => (Command::Op(op), Vec::new()),
        None => parse_with_dropped(arguments(line).iter().map(AsRef::as_ref), names)
            .map_err(|e| ("bad-rule", e.text))?,
    };
    match command {
        Command::Op(op)
            if !matches!(op, Op::SetTimeouts(_) | Op::StartDaemon(_) | Op::StopDaemon(..) | Op::Zero(_)) =>
        {
            Ok((op, dropped))
        }
        other => Err(("not-a-change", misplaced_message(&other))),
    }
}

/// Explains why a valid command is no rule, and where a setting belongs instead.
fn misplaced_message(command: &Command) -> String {
    let why = "a rules file has services and real servers only";
    let (op, keyword) = match command {
        Command::Op(op @ Op::SetTimeouts(_)) => (op, "lvs_timeouts"),
        Command::Op(op @ Op::StartDaemon(_)) => (op, "lvs_sync_daemon"),
        _ => return why.to_owned(),
    };
    format!("{why}; run 'ipvsctl {op}' at every boot, or use a keepalived.conf with {keyword} in global_defs")
}

/// Returns the words between the command's name and a comment. It corrects a mark of 2^31 or more, which `ipvsadm -S` prints as a negative number.
fn arguments(line: &str) -> Vec<Cow<'_, str>> {
    let after_name = words(line).skip_while(|word| *word == OWN_NAME);
    let mut all: Vec<_> = after_name.take_while(|word| !is_comment(word)).map(Cow::from).collect();
    if let [_, option, value, ..] = &mut all[..] {
        if let ("-f", Ok(mark @ ..0)) = (option.as_ref(), value.parse::<i32>()) {
            *value = (mark as u32).to_string().into();
        }
    }
    all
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

#[cfg(test)]
mod tests;
