//! Holds the text of all files, and looks up lines for excerpts.

use std::borrow::Cow;
use std::collections::HashMap;
use std::rc::Rc;

use super::encoding::{decode, decoded};
use crate::conf::{Excerpt, Files, Place};

/// The text buffers that a tree refers to: one per file, and one for expanded lines.
#[derive(Debug, Default)]
pub(crate) struct Sources<'t> {
    /// File names by number.
    pub(crate) files: Files,
    texts: Vec<Rc<Cow<'t, str>>>,
    /// The location of each file's `include` line.
    included: Vec<Place>,
    /// The text of lines after their definitions were expanded.
    pub(crate) expanded: String,
    /// Maps the location of each `$NAME` to that of its definition.
    pub(crate) origins: HashMap<Place, Place>,
}

/// The buffer number of [`Sources::expanded`].
pub(crate) const EXPANDED: u16 = u16::MAX;

impl<'t> Sources<'t> {
    /// Adds a file and returns its number.
    pub(crate) fn add(&mut self, name: &str, bytes: Cow<'t, [u8]>, included: Place) -> u16 {
        self.texts.push(Rc::new(match bytes {
            Cow::Borrowed(bytes) => decoded(bytes),
            Cow::Owned(bytes) => decode(&bytes).into(),
        }));
        self.included.push(included);
        self.files.add(name)
    }

    /// Returns a shared handle to a file's text, so that more files can be added while it is read.
    pub(crate) fn text_of(&self, file: u16) -> Rc<Cow<'t, str>> {
        self.texts.get(usize::from(file)).cloned().unwrap_or_default()
    }

    pub(crate) fn text(&self, buf: u16) -> &str {
        if buf == EXPANDED {
            &self.expanded
        } else {
            self.texts.get(usize::from(buf)).map_or("", |text| text)
        }
    }

    pub(crate) fn count(&self) -> usize {
        self.texts.len()
    }

    /// Returns the `include` lines that led to a location, innermost first.
    pub(crate) fn includes(&self, place: Place) -> Vec<Place> {
        let mut chain = Vec::new();
        let mut at = self.included.get(usize::from(place.file)).copied().unwrap_or_default();
        while at.is_written() {
            chain.push(at);
            at = self.included.get(usize::from(at.file)).copied().unwrap_or_default();
        }
        chain
    }
}

/// Looks up source lines by number, for the excerpts of findings.
pub(crate) struct LineIndex<'a> {
    sources: &'a Sources<'a>,
    starts: HashMap<u16, Vec<usize>>,
}

impl<'a> LineIndex<'a> {
    /// Creates a lazy index, which scans each file at most once and only as far as needed.
    pub(crate) fn new(sources: &'a Sources<'a>) -> Self {
        Self { sources, starts: HashMap::new() }
    }

    /// Returns the source line at `place`, or `None` for [`Place::NONE`].
    pub(crate) fn excerpt(&mut self, place: Place) -> Option<Excerpt> {
        if !place.is_written() {
            return None;
        }
        let text = self.sources.text(place.file);
        let starts = self.starts.entry(place.file).or_insert_with(|| vec![0]);
        while starts.len() < place.line as usize {
            let last = *starts.last()?;
            starts.push(last + text[last..].find('\n')? + 1);
        }
        let start = starts[place.line as usize - 1];
        // Truncate, so that a huge line is not copied into every finding.
        let line: String = text[start..].chars().take(1000).take_while(|c| *c != '\n').collect();
        let line = line.trim_end().to_owned();
        Some(Excerpt { file: self.sources.files.name(place.file).to_owned(), place, text: line })
    }
}
