//! Symlinks that run ipvsctl under ipvsadm's names.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU32, Ordering};

use lvs_core::sys::clock;

use super::run::Side;

static COUNT: AtomicU32 = AtomicU32::new(0);

/// A temporary directory with the symlinks that an installation creates. It is removed on drop.
pub(crate) struct Ours {
    dir: PathBuf,
    program: String,
}

impl Ours {
    pub(crate) fn new() -> Self {
        // PIDs repeat across guests, and a killed guest leaves its directory behind, so the name includes the time.
        let timestamp = clock::now().as_nanos();
        let name = format!(
            "lvs-ipvsadm-{}-{timestamp}-{}",
            std::process::id(),
            COUNT.fetch_add(1, Ordering::Relaxed)
        );
        let dir = std::env::temp_dir().join(name);
        fs::create_dir_all(&dir).expect("a directory");
        for name in ["ipvsadm", "ipvsadm-save", "ipvsadm-restore"] {
            symlink(lab::bin("ipvsctl"), dir.join(name)).expect("a link");
        }
        let program = dir.join("ipvsadm").display().to_string();
        Self { dir, program }
    }

    /// Returns the path of the `ipvsadm` symlink.
    pub(crate) fn program(&self) -> &str {
        &self.program
    }

    pub(crate) fn side(&self) -> Side {
        Side::at(self.dir.clone())
    }
}

impl Drop for Ours {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.dir);
    }
}
