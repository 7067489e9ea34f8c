//! Names, reads, writes and locks the shared files.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use lvs_core::sys::lock::Lock;
use lvs_core::sys::poll::Poll;
use lvs_core::sys::{clock, file, netns, run_dir};
use serde::Serialize;
use serde::de::DeserializeOwned;

const LOCK_RETRY_DELAY: Duration = Duration::from_millis(2);

/// A file of this network namespace's running table.
#[derive(Clone, Copy, Debug)]
pub enum SharedFile {
    /// The [`RunningTable`](super::RunningTable).
    Table,
    /// The [`Withheld`](super::Withheld) servers. Only the daemon writes this file.
    Withheld,
    /// Locked by a process that changes the running table or compares it with the kernel's. Nobody waits long for it,
    /// because its holder may hang.
    EditLock,
    /// Locked by ipvsctl, so that its runs take turns even while a hung daemon holds [`Self::EditLock`].
    TurnLock,
    /// Locked for as long as the daemon runs.
    DaemonLock,
}

impl SharedFile {
    /// Returns the file's path. Fails if the network namespace cannot be identified.
    pub fn path(self) -> io::Result<PathBuf> {
        let ending = match self {
            Self::Table => "json",
            Self::Withheld => "withheld.json",
            Self::EditLock => "edit.lock",
            Self::TurnLock => "turn.lock",
            Self::DaemonLock => "daemon.lock",
        };
        Ok(run_dir::LVS.path().join(format!("rules-{}.{ending}", netns::name()?)))
    }

    /// Returns true if the file exists. Without a run directory, that takes one system call.
    pub fn exists(self) -> bool {
        run_dir::LVS.path().exists() && self.path().is_ok_and(|path| path.exists())
    }

    /// Reads the file, or returns `None` if it does not exist.
    pub fn read<T: DeserializeOwned>(self) -> io::Result<Option<T>> {
        let path = self.path()?;
        let parse = || -> io::Result<T> { Ok(serde_json::from_slice(&file::read_state(&path)?)?) };
        match parse() {
            Ok(value) => Ok(Some(value)),
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(e) => Err(io::Error::new(e.kind(), format!("{}: {e}", path.display()))),
        }
    }

    /// Replaces the file atomically.
    pub fn write(self, value: &impl Serialize) -> io::Result<()> {
        let path = self.path()?;
        file::replace_run_file(&path, &serde_json::to_vec(value)?)
            .map_err(|e| io::Error::new(e.kind(), format!("{}: {e}", path.display())))
    }

    /// Locks the file. Returns `None` if another process still holds it after `timeout`.
    pub fn lock(self, timeout: Duration) -> io::Result<Option<Lock>> {
        let (path, deadline) = (self.path()?, clock::now() + timeout);
        loop {
            let lock = Lock::try_take(&path)?;
            if lock.is_some() || clock::now() >= deadline {
                return Ok(lock);
            }
            Poll::new()?.wait(Some(clock::now() + LOCK_RETRY_DELAY), &mut Vec::new())?;
        }
    }
}
