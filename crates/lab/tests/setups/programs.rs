//! Selects the commands under test: those of this checkout, or those of another commit.

use std::env;
use std::path::{Path, PathBuf};

/// Returns the directory in `LVS_LAB_PROGRAMS`. A relative path starts at the top of the checkout.
pub(crate) fn other_commit() -> Option<PathBuf> {
    let directory = env::var_os("LVS_LAB_PROGRAMS").filter(|directory| !directory.is_empty())?;
    Some(Path::new(&lab::source("")).join(directory))
}

/// Returns the directory of the commands under test.
pub(crate) fn directory() -> PathBuf {
    other_commit().unwrap_or_else(|| lab::bin("vrrpd").with_file_name(""))
}

/// Replaces the first word of a command line with the path of that command.
pub(crate) fn resolve(line: &str) -> String {
    directory().join(line).display().to_string()
}
