//! The lines of a rules file, which can be changed to another table.

use std::borrow::Cow;
use std::collections::BTreeMap;

use lvs_core::ipvs::plan::{Op, Scope, changes, step};
use lvs_core::ipvs::table::{ServiceKey, Table};
use lvs_core::rule::Names;
use lvs_core::table_file::rule_lines::{is_comment, operation, words};

use super::line;
use super::tables::{Entry, entry_of};

struct Line<'a> {
    /// The text without the line ending, or `None` once the line is deleted.
    text: Option<Cow<'a, str>>,
    ending: &'a str,
    op: Option<Op>,
    /// True if a load skips the line. It may still have an operation, which does not fit the lines before it.
    is_invalid: bool,
    /// The new lines that follow this one.
    added: Vec<String>,
}

impl Line<'_> {
    /// Deletes a plain rule. Any other line becomes a comment, because the table does not hold all that it says.
    fn remove(&mut self) {
        let text = self.text.take().filter(|text| self.is_invalid || words(text).any(is_comment));
        self.text = text.map(|text| if is_comment(&text) { text } else { format!("# {text}").into() });
        (self.op, self.is_invalid) = (None, false);
    }
}

/// The numbers of the lines that concern a service or its servers.
#[derive(Default)]
struct ServiceLines {
    all: Vec<usize>,
    /// The line that adds the service.
    first: usize,
}

/// A rules file.
pub(super) struct Document<'a> {
    lines: Vec<Line<'a>>,
    /// The lines of new services, which follow all others.
    appended: Vec<String>,
    /// The table of the text as it was parsed.
    table: Table,
    services: BTreeMap<ServiceKey, ServiceLines>,
    entries: BTreeMap<Entry, Vec<usize>>,
    names: &'a dyn Names,
}

impl<'a> Document<'a> {
    pub(super) fn parse(text: &'a str, names: &'a dyn Names) -> Self {
        let mut document = Self {
            lines: Vec::new(),
            appended: Vec::new(),
            table: Table::default(),
            services: BTreeMap::new(),
            entries: BTreeMap::new(),
            names,
        };
        for whole in text.split_inclusive('\n') {
            let (text, ending) = whole.split_at(whole.trim_end_matches(['\r', '\n']).len());
            document.push(text, ending);
        }
        document
    }

    fn push(&mut self, text: &'a str, ending: &'a str) {
        let is_rule = !is_comment(text) && words(text).next().is_some();
        let op = if is_rule { operation(text, self.names) } else { None };
        let is_valid = op.as_ref().is_some_and(|op| step(&mut self.table, op));

        if let Some(entry) = op.as_ref().and_then(entry_of) {
            let (number, service) = (self.lines.len(), self.services.entry(entry.0).or_default());
            service.all.push(number);
            if is_valid && matches!(op, Some(Op::AddService(..))) {
                service.first = number;
            }
            self.entries.entry(entry).or_default().push(number);
        }

        let is_invalid = is_rule && !is_valid;
        self.lines.push(Line { text: Some(text.into()), ending, op, is_invalid, added: Vec::new() });
    }

    pub(super) fn table(&self) -> &Table {
        &self.table
    }

    pub(super) fn invalid_lines(&self) -> Vec<String> {
        let invalid = self.lines.iter().filter(|line| line.is_invalid);
        invalid.filter_map(|line| line.text.as_deref().map(str::to_owned)).collect()
    }

    pub(super) fn disable_invalid_lines(&mut self) {
        self.lines.iter_mut().filter(|line| line.is_invalid).for_each(Line::remove);
    }

    /// Changes as few lines as possible. Call it only once.
    pub(super) fn change_to(&mut self, wanted: &Table) {
        let ops: Vec<_> = changes(&self.table, wanted, &Scope::Everything).collect();

        for op in &ops {
            let Some(entry) = entry_of(op) else { continue };
            match op {
                Op::AddServer(key, ..) if self.table.services.contains_key(key) => self.add_server(key, op),
                Op::AddService(..) | Op::AddServer(..) => self.appended.push(op.to_string()),
                Op::DelService(key) => remove(&mut self.lines, &self.services[key].all),
                Op::DelServer(..) => remove(&mut self.lines, &self.entries[&entry]),
                _ => self.edit(entry, op),
            }
        }
    }

    /// Adds a server after the last line of its service.
    fn add_server(&mut self, key: &ServiceKey, op: &Op) {
        let ServiceLines { all, first } = &self.services[key];
        let last = all.last().unwrap_or(first);
        let text_of = |number: &usize| self.lines[*number].text.as_deref().unwrap_or_default();

        let text = line::new_server(op, text_of(first), text_of(last), self.names);
        self.lines[*last].added.push(text);
    }

    /// Edits the last valid line of an entry, which overrides the others.
    fn edit(&mut self, entry: Entry, edit: &Op) {
        let is_valid = |line: &Line<'_>| !line.is_invalid && line.op.is_some();
        let Some(number) = self.entries[&entry].iter().rfind(|number| is_valid(&self.lines[**number])) else {
            return;
        };

        let line = &mut self.lines[*number];
        if let (Some(text), Some(old)) = (&line.text, &line.op) {
            line.text = Some(line::edit(text, old, edit, self.names).into());
        }
    }

    pub(super) fn text(&self) -> String {
        let has_crlf = self.lines.first().is_some_and(|line| line.ending == "\r\n");
        let newline = if has_crlf { "\r\n" } else { "\n" };
        let append = |text: &mut String, lines: &[String]| {
            for line in lines {
                if !text.is_empty() && !text.ends_with('\n') {
                    text.push_str(newline);
                }
                text.extend([line, newline]);
            }
        };

        let mut text = String::new();
        for line in &self.lines {
            if let Some(kept) = &line.text {
                text.extend([kept, line.ending]);
            }
            append(&mut text, &line.added);
        }
        append(&mut text, &self.appended);
        text
    }
}

fn remove(lines: &mut [Line<'_>], numbers: &[usize]) {
    for number in numbers {
        lines[*number].remove();
    }
}
