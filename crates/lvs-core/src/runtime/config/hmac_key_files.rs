//! Reads the key files of `auth_hmac`.

use std::io;
use std::os::unix::fs::PermissionsExt;

use crate::conf::KeyFile;
use crate::sys::file;

const MAX_KEY_FILE_BYTES: usize = 4096;

pub(super) fn read_key_file(path: &str) -> io::Result<KeyFile> {
    let file = file::open(path)?;
    let is_world_readable = file.metadata()?.permissions().mode() & 0o004 != 0;
    Ok(KeyFile { contents: file::read_limited(file, MAX_KEY_FILE_BYTES)?, is_world_readable })
}
