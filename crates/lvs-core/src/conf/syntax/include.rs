//! The `include` directive and its variants.

use super::reader::Reader;
use crate::conf::{IncludeError, Place};
use crate::text::plain;

/// The maximum nesting depth of includes.
const MAX_INCLUDE_DEPTH: usize = 16;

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
        let found = match self.loader.try_find(&from, pattern) {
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
            match self.loader.try_read(&path) {
                Ok(bytes) => self.file(&path, bytes.into(), place),
                Err(why) => self.report_include(keyword, &path, &why, place),
            }
        }
    }

    /// Reports a failed include. Like keepalived, a daemon starts without the file unless a checked form such as `includer` is used.
    fn report_include(&mut self, keyword: &str, what: &str, error: &IncludeError, place: Place) {
        let message = format!("{keyword} {}: {error}", plain(what.to_owned()));
        match error {
            IncludeError::TooLarge(_) => {
                self.stopped = true;
                self.findings.error("too-large", place, message)
            }
            _ if keyword != "include" => self.findings.error("include-missing", place, message),
            IncludeError::Missing(_) => self.findings.warning("include-missing", place, message),
            IncludeError::Unreadable(_) => self.findings.reload_error("include-missing", place, message),
        };
    }
}
