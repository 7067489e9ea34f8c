//! `--reset-after`: keeps the sysctl `expire_nodest_conn` on, and restores it once no daemon has that option.
//!
//! The sysctl belongs to the whole network namespace. Each daemon that needs it holds a shared lock, and a marker
//! file records that it was off before. A stop leaves it on, like the table.

use std::io;
use std::path::PathBuf;

use anyhow::{Context, Result};
use lvs_core::sys::file::{self, Open};
use lvs_core::sys::lock::Lock;
use lvs_core::sys::sysctl::{self, Key};
use lvs_protocol::ipvs_sysctl::IpvsSysctl;
use lvs_protocol::sysctl_command::set_permanently;

use crate::config::run_file;
use crate::sysctls::roll;

const NAME: &str = IpvsSysctl::ExpireNodestConn.name();

/// One daemon's use of the sysctl.
#[derive(Default)]
pub(crate) struct ResetSysctl {
    lock: Option<Lock>,
    /// True if the marker file should exist.
    was_off: bool,
    has_warned: bool,
}

impl ResetSysctl {
    /// Turns the sysctl on, or restores it. Only the first of consecutive errors is logged.
    pub(crate) fn reconcile(&mut self, is_needed: bool) {
        let result = if is_needed { self.enable() } else { self.release() };
        match &result {
            Err(e) if !self.has_warned => log::warn!("{e:#}"),
            _ => {}
        }
        self.has_warned = result.is_err();
    }

    /// Recreates the files after a deletion. The next [`Self::reconcile`] repeats a failed attempt, and reports it.
    pub(crate) fn restore_files(&mut self) {
        if self.lock.is_some() {
            let _ = self.record();
        }
    }

    fn enable(&mut self) -> Result<()> {
        let is_off = sysctl::read(&key())? == Some(0);
        let was_off = self.was_off;
        self.was_off |= is_off;
        // The record comes first in case this process is killed, but the clients need the sysctl even without it.
        let recorded = self.record();

        if is_off {
            if let Err(e) = sysctl::write(&key(), 1) {
                // The administrator will set the value, so it is not for a daemon to restore.
                self.was_off = was_off;
                if !was_off {
                    let _ = file::remove(&marker_file()?);
                }
                let command = set_permanently(NAME, 1);
                anyhow::bail!("--reset-after cannot reset connections: {e}; run: {command}");
            }
            log::info!("{NAME} is now 1, for --reset-after");
        }
        recorded.with_context(|| format!("cannot record the use of {NAME} in /run/lvs"))
    }

    fn record(&mut self) -> io::Result<()> {
        match &mut self.lock {
            Some(lock) => _ = lock.renew(&lock_file()?)?,
            None => self.lock = Lock::try_share(&lock_file()?)?,
        }

        if marker_file()?.exists() {
            self.was_off = true;
        } else if self.was_off {
            create_marker()?;
        }
        Ok(())
    }

    fn release(&mut self) -> Result<()> {
        (self.lock, self.was_off) = (None, false);
        let marker = marker_file()?;
        // A roll relies on the value that it has found. A later call restores the sysctl.
        if !marker.exists() || is_in_use()? || roll::is_running() {
            return Ok(());
        }

        if let Err(e) = sysctl::write(&key(), 0) {
            anyhow::bail!(
                "cannot undo --reset-after: {e}; run: sysctl -w {NAME}=0 && rm {}",
                marker.display()
            );
        }
        log::info!("{NAME} is 0 again, as before --reset-after");
        file::remove(&marker).with_context(|| marker.display().to_string())
    }
}

/// Returns true if a daemon needs a sysctl that the caller has turned on. That daemon then restores it later.
pub(crate) fn hand_over(enabled: &Key) -> io::Result<bool> {
    if *enabled != key() || !is_in_use()? {
        return Ok(false);
    }
    create_marker()?;
    Ok(true)
}

/// Returns true if the sysctl was turned on for `--reset-after`, and no running daemon has that option now.
pub(crate) fn is_left_over() -> io::Result<bool> {
    Ok(marker_file()?.exists() && !is_in_use()?)
}

/// Returns true if a daemon with `--reset-after` is running.
fn is_in_use() -> io::Result<bool> {
    let path = lock_file()?;
    Ok(path.exists() && Lock::try_take(&path)?.is_none())
}

/// The marker is empty, so that it fits on a full file system.
fn create_marker() -> io::Result<()> {
    Open::write().create(0o600).open(&marker_file()?).map(drop)
}

fn key() -> Key {
    IpvsSysctl::ExpireNodestConn.key()
}

fn lock_file() -> io::Result<PathBuf> {
    run_file(1, ".reset.lock")
}

fn marker_file() -> io::Result<PathBuf> {
    IpvsSysctl::ExpireNodestConn.marker_file()
}
