//! Locks, reads and writes the files of the running table.
//!
//! A process locks the table, reads it, changes the kernel's table and writes it back. Nobody waits long for the lock, because
//! its holder may hang, and neither an admin's repair nor a start of the health checks may depend on that process. Instead, a
//! write fails if the table has been replaced since it was read.

use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use lvs_core::sys::clock::sleep;
use lvs_core::sys::lock::Lock;
use lvs_core::sys::resolver::Hosts;
use lvs_core::sys::{clock, file, netns, run_dir};
use lvs_core::time::Time;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::{RunningTable, Withheld};
use crate::checksums::Checksums;

/// A process that holds a lock for longer than this is taken to hang.
const LOCK_TIMEOUT: Duration = Duration::from_secs(3);
const LOCK_RETRY_DELAY: Duration = Duration::from_millis(2);
/// Covers the time between the search for a save and the write, and coarse timestamps.
const SAVE_MARGIN_SECONDS: i64 = 2;
/// How often the daemon must write its checksums.
pub const CHECKSUMS_INTERVAL: Duration = Duration::from_secs(2);
/// Older checksums are those of a daemon that is stopped or hangs.
const MAX_CHECKSUMS_AGE: Duration = Duration::from_secs(7);

#[derive(Clone, Copy)]
enum SharedFile {
    Table,
    /// Only the daemon writes this file.
    Withheld,
    /// Only the daemon writes this file, for vrrpd.
    Checksums,
    /// Locked by a process that changes the running table or compares it with the kernel's.
    EditLock,
    /// Locked by ipvsctl, so that its runs take turns even while a hung daemon holds [`Self::EditLock`].
    TurnLock,
    /// Locked for as long as the daemon runs.
    DaemonLock,
}

#[derive(Serialize, Deserialize)]
struct PublishedChecksums {
    checksums: Checksums,
    /// The time of the write, on the monotonic clock.
    nanoseconds: u64,
}

/// Permission to change the running table and its services in the kernel.
#[derive(Debug)]
pub enum Access {
    /// Other processes wait until this is dropped.
    Locked(Lock),
    /// The holder of the lock hangs, or the lock file cannot be created. The caller proceeds, and [`Store::write`] detects
    /// a conflict.
    WithoutLock,
}

/// Keeps other runs of ipvsctl waiting until it is dropped.
pub(super) struct Turn {
    _lock: Lock,
}

/// Marks this process as the daemon of the running table until it is dropped.
pub struct DaemonClaim(Lock);

/// Why the running table was not written.
#[derive(Debug, thiserror::Error)]
pub enum WriteError {
    /// Another process has stored a table since this one read it.
    #[error("another process has replaced the running table in the meantime")]
    Replaced,
    /// The file cannot be written.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// One process's handle on the files of a running table.
pub struct Store {
    stem: PathBuf,
    lock_timeout: Duration,
    /// The table file that was last read or written. While it is open, its replacement cannot get the same inode.
    known: Option<File>,
}

impl Store {
    /// Returns the store of this network namespace, and creates its directory.
    pub fn create() -> io::Result<Self> {
        // This deletes the table of an earlier boot, which a container's /run may still have.
        run_dir::prepare(run_dir::LVS.path())?;
        Self::of_namespace()
    }

    /// Returns the store of this network namespace if it has a running table, which outlasts its daemon.
    pub fn existing() -> io::Result<Option<Self>> {
        if Self::exists() { Self::create().map(Some) } else { Ok(None) }
    }

    /// Returns true if this network namespace has a running table. Without a run directory, that takes one system call.
    pub fn exists() -> bool {
        run_dir::LVS.path().exists() && Self::of_namespace().is_ok_and(|store| store.has_table())
    }

    /// Reads the running table of this network namespace, for a process that does not change it.
    pub fn read_existing() -> io::Result<Option<RunningTable>> {
        match Self::existing()? {
            Some(store) => store.read_file(SharedFile::Table),
            None => Ok(None),
        }
    }

    /// Returns a store in `directory` that never waits for a lock, for tests.
    pub fn in_directory(directory: &Path) -> Self {
        Self { stem: directory.join("rules"), lock_timeout: Duration::ZERO, known: None }
    }

    fn of_namespace() -> io::Result<Self> {
        let stem = run_dir::LVS.path().join(format!("rules-{}", netns::name()?));
        Ok(Self { stem, lock_timeout: LOCK_TIMEOUT, known: None })
    }

