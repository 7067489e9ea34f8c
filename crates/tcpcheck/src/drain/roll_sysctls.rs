//! Turns on the sysctls that keep returning clients away from a drained server, and restores them.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::PathBuf;

use anyhow::{Context, Result};
use lvs_core::sys::file;
use lvs_core::sys::lock::Lock;
use lvs_core::sys::sysctl::{self, Key};

use crate::config::run_file;
use crate::table::reset_sysctl;

const LOCK_FILE_ENDING: &str = ".roll.lock";

/// Returns true if a roll is running on this host.
pub(crate) fn is_running() -> bool {
    run_file(1, LOCK_FILE_ENDING).is_ok_and(|lock_file| matches!(Lock::try_share(&lock_file), Ok(None)))
}

/// The sysctls that this roll or a killed one has turned on. They apply to the whole host, so only one roll may run.
pub(crate) struct Sysctls {
    enabled: BTreeSet<Key>,
    state_file: PathBuf,
    _lock: Lock,
}

impl Sysctls {
    /// Excludes other rolls, and loads what a killed one has left behind.
    pub(crate) fn lock() -> Result<Self> {
        let (lock_file, state_file) = (run_file(1, LOCK_FILE_ENDING)?, run_file(1, ".roll")?);
        let lock = Lock::try_take(&lock_file).with_context(|| lock_file.display().to_string())?;
        let lock = lock.context("another roll is running on this host; wait until it has finished")?;
        let unusable = || format!("{} is unusable; remove it", state_file.display());
        let enabled = match file::read_state(&state_file) {
            Err(e) if e.kind() == ErrorKind::NotFound => BTreeSet::new(),
            saved => serde_json::from_slice(&saved.with_context(unusable)?).with_context(unusable)?,
        };
        Ok(Self { enabled, state_file, _lock: lock })
    }

    /// Turns on a sysctl that is off. The change is recorded first, in case this process is killed.
    pub(crate) fn enable(&mut self, path: &str) -> Result<()> {
        let key = Key::path(path);
        if sysctl::read(&key)? == Some(0) {
            self.enabled.insert(key.clone());
            file::replace_run_file(&self.state_file, &serde_json::to_vec(&self.enabled)?)
                .with_context(|| self.state_file.display().to_string())?;
            sysctl::write(&key, 1)?;
        }
        Ok(())
    }

    /// Turns the sysctls off again, unless `--reset-after` now needs one. Returns true if there were any.
    pub(crate) fn restore(&self) -> Result<bool> {
        for key in &self.enabled {
            if sysctl::read(key)? == Some(1) && !reset_sysctl::hand_over(key)? {
                sysctl::write(key, 0)?;
            }
        }
        Ok(file::remove(&self.state_file).is_ok())
    }
}
