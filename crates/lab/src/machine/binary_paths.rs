//! Locates the workspace's binaries and source files.

use std::env;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Returns the path of the workspace binary `name`, built with the same profile as the running test.
///
/// # Panics
/// Panics if the binary has not been built. `scripts/lab/runner` builds it before every test.
#[track_caller]
pub fn bin(name: &str) -> PathBuf {
    let path = directory().join(name);
    assert!(path.is_file(), "no {}: build it first: cargo build --workspace --bins", path.display());
    path
}

/// Returns the path at which every host can read this file of the checkout. See `scripts/lab/relocate`.
pub fn source(path: &str) -> String {
    let top = env::var("LVS_LAB_CHECKOUT");
    format!("{}/{path}", top.as_deref().unwrap_or(concat!(env!("CARGO_MANIFEST_DIR"), "/../..")))
}

/// Returns the directory of the workspace's binaries. Test executables are in its `deps` subdirectory.
pub(crate) fn directory() -> PathBuf {
    let exe = env::current_exe().expect("the path of this program");
    let directory = exe.parent().unwrap_or(Path::new("/"));
    if directory.ends_with("deps") {
        directory.parent().unwrap_or(directory).to_owned()
    } else {
        directory.to_owned()
    }
}

/// Builds a command for a program in a host's `PATH`. Resolving the path here lets std spawn it without `fork`, which
/// is expensive in user-mode Linux.
pub(crate) fn command(name: &str) -> Command {
    let path = path();
    let file = path.split(':').map(|directory| Path::new(directory).join(name)).find(|file| file.is_file());
    let mut command = Command::new(file.filter(|_| !name.contains('/')).unwrap_or_else(|| name.into()));
    command.arg0(name).env("PATH", path);
    command
}

/// Returns the `PATH` of a host: the workspace's binaries, then the system directories.
fn path() -> String {
    format!("{}:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", directory().display())
}
