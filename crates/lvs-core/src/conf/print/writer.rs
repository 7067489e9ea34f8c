//! The output buffer.

use std::fmt::{Display, Write as _};
use std::time::Duration;

use super::quoting::{command_line, owner, quote, seconds};
use crate::conf::At;
use crate::conf::model::Command;

/// An output buffer that indents nested blocks.
#[derive(Default)]
pub(super) struct Writer {
    pub(super) text: String,
    pub(super) depth: usize,
}

impl Writer {
    /// Writes a line without quoting.
    pub(super) fn line(&mut self, words: impl Display) {
        let _ = writeln!(self.text, "{:1$}{words}", "", self.depth * 4);
    }

    /// Writes a keyword and its value, quoted if necessary.
    pub(super) fn word(&mut self, key: &str, value: &str) {
        self.line(format_args!("{key} {}", quote(value)));
    }

    /// Writes a keyword and its value, if there is one.
    pub(super) fn optional(&mut self, key: &str, value: Option<&At<String>>) {
        if let Some(value) = value {
            self.word(key, value);
        }
    }

    /// Writes a value unless it equals the default.
    pub(super) fn value<T: Copy + Display + PartialEq>(&mut self, key: &str, value: T, default: T) {
        if value != default {
            self.line(format_args!("{key} {value}"));
        }
    }

    pub(super) fn seconds(&mut self, key: &str, value: Duration, default: Duration) {
        if value != default {
            self.line(format_args!("{key} {}", seconds(value)));
        }
    }

    pub(super) fn switch(&mut self, key: &str, value: bool, default: bool) {
        if value != default {
            self.line(format_args!("{key}{}", if value { "" } else { " off" }));
        }
    }

    /// Writes a switch that has no default of its own, if it is set.
    pub(super) fn optional_switch(&mut self, key: &str, value: Option<At<bool>>) {
        if let Some(value) = value {
            self.switch(key, *value, !*value);
        }
    }

    /// Writes a keyword without arguments if `value` is true.
    pub(super) fn flag(&mut self, key: &str, value: bool) {
        if value {
            self.line(key);
        }
    }

    pub(super) fn command(&mut self, key: &str, command: Option<&Command>) {
        if let Some(c) = command {
            self.line(format_args!(
                "{key} {}{}",
                command_line(&c.argv),
                owner(c.user.as_ref(), c.group.as_ref())
            ));
        }
    }

    /// Writes a block whose contents `inside` produces.
    pub(super) fn block(&mut self, title: impl Display, inside: impl FnOnce(&mut Self)) {
        self.line(format_args!("{title} {{"));
        self.depth += 1;
        inside(self);
        self.depth -= 1;
        self.line("}");
    }
}
