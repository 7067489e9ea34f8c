//! Loads keepalived.conf, and defines its default path.

use std::io;
use std::path::Path;

use super::disk::{Disk, read_up_to};
use super::hmac_key_files;
use super::host_id::env;
use crate::compatibility::Compatibility;
use crate::conf::schema::Tool;
use crate::conf::{self, Env, MAX_FILE_BYTES, Parsed, RegexValidator};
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
pub fn load(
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
    let read_key_file = if tool == Tool::Vrrpd { Some(hmac_key_files::read_key_file as _) } else { None };
    let env = Env { regex, compatibility, read_key_file, ..env() };
    let (config, findings) = conf::parse(path, &text, &mut Disk::default(), &env);
    Ok(Parsed { config, findings, compatibility, is_table: false })
}

pub(super) fn mentions(text: &[u8], words: &[&str]) -> bool {
    let text = lossy(text);
    words.iter().any(|word| text.contains(word))
}
