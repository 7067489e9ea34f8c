//! The state file that `up` writes for `down`. There is one per network namespace, replaced atomically under a lock.

use std::io;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use lvs_core::sys::file::{self, replace_file};
use lvs_core::sys::lock::Lock;
use lvs_core::sys::netns;
use lvs_core::sys::process::permission_hint::permission_hint;
use lvs_core::sys::run_dir;

use crate::output::print_notice;
use crate::plan::saved_state::SavedState;

/// The default for `--state-dir`.
pub(crate) const DEFAULT_DIR: &str = "/run/rs-prep";

/// The state file of this network namespace, locked against other rs-prep processes.
pub(crate) struct StateFile {
    file: PathBuf,
    boot: String,
    _lock: Lock,
}

fn unusable(action: &str, path: &Path, error: &io::Error) -> anyhow::Error {
    anyhow::anyhow!(
        "cannot {action} {}: {error}\nhelp: {}, or use --state-dir",
        path.display(),
        permission_hint()
    )
}

impl StateFile {
    /// Locks the state file. If another rs-prep holds the lock, prints a notice and waits.
    pub(crate) fn lock(dir: &Path) -> Result<Self> {
        run_dir::prepare(dir).map_err(|e| unusable("create", dir, &e))?;
        let file = file(dir)?;
        let lock = dir.join("lock");
        let explain = |e| unusable("lock", &lock, &e);
        let taken = match Lock::try_take(&lock).map_err(explain)? {
            Some(taken) => taken,
            None => {
                print_notice("waiting for another rs-prep");
                Lock::take(&lock).map_err(explain)?
            }
        };
        Ok(Self { file, boot: boot()?, _lock: taken })
    }

    /// Reads the saved state of the current boot.
    pub(crate) fn load(&self) -> Result<SavedState> {
        load(&self.file, &self.boot)
    }

    /// Replaces the state file atomically, or removes it if `saved` is empty.
    pub(crate) fn save(&self, saved: &SavedState) -> Result<()> {
        if saved.is_empty() {
            return match file::remove(&self.file) {
                Err(e) if e.kind() != io::ErrorKind::NotFound => {
                    Err(e).with_context(|| self.file.display().to_string())
                }
                _ => Ok(()),
            };
        }
        let text = serde_json::to_vec_pretty(saved)?;
        replace_file(&self.file, &text, 0o644)
            .with_context(|| format!("{}: cannot be written", self.file.display()))
    }
}

/// Reads the saved state without taking the lock, which needs no privileges.
pub(crate) fn read_unlocked(dir: &Path) -> Result<SavedState> {
    load(&file(dir)?, &boot()?)
}

fn file(dir: &Path) -> Result<PathBuf> {
    let name = netns::name().context("cannot identify the network namespace")?;
    Ok(dir.join(name).with_extension("json"))
}

fn load(file: &Path, boot: &str) -> Result<SavedState> {
    let text = match file::read_state(file) {
        Err(e) if e.kind() == io::ErrorKind::NotFound => b"{}".to_vec(),
        text => text.with_context(|| file.display().to_string())?,
    };
    let saved: SavedState = serde_json::from_slice(&text).with_context(|| {
        format!(
            "{}: the state file is corrupt, so the original settings are unknown; move it away to continue (down then leaves the \
             settings as they are)",
            file.display()
        )
    })?;
    Ok(saved.for_boot(boot))
}

fn boot() -> Result<String> {
    let path = "/proc/sys/kernel/random/boot_id";
    Ok(file::read_to_string(path).context(path)?.trim().to_owned())
}
