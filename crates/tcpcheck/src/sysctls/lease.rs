//! Keeps a sysctl on for a daemon, and restores it once no daemon needs it.
//!
//! The sysctl belongs to the whole network namespace. Each daemon that needs it holds a shared lock on the
//! [`loan`]. A stop leaves it as it is, like the table, and the next daemon restores it.

use std::io;
use std::path::PathBuf;

use anyhow::{Context, Result};
use lvs_core::sys::file::Open;
use lvs_core::sys::lock::Lock;
use lvs_protocol::ipvs_sysctl::IpvsSysctl;

use crate::sysctls::{loan, roll};

/// One daemon's use of a sysctl.
pub(super) struct Lease {
    sysctl: IpvsSysctl,
    lock: Option<Lock>,
    /// True if the marker file should exist.
    was_off: bool,
    has_warned: bool,
}

impl Lease {
    pub(super) fn new(sysctl: IpvsSysctl) -> Self {
        Self { sysctl, lock: None, was_off: false, has_warned: false }
    }

    /// Returns true if the sysctl is off, and this process may not change it.
    pub(super) fn is_unavailable(&self) -> bool {
        // access(2) would ignore the capabilities of a user other than root.
        self.sysctl.is_off() && Open::write().open(self.sysctl.path()).is_err()
    }

    /// Turns the sysctl on, or restores it. Only the first of consecutive errors is logged.
    pub(super) fn reconcile(&mut self, is_needed: bool) {
        let result = if is_needed { self.enable() } else { self.release() };
        match &result {
            Err(e) if !self.has_warned => log::warn!("{e:#}"),
            _ => {}
        }
        self.has_warned = result.is_err();
    }

    /// Recreates the files after a deletion. The next [`Self::reconcile`] repeats a failed attempt, and reports it.
    pub(super) fn restore_files(&mut self) {
        if self.lock.is_some() {
            let _ = self.record();
        }
    }

    fn enable(&mut self) -> Result<()> {
        let sysctl = self.sysctl;
        // The daemon has warned about that at its start.
        if self.is_unavailable() {
            return Ok(());
        }

        roll::forget_if_off(sysctl);

        // The lock comes first, so that no other process ends the loan.
        let locked = self.record();
        let is_borrowed = sysctl.admin_value() == Some(0);
        let recorded = loan::begin(sysctl)
            .with_context(|| format!("cannot turn {sysctl} on for a server that is out of service"))?;
        self.was_off |= is_borrowed;

        locked.and(recorded).with_context(|| format!("cannot record the use of {sysctl} in /run/lvs"))
    }

    fn record(&mut self) -> io::Result<()> {
        let path = lock_file(self.sysctl)?;
        match &mut self.lock {
            Some(lock) => _ = lock.renew(&path)?,
            None => self.lock = Lock::try_share(&path)?,
        }

        if self.was_off && !loan::exists(self.sysctl) {
            loan::restore_marker(self.sysctl)?;
        }
        Ok(())
    }

    fn release(&mut self) -> Result<()> {
        let sysctl = self.sysctl;
        (self.lock, self.was_off) = (None, false);
        // A roll relies on the value that it has found. A later call restores the sysctl.
        if !loan::exists(sysctl) || is_in_use(sysctl)? || roll::needs(sysctl) {
            return Ok(());
        }
        loan::end(sysctl)
    }
}

/// Returns true if a running daemon keeps the sysctl on for as long as it is needed.
pub(crate) fn is_in_use(sysctl: IpvsSysctl) -> io::Result<bool> {
    let path = lock_file(sysctl)?;
    Ok(path.exists() && Lock::try_take(&path)?.is_none())
}

fn lock_file(sysctl: IpvsSysctl) -> io::Result<PathBuf> {
    let mut path = sysctl.marker_file()?.into_os_string();
    path.push(".lock");
    Ok(path.into())
}
