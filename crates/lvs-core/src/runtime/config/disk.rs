//! Reads configuration files and their includes from disk, with size limits.

use std::borrow::Cow;
use std::collections::HashMap;
use std::io;
use std::path::{Path, PathBuf};

use super::include_glob::Glob;

use crate::conf::{self, IncludeError, Loader, MAX_FILE_BYTES};
use crate::sys::file;
use crate::sys::process::memory_budget;

/// A [`Loader`] that reads included files from disk.
#[derive(Clone, Debug, Default)]
pub struct Disk {
    /// The files that include patterns have matched.
    pub(super) found: Vec<String>,
    glob: Glob,
}

impl Loader for Disk {
    fn find(&mut self, from: &str, pattern: &str) -> Result<Vec<String>, IncludeError> {
        let dir = Path::new(from).parent().unwrap_or(Path::new(""));
        let found: Vec<_> = self.glob.expand(dir, pattern)?.into_iter().map(path_to_string).collect();
        self.found.extend(found.iter().cloned());
        Ok(found)
    }

    fn read(&mut self, path: &str) -> Result<Vec<u8>, IncludeError> {
        read_text(MAX_FILE_BYTES, Path::new(path)).map_err(|e| match e.kind() {
            io::ErrorKind::NotFound => IncludeError::Missing(reason(&e)),
            io::ErrorKind::FileTooLarge | io::ErrorKind::OutOfMemory => IncludeError::TooLarge(reason(&e)),
            _ => IncludeError::Unreadable(reason(&e)),
        })
    }

    fn variables(&self) -> HashMap<String, String> {
        std::env::vars_os()
            .filter_map(|(k, v)| Some((k.into_string().ok()?, v.into_string().ok()?)))
            .collect()
    }

    fn folder(&self, path: &str) -> String {
        let path = std::path::absolute(path).unwrap_or_default();
        path.parent().map_or_else(|| "/".to_owned(), |dir| dir.display().to_string())
    }
}

pub(super) fn path_to_string(path: PathBuf) -> String {
    path.into_os_string().into_string().unwrap_or_else(|p| p.to_string_lossy().into_owned())
}

/// Reads a text file and converts it to UTF-8; see [`conf::decode`].
///
/// # Errors
/// The file cannot be read or exceeds the size limit for configurations.
pub fn text(path: &Path) -> io::Result<String> {
    Ok(conf::decode(&file::read_input(path, MAX_FILE_BYTES)?))
}

/// Reads an input file of up to 256 MiB and converts it to UTF-8; see [`conf::decode`]. The limit is higher than for
/// keepalived.conf, because tables in other formats can be larger.
///
/// # Errors
/// The file is unreadable or too large. The error is a clause such as `no such file`.
pub fn read(path: &Path) -> Result<Vec<u8>, String> {
    Ok(read_up_to(256 << 20, path)?)
}

/// The reason why a configuration file cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("{}", reason(.0))]
pub(super) struct ReadError(io::Error);

/// Converts the error to its message, which is the error type of this module's public functions.
impl From<ReadError> for String {
    fn from(error: ReadError) -> Self {
        error.to_string()
    }
}

pub(super) fn read_up_to(max_bytes: usize, path: &Path) -> Result<Vec<u8>, ReadError> {
    read_text(max_bytes, path).map_err(ReadError)
}

fn read_text(max_bytes: usize, path: &Path) -> io::Result<Vec<u8>> {
    let bytes = file::read_input(path, max_bytes)?;
    memory_budget::charge(&bytes)?;
    Ok(match conf::decoded(&bytes) {
        Cow::Borrowed(text) if text.len() == bytes.len() => bytes,
        text => text.into_owned().into_bytes(),
    })
}

/// Describes an error, without the errno for the common cases.
fn reason(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::NotFound => "no such file".to_owned(),
        io::ErrorKind::PermissionDenied => "permission denied".to_owned(),
        io::ErrorKind::IsADirectory => "it is a directory".to_owned(),
        _ => error.to_string(),
    }
}