    /// Waits a few seconds for exclusive access.
    pub fn lock(&self) -> io::Result<Access> {
        let lock = self.lock_file(SharedFile::EditLock, self.lock_timeout)?;
        Ok(lock.map_or(Access::WithoutLock, Access::Locked))
    }

    /// Like [`Self::lock`] for an event loop. Returns `None` at once if another process has the lock.
    pub fn try_lock(&self) -> Option<Access> {
        match self.lock_file(SharedFile::EditLock, Duration::ZERO) {
            Ok(lock) => lock.map(Access::Locked),
            Err(_) => Some(Access::WithoutLock),
        }
    }

    /// Waits until other runs of ipvsctl have finished their edits.
    pub(super) fn wait_for_turn(&self) -> io::Result<Turn> {
        Ok(Turn { _lock: Lock::take(&self.path(SharedFile::TurnLock))? })
    }

    /// Returns true if the table's file exists.
    pub fn has_table(&self) -> bool {
        self.path(SharedFile::Table).exists()
    }

    /// Returns true if the stored table is not the one that was last read or written.
    pub fn is_outdated(&self) -> bool {
        let Ok(current) = fs::metadata(self.path(SharedFile::Table)) else { return false };
        let known = self.known.as_ref().and_then(|file| file.metadata().ok());
        known.is_none_or(|known| known.ino() != current.ino())
    }

    /// Returns true if the rules `file` has not changed since well before the table was stored. Whoever stored the
    /// table has then looked for a save in that file.
    pub(super) fn is_newer_than(&self, file: &str) -> bool {
        let Some(Ok(table)) = self.known.as_ref().map(File::metadata) else { return false };
        let is_older = |file: io::Result<Metadata>| {
            file.is_ok_and(|file| file.ctime() + SAVE_MARGIN_SECONDS < table.mtime())
        };
        is_older(fs::metadata(file)) && is_older(fs::symlink_metadata(file))
    }

    /// Reads the table, or returns `None` if there is none. Even after an error, the next write may replace it.
    pub fn read(&mut self) -> io::Result<Option<RunningTable>> {
        self.known = file::open(self.path(SharedFile::Table)).ok();
        self.read_file(SharedFile::Table)
    }

    /// Replaces the table that was last read or written.
    pub fn write(&mut self, running: &RunningTable, _access: &Access) -> Result<(), WriteError> {
        if self.known.is_some() && self.is_outdated() {
            return Err(WriteError::Replaced);
        }
        self.write_file(SharedFile::Table, running)?;
        self.known = file::open(self.path(SharedFile::Table)).ok();
        Ok(())
    }

    /// Changes the stored table under the lock, without touching the kernel. The daemon applies that at its next request.
    pub fn edit(&mut self, change: impl FnOnce(&mut RunningTable)) -> Result<(), WriteError> {
        let access = self.lock().map_err(WriteError::Io)?;
        let Some(before) = self.read().map_err(WriteError::Io)? else { return Ok(()) };

        let mut running = before.clone();
        change(&mut running);
        if running == before { Ok(()) } else { self.write(&running, &access) }
    }

    /// Deletes the table, unless its daemon runs. Returns true if it was deleted.
    pub fn discard(&self) -> io::Result<bool> {
        let Some(_claim) = self.lock_file(SharedFile::DaemonLock, Duration::ZERO)? else { return Ok(false) };
        file::remove(self.path(SharedFile::Table))?;
        Ok(true)
    }

    /// Reads the servers that must get no clients.
    pub fn read_withheld(&self) -> io::Result<Withheld> {
        Ok(self.read_file(SharedFile::Withheld)?.unwrap_or_default())
    }

    /// Returns true if the file of the withheld servers exists.
    pub fn has_withheld(&self) -> bool {
        self.path(SharedFile::Withheld).exists()
    }

    /// Publishes the servers that must get no clients.
    pub fn write_withheld(&self, withheld: &Withheld, _claim: &DaemonClaim) -> io::Result<()> {
        self.write_file(SharedFile::Withheld, withheld)
    }

    /// Publishes the daemon's checksums. They expire unless this is repeated every [`CHECKSUMS_INTERVAL`].
    pub fn write_checksums(&self, checksums: Checksums, now: Time, _claim: &DaemonClaim) -> io::Result<()> {
        self.write_file(SharedFile::Checksums, &PublishedChecksums { checksums, nanoseconds: now.as_nanos() })
    }

