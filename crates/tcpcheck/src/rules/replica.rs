//! Keeps the daemon's copy of the running table in step with the stored one.

use std::cell::OnceCell;
use std::io;

use lvs_core::time::Time;
use lvs_protocol::checksums::{Checksum, Checksums};
use lvs_protocol::running_table::{Access, DaemonClaim, RunningTable, Store, Withheld, WriteError};

/// The daemon's copy of the running table. If the stored table is deleted, damaged or unwritable, the copy stays in effect.
pub(super) struct Replica {
    store: Store,
    claim: DaemonClaim,
    running: RunningTable,
    /// The checksum of `running`, if it has been computed since the last change.
    checksum: OnceCell<Checksum>,
    /// True if the stored table lacks changes of the copy, or is missing.
    needs_write: bool,
    has_write_failed: bool,
}

/// ipvsctl has stored an edit while this process hung with the lock. The next refresh reads it.
#[derive(Debug, thiserror::Error)]
#[error("ipvsctl has edited the table in the meantime; try again")]
pub(super) struct Superseded;

impl Replica {
    /// Starts with `running`, which describes this daemon, without reading the stored table.
    pub(super) fn new(store: Store, claim: DaemonClaim, running: RunningTable) -> Self {
        Self { store, claim, running, checksum: OnceCell::new(), needs_write: false, has_write_failed: false }
    }

    pub(super) fn running(&self) -> &RunningTable {
        &self.running
    }

    pub(super) fn checksum(&self) -> Checksum {
        *self.checksum.get_or_init(|| Checksum::of(self.running.rules()))
    }

    /// Returns the copy for a change, which [`Self::write_changes`] stores.
    pub(super) fn change(&mut self) -> &mut RunningTable {
        self.needs_write = true;
        self.checksum.take();
        &mut self.running
    }

    /// Returns exclusive access, or `None` if an edit is in progress.
    pub(super) fn try_lock(&self) -> Option<Access> {
        self.store.try_lock()
    }

    /// Returns true if ipvsctl has replaced the stored table since it was last read or written.
    pub(super) fn is_outdated(&self) -> bool {
        self.store.is_outdated()
    }

    /// Reads the stored table if it has been replaced. After an error, the copy is unchanged.
    pub(super) fn refresh(&mut self) -> io::Result<()> {
        if !self.is_outdated() {
            return Ok(());
        }
        // An ipvsctl of an earlier release may have restored the description of the previous daemon.
        if let Some(stored) = self.store.read()? {
            self.running.take_rules_of(stored);
            self.checksum.take();
        }
        Ok(())
    }

    /// Replaces the copy and the stored table, or else neither.
    pub(super) fn replace(&mut self, running: RunningTable, access: &Access) -> Result<(), Superseded> {
        let previous = std::mem::replace(self.change(), running);
        let result = self.write_changes(access);
        if result.is_err() {
            self.running = previous;
        }
        result
    }

    /// Stores the copy if it has changed. If the file cannot be written, it logs that once, and the next call tries again.
    pub(super) fn write_changes(&mut self, access: &Access) -> Result<(), Superseded> {
        if !self.needs_write {
            return Ok(());
        }
        match self.store.write(&self.running, access) {
            Ok(()) => (self.needs_write, self.has_write_failed) = (false, false),
            Err(WriteError::Replaced) => return Err(Superseded),
            Err(WriteError::Io(_)) if self.has_write_failed => {}
            Err(WriteError::Io(e)) => {
                log::error!("{e}; until it can be written, do not save the table");
                self.has_write_failed = true;
            }
        }
        Ok(())
    }

    /// Recreates deleted files. It does not repeat a failed write, which would delete its temporary file and lead here again.
    pub(super) fn restore_files(&mut self) {
        if let Err(e) = self.store.renew(&mut self.claim) {
            log::error!("the lock of the running table was deleted and cannot be recreated: {e}");
        }
        if self.has_write_failed || self.store.has_table() {
            return;
        }
        self.needs_write = true;
        if let Some(access) = self.try_lock() {
            // If ipvsctl has been faster, there is a table again.
            let _ = self.write_changes(&access);
        }
    }

    /// Returns true if the file of the withheld servers exists.
    pub(super) fn has_withheld(&self) -> bool {
        self.store.has_withheld()
    }

    pub(super) fn write_checksums(&self, checksums: Checksums, now: Time) -> io::Result<()> {
        self.store.write_checksums(checksums, now, &self.claim)
    }

    pub(super) fn write_withheld(&self, withheld: &Withheld) -> io::Result<()> {
        self.store.write_withheld(withheld, &self.claim)
    }
}
