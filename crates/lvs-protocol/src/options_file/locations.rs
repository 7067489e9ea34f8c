//! Finds the word and the line of a finding. The file is split only once, because a generated one may have thousands of findings.

use std::collections::{BTreeSet, HashMap};

use lvs_core::conf::{Excerpt, Place};

use crate::daemon_units::password::mask_passwords;
use crate::daemon_units::syntax::{Word, split, statements};
use crate::daemon_units::variable::Variable;

/// The total size of the lines that findings quote. Thousands of options may share one line, of which each finding holds a copy.
const MAX_QUOTED_BYTES: usize = 4 << 20;

/// The arguments in the value of a variable.
pub(super) struct Arguments {
    words: Vec<Word>,
    /// The index of the last word with each text, or else of the last `--option=TEXT`.
    indexes: HashMap<String, usize>,
}

impl Arguments {
    pub(super) fn of(variable: &Variable) -> Self {
        let words = split(variable.value.iter().copied());
        let texts = words.iter().map(|word| word.text.as_str()).zip(0..);
        let values = texts
            .clone()
            .filter_map(|(text, index)| Some((text.strip_prefix("--")?.split_once('=')?.1, index)));
        let all = values.filter(|(value, _)| !value.is_empty()).chain(texts);
        let indexes = all.map(|(text, index)| (text.to_owned(), index)).collect();
        Self { words, indexes }
    }

    /// Returns the argument that is `text`, or else one that contains it.
    pub(super) fn find(&self, text: &str) -> Option<&Word> {
        let exact = self.indexes.get(text).map(|index| &self.words[*index]);
        exact.or_else(|| self.words.iter().rfind(|word| !text.is_empty() && word.text.contains(text)))
    }
}

/// The lines of a variable's file.
pub(super) struct Lines<'a> {
    variable: &'a Variable,
    /// The byte offset of each line.
    starts: Vec<usize>,
    /// Each line without its password.
    masked: Vec<String>,
    quoted_bytes: usize,
}

impl<'a> Lines<'a> {
    pub(super) fn of(variable: &'a Variable) -> Self {
        let text = &variable.text;
        let starts: Vec<_> =
            [0].into_iter().chain(text.match_indices('\n').map(|(newline, _)| newline + 1)).collect();

        // A password may follow its option on a later line of the same statement.
        let mut continued = BTreeSet::new();
        for statement in statements(text) {
            let inner = statement.text.trim_end_matches('\n').match_indices('\n');
            continued.extend(inner.map(|(newline, _)| statement.offset + newline + 1));
        }
        let mut bounds: Vec<_> = starts.iter().copied().filter(|start| !continued.contains(start)).collect();
        bounds.push(text.len());
        let masked: String = bounds.windows(2).map(|part| mask_passwords(&text[part[0]..part[1]])).collect();

        Self { variable, starts, masked: masked.lines().map(str::to_owned).collect(), quoted_bytes: 0 }
    }

    pub(super) fn excerpt(&mut self, word: &Word) -> Excerpt {
        let number = self.starts.partition_point(|start| *start <= word.offset);
        let place = Place {
            line: number as u32,
            col: self.variable.text[self.starts[number - 1]..word.offset].chars().count() as u32 + 1,
            file: 0,
            len: u16::try_from(word.text.chars().count()).unwrap_or(u16::MAX),
        };
        let line = self.masked.get(number - 1).filter(|_| self.quoted_bytes < MAX_QUOTED_BYTES);
        let text = line.cloned().unwrap_or_default();
        self.quoted_bytes += text.len();
        Excerpt { file: self.variable.file.clone(), place, text }
    }
}
