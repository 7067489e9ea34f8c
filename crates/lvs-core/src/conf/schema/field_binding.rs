//! Table rows that bind a keyword to its description and to a field of the model.
//!
//! The parser and the printer are driven by these rows. A keyword with custom syntax uses [`Value::Custom`] and needs
//! code in both.

use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::time::Duration;

use super::{Block, Keyword, Status, Tool, VRRP};
use crate::conf::At;
use crate::conf::model::{Command, Fifo, Weight};

/// Accessors for a field of type `T` in the block `B`.
pub(crate) struct Field<B: 'static, T: 'static> {
    pub(crate) get: fn(&B) -> &T,
    pub(crate) set: fn(&mut B) -> &mut T,
}

/// Builds a [`Field`] from a field path, as in `field!(garp.refresh)`.
macro_rules! field {
    ($($path:tt)+) => {
        $crate::conf::schema::field_binding::Field { get: |block| &block.$($path)+, set: |block| &mut block.$($path)+ }
    };
}

pub(crate) use field;

/// The range of all durations.
pub(crate) const ANY_DURATION: RangeInclusive<Duration> = Duration::ZERO..=Duration::MAX;
/// The range of all nonzero durations.
pub(crate) const NONZERO_DURATION: RangeInclusive<Duration> = Duration::from_micros(1)..=Duration::MAX;

/// The argument type of a keyword, and the field that stores it.
pub(crate) enum Value<B: 'static> {
    /// `[on|off]`.
    Switch(Field<B, At<bool>>),
    /// `[on|off]`, stored in an optional field.
    Choice(Field<B, Option<At<bool>>>),
    /// No argument; the keyword sets the field to true.
    Flag(Field<B, At<bool>>),
    /// No argument; the keyword sets the field to false.
    Not(Field<B, At<bool>>),
    /// A duration within the given range.
    Seconds(Field<B, At<Duration>>, RangeInclusive<Duration>),
    /// An integer within the given range.
    Count(Field<B, At<u32>>, RangeInclusive<u32>),
    /// An integer within the given range, stored in an optional field.
    Number(Field<B, Option<At<u32>>>, RangeInclusive<u32>),
    /// A file creation mask.
    Mask(Field<B, Option<At<u32>>>),
    /// The number of packets in a burst. 0 is treated as 1.
    Burst(Field<B, At<u32>>),
    /// One word. The string is the argument's placeholder in the manual.
    Text(Field<B, Option<At<String>>>, &'static str),
    /// An address.
    Address(Field<B, Option<At<IpAddr>>>),
    /// One word with backslash escapes. The string is the argument's placeholder in the manual.
    Escaped(Field<B, Option<At<String>>>, &'static str),
    /// A command line with its user.
    Command(Field<B, Option<Command>>),
    /// A tracking weight, with its maximum absolute value.
    Weight(Field<B, At<Weight>>, i64),
    /// A named pipe.
    Pipe(Field<B, Option<Fifo>>),
    /// The command that reads a notification FIFO.
    PipeReader(Field<B, Option<Fifo>>),
    /// Custom syntax that the block's own code parses and prints, with its synopsis.
    Custom(&'static str),
    /// Arguments that are accepted but not stored, with their synopsis.
    Discarded(&'static str),
}

/// One row of a keyword table: a keyword, its argument type and the field of `B` that stores it.
pub(crate) struct Row<B: 'static> {
    pub(crate) keyword: Keyword,
    pub(crate) value: Value<B>,
}

impl<B> Row<B> {
    const fn new(name: &'static str, value: Value<B>, about: &'static str, status: Status) -> Self {
        let takes = match &value {
            Value::Switch(_) | Value::Choice(_) => "[on|off]",
            Value::Flag(_) | Value::Not(_) => "",
            Value::Seconds(..) => "SECONDS",
            Value::Count(..) | Value::Number(..) | Value::Burst(_) => "N",
            Value::Mask(_) => "MODE ...",
            Value::Address(_) => "IP",
            Value::Command(_) | Value::PipeReader(_) => "COMMAND ...",
            Value::Weight(..) => "N [reverse]",
            Value::Pipe(_) => "PATH [USER [GROUP]]",
            Value::Text(_, takes)
            | Value::Escaped(_, takes)
            | Value::Custom(takes)
            | Value::Discarded(takes) => takes,
        };
        Self { keyword: Keyword { name, takes, about, status, block: None }, value }
    }

    /// Declares a keyword that `tools` implement.
    pub(super) const fn used(
        tools: &'static [Tool],
        name: &'static str,
        value: Value<B>,
        about: &'static str,
    ) -> Self {
        Self::new(name, value, about, Status::Used(tools))
    }

    /// Declares a keyword that has no effect.
    pub(super) const fn ignored(name: &'static str, value: Value<B>, about: &'static str) -> Self {
        Self::new(name, value, about, Status::Ignored)
    }

    /// Declares a keyword that is not implemented. `differs` describes the consequence.
    pub(super) const fn unsupported(
        name: &'static str,
        value: Value<B>,
        about: &'static str,
        differs: &'static str,
    ) -> Self {
        Self::new(name, value, about, Status::Unsupported(differs))
    }

    /// Declares an old name for the keyword `of`.
    pub(super) const fn old(name: &'static str, of: &'static str, takes: &'static str) -> Self {
        Self::new(name, Value::Discarded(takes), "", Status::Old(of))
    }

    /// Declares a keyword that current keepalived does not accept.
    pub(super) const fn foreign(name: &'static str, about: &'static str, instead: &'static str) -> Self {
        Self::new(name, Value::Discarded("..."), about, Status::Foreign(instead))
    }

    /// Overrides the argument synopsis that the value type implies.
    pub(super) const fn takes(mut self, takes: &'static str) -> Self {
        self.keyword.takes = takes;
        self
    }

    /// Attaches the block that this keyword opens.
    pub(super) const fn with(mut self, block: &'static Block) -> Self {
        self.keyword = self.keyword.with(block);
        self
    }
}

/// Declares a keyword that only vrrpd uses.
pub(super) const fn used<B>(name: &'static str, value: Value<B>, about: &'static str) -> Row<B> {
    Row::used(VRRP, name, value, about)
}

/// The keyword table of a block, as groups of rows.
pub(crate) type Rows<B> = &'static [&'static [Row<B>]];

/// Returns the total number of rows.
pub(super) const fn count<B>(rows: Rows<B>) -> usize {
    let (mut sum, mut list) = (0, 0);
    while list < rows.len() {
        sum += rows[list].len();
        list += 1;
    }
    sum
}

/// Collects the keywords of all rows into an array.
pub(super) const fn all<B, const N: usize>(rows: Rows<B>) -> [Keyword; N] {
    let mut all = [Keyword::ignored("", "", ""); N];
    let (mut n, mut list) = (0, 0);
    while list < rows.len() {
        let mut row = 0;
        while row < rows[list].len() {
            all[n] = rows[list][row].keyword;
            (n, row) = (n + 1, row + 1);
        }
        list += 1;
    }
    all
}

/// Converts rows into the keyword slice of a [`Block`].
macro_rules! keywords {
    ($rows:expr) => {
        &$crate::conf::schema::field_binding::all::<_, { $crate::conf::schema::field_binding::count($rows) }>(
            $rows,
        )
    };
}

pub(super) use keywords;
