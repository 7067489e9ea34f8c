//! Finds a variable in the units' environment files.

use std::io::{self, ErrorKind};

use lvs_core::sys::file;
use lvs_core::text::nearest;

use super::syntax::{Located, StatementKind, Word, split, statements};
use super::unit::{Daemon, ENVIRONMENT_FILES, PATH};
use crate::candidates::{Kind, MAX_OPTIONS_BYTES};

/// What one file says about a variable.
#[derive(Debug)]
pub(crate) struct Variable {
    pub name: &'static str,
    pub file: String,
    /// The contents of the file.
    pub text: String,
    /// The variable's name in each of its assignments.
    pub assigned_at: Vec<Word>,
    /// The value of the last assignment.
    pub value: Located,
    /// A later attempt to assign the variable, which systemd does not recognize.
    pub ignored: Option<Word>,
}

impl Variable {
    pub(crate) fn parse(name: &'static str, file: &str, text: String) -> Self {
        let (mut assigned_at, mut value, mut ignored) = (Vec::new(), Vec::new(), None);
        for statement in statements(&text) {
            let StatementKind::Assignment(assignment) = statement.kind else { continue };
            let written = assignment.name.text.as_str();
            if written == name {
                assigned_at.push(assignment.name);
                (value, ignored) = (assignment.value, None);
            } else if written.split_whitespace().eq(["export", name])
                || assigned_at.is_empty() && resembles(written, name)
            {
                ignored = Some(assignment.name);
            } else {
                // After an unclosed quote, the next assignment becomes part of the value.
                let mut words = split(assignment.value.into_iter()).into_iter();
                ignored = words.find(|word| word.text.starts_with(&format!("{name}="))).or(ignored);
            }
        }
        Self { name, file: file.to_owned(), text, assigned_at, value, ignored }
    }

    /// Reads the last of the units' environment files that mentions the variable.
    pub(crate) fn read(name: &'static str) -> io::Result<Self> {
        for path in ENVIRONMENT_FILES.into_iter().rev() {
            let variable = Self::read_from(name, path)?;
            if variable.is_mentioned() {
                return Ok(variable);
            }
        }
        Ok(Self::parse(name, PATH, String::new()))
    }

    /// Reads one file. A missing file counts as empty.
    pub(crate) fn read_from(name: &'static str, path: &str) -> io::Result<Self> {
        let candidate = Kind::Options.substitute().filter(|_| path == PATH);
        let path = candidate.as_deref().unwrap_or(path);
        let bytes = match file::open(path).and_then(|input| file::read_limited(input, MAX_OPTIONS_BYTES)) {
            Ok(bytes) => bytes,
            Err(e) if e.kind() == ErrorKind::NotFound => Vec::new(),
            Err(e) => return Err(io::Error::new(e.kind(), format!("{path}: {e}"))),
        };
        Ok(Self::parse(name, path, String::from_utf8_lossy(&bytes).into_owned()))
    }

    pub(crate) fn is_assigned(&self) -> bool {
        !self.assigned_at.is_empty()
    }

    pub(crate) fn is_mentioned(&self) -> bool {
        self.is_assigned() || self.ignored.is_some()
    }

    /// Returns true if a shell would give the variable another value than systemd does.
    pub(crate) fn has_shell_syntax(&self) -> bool {
        self.ignored.as_ref().is_some_and(|word| word.text.starts_with("export"))
            || self.value.iter().any(|(_, c)| matches!(c, '$' | '`' | '#'))
    }

    pub(crate) fn words(&self) -> Vec<String> {
        split(self.value.iter().copied()).into_iter().map(|word| word.text).collect()
    }
}

/// Returns true if `written` is a misspelling of `name`. Names such as `VRRPD_OPTIONS_OLD` and `SNMPD_OPTIONS` are deliberate.
fn resembles(written: &str, name: &str) -> bool {
    let written = written.trim_start_matches('\u{feff}').to_ascii_uppercase();
    if written.contains(name) {
        return written == name;
    }
    written.chars().next() == name.chars().next() && nearest(&written, [name].into_iter()).is_some()
}

/// Returns the daemon's options on this host. There are none if the file cannot be read.
pub fn words(daemon: Daemon) -> Vec<String> {
    Variable::read(daemon.variable()).map(|variable| variable.words()).unwrap_or_default()
}

/// Returns the daemon's options in the text of an options file.
pub fn words_in(text: &str, daemon: Daemon) -> Vec<String> {
    Variable::parse(daemon.variable(), PATH, text.to_owned()).words()
}

/// Returns true if this host's files assign the daemon's variable, or attempt to.
pub fn is_mentioned(daemon: Daemon) -> bool {
    Variable::read(daemon.variable()).is_ok_and(|variable| variable.is_mentioned())
}

/// Returns the first value of one of the daemon's options on this host, such as `--rules`.
pub fn value(daemon: Daemon, option: &str) -> Option<String> {
    value_in(&words(daemon), option).map(str::to_owned)
}

/// Returns the first value of an option that is written as `OPTION VALUE` or `OPTION=VALUE`. The other words may be invalid.
pub fn value_in<'a>(words: &'a [String], option: &str) -> Option<&'a str> {
    values_in(words, option).first().copied()
}

/// Returns all values of a repeatable option, as [`value_in`] finds them.
pub fn values_in<'a>(words: &'a [String], option: &str) -> Vec<&'a str> {
    let mut values = Vec::new();
    for (index, word) in words.iter().enumerate() {
        match word.split_once('=') {
            Some((name, value)) if name == option => values.push(value),
            None if word == option => values.extend(words.get(index + 1).map(String::as_str)),
            _ => {}
        }
    }
    values
}
