//! Source locations in configuration files.

use std::hash::{Hash, Hasher};
use std::ops::Deref;

use crate::conf::syntax::chars;

/// A source location: the file, line, column and length of a word.
///
/// [`Place::NONE`] marks a value that is not in any file, such as a default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Place {
    /// Line, from 1; 0 for [`Place::NONE`].
    pub line: u32,
    /// Column in characters, from 1.
    pub col: u32,
    /// The file's number in [`Files`].
    pub file: u16,
    /// The length of the word in characters.
    pub len: u16,
}

impl Place {
    /// The location of a value that is not in any file.
    pub const NONE: Self = Self { line: 0, col: 0, file: 0, len: 0 };

    /// Returns the location that follows `text`, which starts at this location.
    pub(crate) fn after(self, text: &str) -> Self {
        Self { col: self.col + chars(text.as_bytes()), ..self }
    }

    /// Returns true if this is a location in a file, and false for [`Place::NONE`].
    pub fn is_written(self) -> bool {
        self.line != 0
    }
}

/// A value with its source location. It dereferences to the value, and comparisons and hashing ignore the location.
#[derive(Clone, Copy, Debug, Default)]
pub struct At<T> {
    /// The value.
    pub value: T,
    /// The source location, or [`Place::NONE`] for a default.
    pub place: Place,
}

impl<T> At<T> {
    /// Wraps a value that is configured at `place`.
    pub fn new(value: T, place: Place) -> Self {
        Self { value, place }
    }

    /// Wraps a default value, which has no source location.
    pub fn assumed(value: T) -> Self {
        Self { value, place: Place::NONE }
    }

    /// Returns true if the value is configured explicitly, and false for a default.
    pub fn is_written(&self) -> bool {
        self.place.is_written()
    }
}

impl<T> Deref for At<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

impl<T: PartialEq> PartialEq for At<T> {
    fn eq(&self, other: &Self) -> bool {
        self.value == other.value
    }
}

impl<T: Eq> Eq for At<T> {}

impl<T: Hash> Hash for At<T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.value.hash(state);
    }
}

/// The files that a configuration was read from, by number.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Files(Vec<String>);

impl Files {
    /// Adds a file and returns its number. Files beyond 65,535 share the last number.
    pub(crate) fn add(&mut self, name: &str) -> u16 {
        let number = u16::try_from(self.0.len()).unwrap_or(u16::MAX);
        self.0.push(name.to_owned());
        number
    }

    /// Returns the name of a file, or an empty string for an unknown number.
    pub fn name(&self, file: u16) -> &str {
        self.0.get(usize::from(file)).map_or("", String::as_str)
    }

    /// Formats a location as `file:line:col`, or as `default` for [`Place::NONE`].
    pub fn show(&self, place: Place) -> String {
        if place.is_written() {
            format!("{}:{}:{}", self.name(place.file), place.line, place.col)
        } else {
            "default".to_owned()
        }
    }
}
