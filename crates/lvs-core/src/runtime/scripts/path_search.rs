//! Finds a script by its name in `$PATH` and the standard directories.

use std::env;
use std::ffi::OsStr;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

use super::security::{ANYONE_EXECUTES, ProgramError};
use crate::conf::findings::redact_secrets::redact_assignment;

/// The directories that are searched after those in `$PATH`.
pub(super) const PATH: [&str; 6] =
    ["/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"];

/// Returns the path of a program. A name without a slash is searched in `$PATH`, then in the standard directories.
///
/// # Errors
/// No such program.
pub fn find(program: &str) -> Result<PathBuf, ProgramError> {
    let shown = redact_assignment(program);
    if shown != program {
        return Err(ProgramError::NotFound(shown));
    }
    if program.contains('/') {
        return Ok(PathBuf::from(program));
    }
    search(program, &env::var_os("PATH").unwrap_or_default())
        .ok_or_else(|| ProgramError::NotFound(program.to_owned()))
}

/// Searches only the standard directories.
pub(super) fn find_standard(program: &str) -> Option<PathBuf> {
    search(program, OsStr::new(""))
}

/// Returns the first executable match, as a shell does. Failing that, returns a match that is not executable, so that the caller
/// can report the real problem.
pub(super) fn search(program: &str, path: &OsStr) -> Option<PathBuf> {
    let own = env::split_paths(path).filter(|dir| !dir.as_os_str().is_empty());
    let candidates = own.chain(PATH.iter().map(PathBuf::from)).map(|dir| dir.join(program));
    let files: Vec<PathBuf> = candidates.filter(|file| file.is_file()).collect();
    let is_executable = |file: &&PathBuf| file.metadata().is_ok_and(|m| m.mode() & ANYONE_EXECUTES != 0);
    files.iter().find(is_executable).or(files.first()).cloned()
}
