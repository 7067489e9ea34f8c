//! Loads a configuration together with the key files of `auth_hmac`.

use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use super::disk::{Disk, read_up_to};
use super::host_id::env;
use crate::conf::{self, KeyFile, MAX_FILE_BYTES, Parsed};
use crate::sys::file;

const MAX_KEY_FILE_BYTES: usize = 4096;

/// Loads a configuration as [`load`](super::load) does, and also returns its `auth_hmac` blocks with all keys.
///
/// # Errors
/// Fails if the configuration file cannot be read. An unreadable key file is a finding.
pub fn load_with_keys(path: &str) -> io::Result<Parsed> {
    let text = read_up_to(MAX_FILE_BYTES, Path::new(path)).map_err(io::Error::other)?;
    Ok(conf::parse_with(Some(read_key_file), path, &text, &mut Disk::default(), &env()))
}

pub(super) fn read_key_file(path: &str) -> io::Result<KeyFile> {
    let file = file::open(path)?;
    let is_world_readable = file.metadata()?.permissions().mode() & 0o004 != 0;
    Ok(KeyFile { contents: file::read_limited(file, MAX_KEY_FILE_BYTES)?, is_world_readable })
}
