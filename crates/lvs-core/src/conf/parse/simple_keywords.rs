//! Reads keywords whose table row names the field to set.

use super::context::Context;
use super::fallback::Fallback;
use crate::conf::At;
use crate::conf::model::Fifo;
use crate::conf::schema::field_binding::{Rows, Value};
use crate::conf::syntax::Stmt;

impl Context<'_> {
    /// Looks up `key` in the keyword table `rows` and parses the statement into the matching field of `to`. Returns
    /// false if the table binds the keyword to no field.
    ///
    /// An invalid value is reported and leaves the field unchanged.
    pub(super) fn row<B>(&mut self, rows: Rows<B>, key: &str, s: Stmt<'_>, to: &mut B) -> bool {
        let Some(row) = rows.iter().copied().flatten().find(|row| row.keyword.name == key) else {
            return false;
        };
        match &row.value {
            Value::Switch(field) => self.set_switch(s, (field.set)(to)),
            Value::Choice(field) => self.set_optional_switch(s, (field.set)(to)),
            Value::Flag(field) => *(field.set)(to) = At::new(true, s.place(0)),
            Value::Not(field) => *(field.set)(to) = At::new(false, s.place(0)),
            Value::Seconds(field, range) => self.set_seconds(s, range, (field.set)(to)),
            Value::Count(field, range) => self.set_count(s, range.clone(), (field.set)(to)),
            Value::Number(field, range) => {
                *(field.set)(to) = self.count(s, 1, range.clone(), Fallback::IGNORED);
            }
            Value::Mask(field) => *(field.set)(to) = self.mask(s),
            Value::Burst(field) => self.set_garp_repeat(s, (field.set)(to)),
            Value::Text(field, _) => *(field.set)(to) = Self::text(s, 1),
            Value::Address(field) => *(field.set)(to) = self.address(s, 1),
            Value::Escaped(field, _) => *(field.set)(to) = self.quoted(s),
            Value::Command(field) => self.notify_command(s, (field.set)(to)),
            Value::Weight(field, max) => {
                let weight = (field.set)(to);
                let fallback = Fallback::Number(weight.value.value.into());
                *weight = self.weight(s, 1, *max, fallback).unwrap_or(*weight);
            }
            Value::Pipe(field) => {
                let pipe = (field.set)(to);
                if pipe.is_some() {
                    self.warn_repeated(s);
                    return true;
                }
                let (user, group) = (Self::text(s, 2), Self::text(s, 3));
                *pipe = Self::text(s, 1).map(|path| Fifo { path, user, group, script: None });
            }
            Value::PipeReader(field) => self.pipe_reader(s, (field.set)(to)),
            Value::Custom(_) | Value::Discarded(_) => return false,
        }
        true
    }

    /// Warns about a keyword that is repeated in its block.
    pub(super) fn warn_repeated(&mut self, s: Stmt<'_>) {
        let message = format!("{} is already set in this block: this line has no effect", s.key());
        self.findings.warning("written-twice", s.place(0), message).help("remove one of the two lines");
    }

    fn mask(&mut self, s: Stmt<'_>) -> Option<At<u32>> {
        let words: Vec<String> = (1..).map_while(|at| Some(Self::text(s, at)?.value)).collect();
        match crate::conf::parse_umask(&words.join(" ")) {
            Ok(mask) => Some(At::new(mask, s.place(1))),
            Err(help) => {
                let message = format!("{} is not a file creation mask; the line is skipped", words.join(" "));
                self.findings.warning("bad-number", s.place(1), message).help(help);
                None
            }
        }
    }

    fn pipe_reader(&mut self, s: Stmt<'_>, to: &mut Option<Fifo>) {
        match to {
            Some(pipe) => self.notify_command(s, &mut pipe.script),
            None => {
                let message = format!("{} has no FIFO defined above it; the line is skipped", s.key());
                let help = format!("write {} PATH above it", s.key().trim_end_matches("_script"));
                self.findings.warning("missing-value", s.place(0), message).help(help);
            }
        }
    }

    /// Reads the `smtp_alert` of one block.
    fn set_optional_switch(&mut self, s: Stmt<'_>, to: &mut Option<At<bool>>) {
        *to = self.switch(s).or(*to);
    }
}