    /// Returns the checksums of this network namespace, or `None` if its daemon is stopped, hangs or publishes none.
    pub fn read_checksums(now: Time) -> Option<Checksums> {
        let store = Self::of_namespace().ok()?;
        let published: PublishedChecksums = store.read_file(SharedFile::Checksums).ok()??;
        // A time far in the future is that of an earlier boot.
        let age = Duration::from_nanos(now.as_nanos().abs_diff(published.nanoseconds));
        (age <= MAX_CHECKSUMS_AGE).then_some(published.checksums)
    }

    /// Makes this process the table's daemon. Returns `None` if another one does not exit within a few seconds.
    pub fn claim(&self) -> io::Result<Option<DaemonClaim>> {
        Ok(self.lock_file(SharedFile::DaemonLock, self.lock_timeout)?.map(DaemonClaim))
    }

    /// Returns false if no daemon has claimed the table.
    pub fn has_daemon(&self) -> bool {
        !matches!(Lock::try_share(&self.path(SharedFile::DaemonLock)), Ok(Some(_)))
    }

    /// Returns the path of the files without their endings.
    pub fn stem(&self) -> &Path {
        &self.stem
    }

    /// Recreates the claim's file and its directory if they have been deleted.
    pub fn renew(&self, claim: &mut DaemonClaim) -> io::Result<()> {
        claim.0.renew(&self.path(SharedFile::DaemonLock))?;
        Ok(())
    }

    fn path(&self, file: SharedFile) -> PathBuf {
        let mut path = self.stem.clone().into_os_string();
        path.push(match file {
            SharedFile::Table => ".json",
            SharedFile::Withheld => ".withheld.json",
            SharedFile::Checksums => ".checksums.json",
            SharedFile::EditLock => ".edit.lock",
            SharedFile::TurnLock => ".turn.lock",
            SharedFile::DaemonLock => ".daemon.lock",
        });
        path.into()
    }

    fn read_file<T: DeserializeOwned>(&self, file: SharedFile) -> io::Result<Option<T>> {
        let path = self.path(file);
        let parse = || -> io::Result<T> { Ok(serde_json::from_slice(&file::read_state(&path)?)?) };
        match parse() {
            Ok(value) => Ok(Some(value)),
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(e) => Err(with_path(&path, &e)),
        }
    }

    fn write_file(&self, file: SharedFile, value: &impl Serialize) -> io::Result<()> {
        let path = self.path(file);
        file::replace_run_file(&path, &serde_json::to_vec(value)?).map_err(|e| with_path(&path, &e))
    }

    /// Returns `None` if another process still holds the lock after `timeout`.
    fn lock_file(&self, file: SharedFile, timeout: Duration) -> io::Result<Option<Lock>> {
        let (path, deadline) = (self.path(file), clock::now() + timeout);
        loop {
            let lock = Lock::try_take(&path)?;
            if lock.is_some() || clock::now() >= deadline {
                return Ok(lock);
            }
            sleep(LOCK_RETRY_DELAY);
        }
    }
}

fn with_path(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

/// Returns the addresses with which this network namespace's running table was loaded, if it has a readable one.
pub fn loaded_hosts() -> Hosts {
    Store::read_existing().ok().flatten().map(|running| running.hosts().clone()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checksums_of_0_9_0_are_read_and_written_unchanged() {
        let text = include_str!("../../tests/released/v0_9_0/checksums.json");
        let published: PublishedChecksums = serde_json::from_str(text).unwrap();
        assert_eq!(serde_json::to_string(&published).unwrap(), text);
    }

    #[test]
    fn holder_of_the_lock_cannot_overwrite_a_process_that_proceeded_without_it() {
        let directory = tempfile::tempdir().unwrap();
        let [mut hung, mut other] = [(); 2].map(|()| Store::in_directory(directory.path()));
        let locked = hung.lock().unwrap();
        hung.write(&RunningTable::new("first".into(), true), &locked).unwrap();

        assert!(other.try_lock().is_none());
        let unlocked = other.lock().unwrap();
        assert!(matches!(unlocked, Access::WithoutLock));
        other.read().unwrap();
        other.write(&RunningTable::new("second".into(), true), &unlocked).unwrap();

        let late = hung.write(&RunningTable::new("third".into(), true), &locked);
        assert!(matches!(late, Err(WriteError::Replaced)));
        assert_eq!(hung.read().unwrap().unwrap().file, "second");
    }
}
