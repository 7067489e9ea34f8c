//! Prints keywords whose table row names a field.

use super::vrrp_instances::weight;
use super::{Writer, escape, owner, quote, seconds};
use crate::conf::schema::field_binding::{Row, Rows, Value};

impl Writer {
    /// Prints a block's non-default values in the order of its keyword table. Calls `custom_keyword` for each keyword
    /// with custom syntax.
    pub(super) fn rows<B>(
        &mut self,
        rows: Rows<B>,
        block: &B,
        defaults: &B,
        mut custom_keyword: impl FnMut(&mut Self, &'static str),
    ) {
        for row in rows.iter().copied().flatten() {
            match row.value {
                Value::Custom(_) => custom_keyword(self, row.keyword.name),
                _ => self.row(row, block, defaults),
            }
        }
    }

    fn row<B>(&mut self, Row { keyword, value }: &Row<B>, block: &B, defaults: &B) {
        let key = keyword.name;
        match value {
            Value::Switch(field) => self.switch(key, **(field.get)(block), **(field.get)(defaults)),
            Value::Choice(field) => self.optional_switch(key, *(field.get)(block)),
            Value::Flag(field) => self.flag(key, **(field.get)(block) && !**(field.get)(defaults)),
            Value::Not(field) => self.flag(key, !**(field.get)(block) && **(field.get)(defaults)),
            Value::Seconds(field, _) => {
                let value = **(field.get)(block);
                if value != **(field.get)(defaults) {
                    self.line(format_args!("{key} {}", seconds(value)));
                }
            }
            Value::Count(field, _) | Value::Burst(field) => {
                let value = **(field.get)(block);
                if value != **(field.get)(defaults) {
                    self.line(format_args!("{key} {value}"));
                }
            }
            Value::Number(field, _) => {
                (field.get)(block).iter().for_each(|n| self.line(format_args!("{key} {}", **n)));
            }
            Value::Mask(field) => {
                (field.get)(block).iter().for_each(|mask| self.line(format_args!("{key} 0{:o}", **mask)));
            }
            Value::Text(field, _) => {
                let (value, defaults) = ((field.get)(block), (field.get)(defaults));
                self.optional(key, value.as_ref().filter(|_| value != defaults));
            }
            Value::Address(field) => {
                (field.get)(block).iter().for_each(|a| self.line(format_args!("{key} {}", **a)));
            }
            Value::Escaped(field, _) => {
                let words = (field.get)(block).iter().map(|word| escape(word));
                words.for_each(|word| self.line(format_args!("{key} {word}")));
            }
            Value::Command(field) => self.command(key, (field.get)(block).as_ref()),
            Value::Weight(field, _) => {
                let value = **(field.get)(block);
                if value != **(field.get)(defaults) {
                    self.line(format_args!("{key} {}", weight(value)));
                }
            }
            Value::Pipe(field) => {
                if let Some(pipe) = (field.get)(block) {
                    let owner = owner(pipe.user.as_ref(), pipe.group.as_ref());
                    self.line(format_args!("{key} {}{owner}", quote(&pipe.path)));
                }
            }
            Value::PipeReader(field) => {
                self.command(key, (field.get)(block).as_ref().and_then(|pipe| pipe.script.as_ref()));
            }
            Value::Custom(_) | Value::Discarded(_) => {}
        }
    }
}
