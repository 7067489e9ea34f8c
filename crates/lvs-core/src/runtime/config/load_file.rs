//! Loads keepalived.conf, and defines its default path.

use std::io;
use std::path::Path;

use super::disk::{Disk, read_up_to};
use super::hmac_key_files::read_key_file;
use super::host_id::env;
use crate::compatibility::Compatibility;
use crate::conf::schema::Tool;
use crate::conf::{self, Config, Diag, Env, MAX_FILE_BYTES, Parsed, RegexValidator};
use crate::sys::resolver::Lookups;
use crate::table_file::as_config;
use crate::text::lossy;

/// The default configuration file.
pub const DEFAULT_PATH: &str = "/etc/keepalived/keepalived.conf";

/// The prefix of all include keywords.
pub(super) const INCLUDE: &str = "include";

/// Loads everything that a file and its includes configure. The key files of `auth_hmac` are read only if `tool` is vrrpd.
/// `regex` validates each `regex` value. An unreadable include or key file is reported as a finding.
///
/// Except for vrrpd, the file may also be a [table file](crate::table_file), whose real servers get TCP checks.
///
/// # Errors
/// Fails when the file itself cannot be read; the reason is a clause such as `no such file`.
pub fn load_parsed(path: &str, tool: Tool, regex: Option<RegexValidator>) -> io::Result<Parsed> {
    load_as(Compatibility::Native, path, tool, regex)
}

/// Like [`load_parsed`], for daemons that run with `compatibility`.
///
/// # Errors
/// As [`load_parsed`].
pub fn load_as(
    compatibility: Compatibility,
    path: &str,
    tool: Tool,
    regex: Option<RegexValidator>,
) -> io::Result<Parsed> {
    let text = read_up_to(MAX_FILE_BYTES, Path::new(path)).map_err(io::Error::other)?;
    if tool != Tool::Vrrpd {
        if let Some(parsed) = as_config::parse(compatibility, path, &text, &Lookups::default()) {
            return Ok(parsed);
        }
    }
    let keys = if tool == Tool::Vrrpd { Some(read_key_file as _) } else { None };
    Ok(conf::parse_with(keys, compatibility, path, &text, &mut Disk::default(), &Env { regex, ..env() }))
}

/// Like [`load_parsed`], for callers that need only the [`Config`] and the findings.
///
/// # Errors
/// As [`load_parsed`].
pub fn load(path: &str) -> Result<(Config, Vec<Diag>), String> {
    load_with_regex(path, None)
}

/// Like [`load`], and validates each `regex` value with the given function.
///
/// # Errors
/// As [`load`].
pub fn load_with_regex(path: &str, regex: Option<RegexValidator>) -> Result<(Config, Vec<Diag>), String> {
    load_parsed(path, Tool::Tcpcheck, regex).map(Into::into).map_err(|e| e.to_string())
}

pub(super) fn mentions(text: &[u8], words: &[&str]) -> bool {
    let text = lossy(text);
    words.iter().any(|word| text.contains(word))
}
