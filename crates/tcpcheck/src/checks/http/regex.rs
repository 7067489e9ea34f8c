//! `regex` and its options: compiles the pattern and matches it against a response.

use std::hash::{Hash, Hasher};

use fancy_regex::{BytesMode, Regex, RegexBuilder, RegexInput};
use lvs_core::conf::model::Url;

use super::parse_response::CONTEXT_BYTES;
use super::regex_thread::Overdue;
use super::{HttpError, Response};

/// Whether a response passes its regex, or `None` if that depends on the rest of the body.
pub(super) type Accepted = Result<Option<bool>, HttpError>;

/// A compiled `regex` with its options.
#[derive(Clone, Debug)]
pub struct Pattern {
    text: String,
    options: Vec<String>,
    inverted: bool,
    from: usize,
    to: Option<usize>,
    compiled: Regex,
    pub(super) overdue: Overdue,
}

impl Pattern {
    /// Compiles a regex with the options of its `url` block.
    ///
    /// # Errors
    /// Fails if the regex is invalid or an option is not supported.
    pub fn new(regex: &str, url: &Url) -> Result<Self, HttpError> {
        let mut builder = RegexBuilder::new(regex);
        // Match bytes, like PCRE without `utf`, because a page can use any encoding.
        builder.bytes_mode(BytesMode::Ascii);
        for option in &url.regex_options {
            match option.value.as_str() {
                "caseless" => builder.case_insensitive(true),
                "multiline" => builder.multi_line(true),
                "dotall" => builder.dot_matches_new_line(true),
                "extended" => builder.ignore_whitespace(true),
                // These options have no effect when matching bytes.
                "utf" | "ucp" | "no_utf_check" => continue,
                other => return Err(HttpError::UnsupportedRegexOption(other.to_owned())),
            };
        }
        let compiled = builder.build().map_err(|e| HttpError::InvalidRegex(e.to_string()))?;
        Ok(Self {
            text: regex.to_owned(),
            options: url.regex_options.iter().map(|o| o.value.clone()).collect(),
            inverted: *url.regex_no_match,
            from: *url.regex_min_offset as usize,
            to: url.regex_max_offset.map(|o| *o as usize),
            compiled,
            overdue: Overdue::default(),
        })
    }

    /// Searches the current window of a response for a match at an allowed offset. `regex_no_match` inverts the result.
    /// Fails if the search exceeds the backtracking limit.
    pub(super) fn accepts(&self, response: &Response) -> Accepted {
        let Response { body, offset, .. } = response;
        // A match that starts close to an edge belongs to the adjacent window, which has its context.
        let first = self.from.saturating_sub(*offset).max(if *offset == 0 { 0 } else { CONTEXT_BYTES });
        let edge = body.len().saturating_sub(if response.is_complete() { 0 } else { CONTEXT_BYTES });
        let last = self.to.map_or(usize::MAX, |to| to.saturating_sub(*offset));
        // PCRE's `$` also matches before the last line end.
        for text in [Some(&body[..]), body.strip_suffix(b"\n")].into_iter().flatten() {
            if first <= text.len() && self.find(text, first)?.is_some_and(|start| start <= last.min(edge)) {
                return Ok(Some(!self.inverted));
            }
        }
        if self.matches_header(&response.head)? {
            return Ok(Some(!self.inverted));
        }
        Ok((response.is_complete() || last <= edge).then_some(self.inverted))
    }

    /// Returns true if the pattern matches a header that it names, or the status line if it contains `HTTP` or `200 OK`.
    ///
    /// keepalived searches all headers, so that `OK` passes any body, and `ok` any response that sets a cookie.
    fn matches_header(&self, head: &[u8]) -> Result<bool, HttpError> {
        let mentioned = self.text.to_ascii_lowercase().replace("200 ok", "http");
        for line in String::from_utf8_lossy(head).lines() {
            let Some((name, _)) = line.split_once([':', '/']) else { continue };
            if mentioned.contains(&name.to_ascii_lowercase()) && self.find(line.as_bytes(), 0)?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the start of the first match at or after `from`.
    fn find(&self, text: &[u8], from: usize) -> Result<Option<usize>, HttpError> {
        let found = self.compiled.find_input(RegexInput::new(text).from_pos(from));
        Ok(found.map_err(|e| HttpError::RegexLimit(e.to_string()))?.map(|found| found.start()))
    }

    fn key(&self) -> (&str, &[String], bool, usize, Option<usize>) {
        (&self.text, &self.options, self.inverted, self.from, self.to)
    }
}

impl PartialEq for Pattern {
    fn eq(&self, other: &Self) -> bool {
        self.key() == other.key()
    }
}

impl Eq for Pattern {}

impl Hash for Pattern {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.key().hash(state);
    }
}

/// Validates the `regex` of a `url` block. The signature is the one that the configuration parser requires.
///
/// # Errors
/// Returns a message if the regex or one of its options is not supported.
pub fn validate_regex(url: &Url) -> Result<(), String> {
    url.regex.as_ref().map_or(Ok(()), |regex| Pattern::new(regex, url).map(drop)).map_err(|e| e.to_string())
}
