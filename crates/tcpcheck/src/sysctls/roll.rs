//! Turns on the sysctls that keep returning clients away from a drained server, and restores them.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::PathBuf;

use anyhow::{Context, Result};
use lvs_core::sys::file;
use lvs_core::sys::lock::Lock;
use lvs_core::sys::sysctl::Key;
use lvs_protocol::ipvs_sysctl::{IpvsSysctl, roll_file};

use crate::config::run_file;
use crate::sysctls::{lease, loan};

const LOCK_FILE_ENDING: &str = ".roll.lock";
/// This file exists while the sysctls belong to an evacuation.
const EVACUATION_FILE_ENDING: &str = ".evacuation";

/// Returns true if a roll or an evacuation is running on this host.
pub(crate) fn is_running() -> bool {
    run_file(1, LOCK_FILE_ENDING).is_ok_and(|lock_file| matches!(Lock::try_share(&lock_file), Ok(None)))
}

/// Like [`is_running`], but also true if the lock belongs to another user, so that this process cannot tell.
pub(crate) fn may_be_running() -> bool {
    !run_file(1, LOCK_FILE_ENDING).is_ok_and(|lock_file| matches!(Lock::try_share(&lock_file), Ok(Some(_))))
}

/// Returns true if a running roll may rely on the sysctl, or a killed one has left it on.
pub(super) fn needs(sysctl: IpvsSysctl) -> bool {
    is_running() || sysctl.belongs_to_roll()
}

/// Ends the claim of a killed roll on a sysctl that the administrator has turned off since.
pub(super) fn forget_if_off(sysctl: IpvsSysctl) {
    if sysctl.is_off() && sysctl.belongs_to_roll() {
        // The lock fails beside a running roll, whose claim stays.
        _ = Sysctls::lock().and_then(|mut sysctls| sysctls.disable(sysctl));
    }
}

/// Returns true if an evacuation has begun, and its sysctls have not been restored.
pub(crate) fn has_evacuation() -> bool {
    run_file(1, EVACUATION_FILE_ENDING).is_ok_and(|path| path.exists())
}

/// Returns true if a roll or an evacuation, running or killed, has sysctls to restore.
pub(crate) fn has_sysctls() -> bool {
    has_evacuation() || roll_file().is_ok_and(|path| path.exists())
}

/// Restores [those sysctls](has_sysctls), unless their command is still running. The caller knows that no server needs them.
pub(crate) fn restore_after_kill() -> Result<()> {
    if !may_be_running() {
        Sysctls::lock()?.restore()?;
    }
    Ok(())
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
        let (lock_file, state_file) = (run_file(1, LOCK_FILE_ENDING)?, roll_file()?);
        let lock = Lock::try_take(&lock_file).with_context(|| lock_file.display().to_string())?;
        let lock = lock
            .context("another roll is running on this host, or an evacuation; wait until it has finished")?;
        let unusable = || format!("{} is unusable; remove it", state_file.display());
        let enabled = match file::read_state(&state_file) {
            Err(e) if e.kind() == ErrorKind::NotFound => BTreeSet::new(),
            saved => serde_json::from_slice(&saved.with_context(unusable)?).with_context(unusable)?,
        };
        Ok(Self { enabled, state_file, _lock: lock })
    }

    /// Runs the first step of an evacuation. If that succeeds, the daemon restores the sysctls after a kill.
    pub(crate) fn begin_evacuation<T>(&self, begin: impl FnOnce() -> Result<T>) -> Result<T> {
        let marker = run_file(1, EVACUATION_FILE_ENDING)?;
        if marker.exists() {
            return begin();
        }

        // The daemon looks for the marker during that step.
        file::replace_run_file(&marker, &[]).with_context(|| marker.display().to_string())?;
        begin().inspect_err(|_| _ = file::remove(&marker))
    }

    /// Returns true if a sysctl is on only until [`Self::restore`].
    pub(crate) fn is_temporary(&self, sysctl: IpvsSysctl) -> bool {
        self.enabled.contains(&sysctl.key())
    }

    /// Turns on a sysctl that is off, or claims one that the daemon has borrowed. A daemon of another user cannot see
    /// the roll's lock. The change is recorded first, in case this process is killed.
    pub(crate) fn enable(&mut self, sysctl: IpvsSysctl) -> Result<()> {
        if sysctl.read()? == Some(0) || sysctl.is_temporary() {
            self.enabled.insert(sysctl.key());
            self.save()?;
            loan::begin(sysctl)?.with_context(|| format!("cannot record the use of {sysctl}"))?;
        }
        Ok(())
    }

    /// Restores one sysctl before the others, if a roll has turned it on.
    pub(crate) fn disable(&mut self, sysctl: IpvsSysctl) -> Result<()> {
        if self.enabled.contains(&sysctl.key()) {
            turn_off(sysctl)?;
            self.enabled.remove(&sysctl.key());
            self.save()?;
        }
        Ok(())
    }

    fn save(&self) -> Result<()> {
        file::replace_run_file(&self.state_file, &serde_json::to_vec(&self.enabled)?)
            .with_context(|| self.state_file.display().to_string())
    }

    /// Turns the sysctls off again, unless `--reset-after` now needs one. Returns true if there were any.
    pub(crate) fn restore(&self) -> Result<bool> {
        for sysctl in loan::SYSCTLS {
            if self.is_temporary(sysctl) {
                turn_off(sysctl)?;
            }
        }
        // After a roll, this file does not exist.
        _ = file::remove(&run_file(1, EVACUATION_FILE_ENDING)?);
        Ok(file::remove(&self.state_file).is_ok())
    }
}

fn turn_off(sysctl: IpvsSysctl) -> Result<()> {
    if !lease::is_in_use(sysctl)? {
        return loan::end(sysctl);
    }

    // The daemon ends the loan later. It needs the marker, which the roll of an earlier release has not created.
    Ok(loan::begin(sysctl)??)
}
