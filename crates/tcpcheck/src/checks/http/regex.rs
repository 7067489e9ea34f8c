//! `regex` and its options: compiles the pattern and matches it against a response body.

use std::hash::{Hash, Hasher};

use fancy_regex::{BytesMode, Regex, RegexBuilder, RegexInput};
use lvs_core::conf::model::Url;

use super::HttpError;
use super::regex_thread::Overdue;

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

    /// Returns true if the body matches at an allowed offset. `regex_no_match` inverts the result.
    ///
    /// # Errors
    /// The search exceeds the backtracking limit.
    pub fn accepts(&self, body: &[u8]) -> Result<bool, HttpError> {
        // PCRE's `$` also matches before the last line end.
        let bodies = [Some(body), body.strip_suffix(b"\n")];
        for body in bodies.into_iter().flatten().filter(|body| body.len() >= self.from) {
            let input = RegexInput::new(body).from_pos(self.from);
            let found = self.compiled.find_input(input).map_err(|e| HttpError::RegexLimit(e.to_string()))?;
            if found.is_some_and(|found| self.to.is_none_or(|to| found.start() <= to)) {
                return Ok(!self.inverted);
            }
        }
        Ok(self.inverted)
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
