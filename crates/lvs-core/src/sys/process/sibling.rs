//! Finds the other programs of this installation.

use std::env;
use std::path::PathBuf;

/// Returns the path of `name` in this executable's directory if it exists there, or else `name` for a search in `PATH`.
pub fn program(name: &str) -> PathBuf {
    let sibling = env::current_exe().ok().map(|own| own.with_file_name(name));
    sibling.filter(|path| path.is_file()).unwrap_or_else(|| name.into())
}
