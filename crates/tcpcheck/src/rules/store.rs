//! Reads the rules file, and keeps the daemon's copy of the running table in step with the one in /run.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use lvs_core::conf::{self, Config, MAX_FILE_BYTES};
use lvs_core::desired;
use lvs_core::sys::lock::Lock;
use lvs_core::sys::resolver::System;
use lvs_core::sys::{file, run_dir};
use lvs_core::table_file::TableFile;
use lvs_protocol::running_table::{RunningTable, SharedFile};

/// How long a start or reload waits for an edit to finish, or for a killed daemon to exit.
pub(crate) const LOCK_TIMEOUT: Duration = Duration::from_secs(3);

/// Reads the rules file. Bad rules are skipped, and reported as findings.
pub(crate) fn read_file(path: &str) -> anyhow::Result<TableFile> {
    let bytes = file::read_input(path, MAX_FILE_BYTES)
        .map_err(|e| anyhow!("{path}: {e}; create it with 'ipvsctl -Sn > {path}'"))?;
    let parsed = TableFile::parse(path, &conf::decode(&bytes), &System);
    if let Some(finding) = parsed.findings.first() {
        ensure!(
            !parsed.table.services.is_empty(),
            "{finding}\n{path} has no valid rule; --rules takes the output of 'ipvsctl -Sn', and --config other files"
        );
    }
    Ok(parsed)
}

/// Deletes the running table if a daemon without `--rules` takes over one of its services.
pub(crate) fn discard_for(config: &Config) -> io::Result<()> {
    let Some(running) = RunningTable::read()? else { return Ok(()) };
    let services = running.table().services;
    let is_superseded =
        services.is_empty() || desired::keys(config).concat().iter().any(|k| services.contains_key(k));
    if is_superseded && SharedFile::DaemonLock.lock(Duration::ZERO)?.is_some() {
        log::warn!("started without --rules: discarding the running table of {}", running.file);
        file::remove(SharedFile::Table.path()?)?;
    }
    Ok(())
}

/// The daemon's copy of the running table. Callers hold [`SharedFile::EditLock`] from a refresh to the next write.
pub(crate) struct Store {
    pub running: RunningTable,
    /// The file that was last read or written. While it is open, its replacement cannot get the same inode.
    known: Option<File>,
    has_write_failed: bool,
    daemon_lock: Lock,
}

impl Store {
    /// Claims the running table of this network namespace, without reading it.
    pub(crate) fn claim() -> anyhow::Result<Self> {
        let dir = run_dir::LVS.path();
        let lock = run_dir::prepare(dir).and_then(|()| SharedFile::DaemonLock.lock(LOCK_TIMEOUT));
        let daemon_lock = lock
            .with_context(|| format!("{}: --rules needs root and a writable /run", dir.display()))?
            .context("another 'tcpcheck watch --rules' runs here; add your services to it with ipvsctl")?;
        Ok(Self { running: RunningTable::default(), known: None, has_write_failed: false, daemon_lock })
    }

    /// Returns true if ipvsctl has replaced the stored table since it was last read or written.
    pub(crate) fn is_outdated(&self) -> bool {
        let Ok(current) = SharedFile::Table.path().and_then(fs::metadata) else { return false };
        let known = self.known.as_ref().and_then(|file| file.metadata().ok());
        known.is_none_or(|known| known.ino() != current.ino())
    }

    /// Reads the stored table if it has been replaced. After an error, the copy is unchanged.
    pub(crate) fn refresh(&mut self) -> io::Result<()> {
        if self.is_outdated() {
            self.known = SharedFile::Table.path().and_then(file::open).ok();
            if let Some(running) = SharedFile::Table.read()? {
                self.running = running;
            }
        }
        Ok(())
    }

    /// Stores the copy, unless ipvsctl has made an edit while this process hung with the lock.
    pub(crate) fn write(&mut self) {
        if self.known.is_some() && self.is_outdated() {
            return;
        }
        let result = SharedFile::Table.write(&self.running);
        match &result {
            Ok(()) => self.known = SharedFile::Table.path().and_then(file::open).ok(),
            Err(_) if self.has_write_failed => {}
            Err(e) => log::error!("{e}; until it can be written, do not save the table with 'ipvsctl -S'"),
        }
        self.has_write_failed = result.is_err();
    }

    /// Repeats a failed write.
    pub(crate) fn retry_write(&mut self) {
        if self.has_write_failed {
            self.write();
        }
    }

    /// Recreates deleted files. It does not repeat a failed write, which would delete its temporary file and lead here again.
    pub(crate) fn restore_files(&mut self) {
        if let Err(e) = SharedFile::DaemonLock.path().and_then(|path| self.daemon_lock.renew(&path)) {
            log::error!("the lock of the running table was deleted and cannot be recreated: {e}");
        }
        if !self.has_write_failed && !SharedFile::Table.exists() {
            self.write();
        }
    }
}
