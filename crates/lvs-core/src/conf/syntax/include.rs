//! The `include` directive and its variants, and the [`Loader`] that supplies the files.

use std::collections::HashMap;

use super::line_reader::Reader;
use crate::conf::Place;
use crate::conf::limits::MAX_INCLUDE_DEPTH;
use crate::text::sanitize::plain;

impl Reader<'_, '_> {
    /// Processes an `include` line. Returns false for any other line.
    pub(super) fn include(&mut self, line: &str, place: Place) -> bool {
        let body = line.trim_start();
        if !body.starts_with("include") {
            return false;
        }
        let mut words = body.split_ascii_whitespace();
        let (Some(keyword), Some(pattern)) = (words.next(), words.next()) else { return false };
        if !matches!(keyword, "include" | "includer" | "includem" | "includew" | "includeb" | "includea") {
            return false;
        }
        let col = place.col + (line.len() - body.len()) as u32;
        let place = Place { col, len: keyword.len() as u16, ..place };
        self.builder.end_line();
        self.follow(keyword, pattern.trim_matches('"'), place);
        true
    }

    fn follow(&mut self, keyword: &str, pattern: &str, place: Place) {
        if self.path.len() > MAX_INCLUDE_DEPTH {
            self.findings.error(
                "include-depth",
                place,
                format!("includes are nested more than {MAX_INCLUDE_DEPTH} deep"),
            );
            return;
        }
        let from = self.path.last().cloned().unwrap_or_default();
        let found = match self.loader.find(&from, pattern) {
            Ok(found) => found,
            Err(why) => return self.report_include(keyword, pattern, &why, place),
        };
        if found.is_empty() {
            self.report_include(keyword, pattern, &IncludeError::Missing("no such file".to_owned()), place);
        }
        for path in found {
            if self.stopped {
                break;
            }
            if self.path.contains(&path) {
                self.findings.error(
                    "include-cycle",
                    place,
                    format!("'{path}' is already being read: it includes itself"),
                );
                continue;
            }
            match self.loader.read(&path) {
                Ok(bytes) => self.file(&path, bytes.into(), place),
                Err(why) => self.report_include(keyword, &path, &why, place),
            }
        }
    }

    /// Reports a failed include. Like keepalived, a daemon starts without the file unless the keyword checks
    /// for this kind of failure (measured).
    fn report_include(&mut self, keyword: &str, what: &str, error: &IncludeError, place: Place) {
        let message = format!("{keyword} {}: {error}", plain(what.to_owned()));
        let is_checked = match (keyword, error) {
            ("includea", _) | ("includer", IncludeError::Unreadable(_)) => true,
            ("includem" | "includew", IncludeError::Missing(_)) => !what.contains('{'),
            ("includeb", IncludeError::Missing(_)) => what.contains('{'),
            _ => false,
        };
        match error {
            IncludeError::TooLarge(_) => {
                self.stopped = true;
                self.findings.error("too-large", place, message)
            }
            _ if is_checked => self.findings.error("include-missing", place, message),
            IncludeError::Missing(_) => self.findings.warning("include-missing", place, message),
            IncludeError::Unreadable(_) => self.findings.reload_error("include-missing", place, message),
        };
    }
}

/// Why an `include` cannot be read. The text is a clause such as `no such file`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum IncludeError {
    /// The file does not exist. A plain `include` skips it with a warning.
    #[error("{0}")]
    Missing(String),
    /// The file exists but cannot be read. A daemon starts without it, but refuses a reload, which would drop its contents.
    #[error("{0}")]
    Unreadable(String),
    /// A limit is exceeded, which makes the whole configuration unusable.
    #[error("{0}")]
    TooLarge(String),
}

/// Finds and reads included files. The parser itself does no I/O.
pub trait Loader {
    /// Returns the files that match the pattern of an `include` in the file `from`, in order. The pattern may contain
    /// `*`, `?`, `[...]` and `{a,b}`, and is relative to the directory of `from`.
    ///
    /// # Errors
    /// Returns the reason if the pattern cannot be resolved.
    fn find(&mut self, from: &str, pattern: &str) -> Result<Vec<String>, IncludeError>;

    /// Reads a file that [`Loader::find`] returned.
    ///
    /// # Errors
    /// Returns the reason if the file cannot be read.
    fn read(&mut self, path: &str) -> Result<Vec<u8>, IncludeError>;

    /// Returns the environment variables for `${_ENV NAME}`.
    fn variables(&self) -> HashMap<String, String> {
        HashMap::new()
    }

    /// Returns the directory of a file, for `${_PWD}`. For files on disk it must be absolute, so that it is also valid
    /// in includes from other directories and in scripts.
    fn folder(&self, path: &str) -> String {
        match path.rfind('/') {
            Some(0) => "/".to_owned(),
            Some(n) => path[..n].to_owned(),
            None => ".".to_owned(),
        }
    }
}

/// A loader that has no files, for texts without includes.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoFiles;

impl Loader for NoFiles {
    fn find(&mut self, _from: &str, _pattern: &str) -> Result<Vec<String>, IncludeError> {
        Err(IncludeError::Missing("no files can be included here".to_owned()))
    }

    fn read(&mut self, _path: &str) -> Result<Vec<u8>, IncludeError> {
        Err(IncludeError::Missing("no files can be included here".to_owned()))
    }
}
