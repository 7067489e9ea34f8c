//! Finds out whether the daemons can still write their files in /run.

use std::path::{Path, PathBuf};

use lvs_core::sys::run_dir;
use nix::sys::statvfs::statvfs;

/// Returns a runtime directory of the daemons whose file system has no free block or no free inode.
pub(crate) fn find_full() -> Option<PathBuf> {
    [run_dir::LVS.path(), run_dir::VRRPD.path()].into_iter().find(|path| is_full(path)).map(Path::to_owned)
}

fn is_full(directory: &Path) -> bool {
    let Ok(usage) = statvfs(directory) else { return false };
    // A file system without a limit reports a total of 0.
    usage.blocks() > 0 && usage.blocks_free() == 0 || usage.files() > 0 && usage.files_free() == 0
}
