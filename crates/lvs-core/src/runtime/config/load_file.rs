//! Loads keepalived.conf, and defines its default path.

use std::path::Path;

use super::disk::{Disk, read_up_to};
use super::host_id::env;
use crate::conf::{self, Config, Diag, Env, MAX_FILE_BYTES, RegexValidator};
use crate::text::lossy;

/// The default configuration file.
pub const DEFAULT_PATH: &str = "/etc/keepalived/keepalived.conf";

/// The prefix of all include keywords.
pub(super) const INCLUDE: &str = "include";

/// Loads a configuration with its includes. An unreadable include is reported as a finding.
///
/// # Errors
/// Fails when the file itself cannot be read; the reason is a clause such as `no such file`.
pub fn load(path: &str) -> Result<(Config, Vec<Diag>), String> {
    load_with_regex(path, None)
}

/// Like [`load`], and validates each `regex` value with the given function.
///
/// # Errors
/// As [`load`].
pub fn load_with_regex(path: &str, regex: Option<RegexValidator>) -> Result<(Config, Vec<Diag>), String> {
    let text = read_up_to(MAX_FILE_BYTES, Path::new(path))?;
    Ok(conf::parse(path, &text, &mut Disk::default(), &Env { regex, ..env() }))
}

#[doc(hidden)]
#[deprecated(note = "use `load_with_regex`")]
pub fn load_folded(path: &str, regex: Option<RegexValidator>) -> Result<(Config, Vec<Diag>), String> {
    load_with_regex(path, regex)
}

pub(super) fn mentions(text: &[u8], words: &[&str]) -> bool {
    let text = lossy(text);
    words.iter().any(|word| text.contains(word))
}
