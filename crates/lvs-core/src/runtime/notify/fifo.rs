//! Opens and writes a `notify_fifo`.
//!
//! The pipe is never removed, because both daemons may write to it and its reader must find it again after a restart.

use std::fs::{File, Metadata};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{FileTypeExt, MetadataExt, fchown};

use nix::sys::prctl::{get_pdeathsig, set_pdeathsig};
use nix::unistd::{Uid, setfsuid};

use crate::compatibility::Compatibility;
use crate::conf::model::Fifo;
use crate::runtime::scripts::accounts::Accounts;
use crate::shell;
use crate::sys::file::{Open, create_fifo};
use crate::sys::process::privileged_launcher;

/// A pipe that is open for writing, whether or not anyone reads it.
#[derive(Debug)]
pub(crate) struct Pipe {
    path: String,
    file: File,
    lost: u64,
}

impl Pipe {
    /// Opens the pipe. A missing pipe is created with the configured owner.
    ///
    /// # Errors
    /// The owner does not exist, the path is not a named pipe, or a system call fails.
    pub(super) fn open(
        compatibility: Compatibility,
        fifo: &Fifo,
        accounts: &mut Accounts,
    ) -> Result<Self, String> {
        let path = fifo.path.value.clone();
        let fail = |e: io::Error| format!("{path}: {e}");
        let (uid, gid) = accounts.owner_of(fifo).map_err(|e| format!("{path}: {e}"))?;
        // Only the launcher may write to another user's directory.
        let name = path.clone();
        let create = move || create_fifo(name.as_ref(), compatibility.fifo_mode());
        let created = privileged_launcher::run(create).map_err(fail)?;
        let metadata = std::fs::metadata(&path).map_err(fail)?;
        if !metadata.file_type().is_fifo() {
            return Err(format!("{path} is not a named pipe; try: rm {}", shell::path(&path)));
        }
        let file = open(&path, &metadata).map_err(fail)?;
        if created {
            fchown(&file, uid, gid).map_err(fail)?;
        }
        Ok(Self { path, file, lost: 0 })
    }

    /// Returns the path of the pipe.
    pub(crate) fn path(&self) -> &str {
        &self.path
    }

    /// Writes a line, or drops it if the pipe is full. Returns true for the first of a series of dropped lines.
    pub(crate) fn write(&mut self, line: &str) -> bool {
        // Writes of up to PIPE_BUF bytes are atomic.
        match self.file.write_all(line.as_bytes()) {
            Ok(()) => {
                self.lost = 0;
                false
            }
            Err(_) => {
                self.lost += 1;
                self.lost == 1
            }
        }
    }
}

/// Opens the pipe, as its owner if necessary. A daemon that has dropped CAP_DAC_OVERRIDE can still change its file
/// system UID.
fn open(path: &str, metadata: &Metadata) -> io::Result<File> {
    // Opening for reading too keeps the pipe alive: writes succeed without a reader, and readers may come and go.
    let open = || Open::fifo().open(path);
    match open() {
        Err(e) if e.kind() == ErrorKind::PermissionDenied => {
            // The file system UID is per thread. Changing it clears the signal that stops a daemon whose parent dies.
            let parent_death_signal = get_pdeathsig()?;
            let before = setfsuid(Uid::from_raw(metadata.uid()));
            let file = open();
            setfsuid(before);
            set_pdeathsig(parent_death_signal)?;
            file
        }
        opened => opened,
    }
}

#[cfg(test)]
mod tests {
    use std::fs::OpenOptions;
    use std::io::Read;
    use std::os::unix::fs::OpenOptionsExt;

    use nix::fcntl::OFlag;

    use super::*;
    use crate::conf::At;

    fn fifo(dir: &tempfile::TempDir) -> Fifo {
        let path = dir.path().join("fifo");
        Fifo { path: At::assumed(path.display().to_string()), user: None, group: None, script: None }
    }

    #[test]
    fn full_pipe_drops_lines_without_blocking() {
        let dir = tempfile::tempdir().unwrap();
        let (mut f, mut accounts) = (fifo(&dir), Accounts::default());
        f.user = Some(At::assumed(Uid::effective().to_string()));
        let mut pipe = Pipe::open(Compatibility::Native, &f, &mut accounts).unwrap();
        assert_ne!(accounts, Accounts::default(), "the owner is cached");
        let line = "x".repeat(1023) + "\n";
        let first_lost = (0..1000).filter(|_| pipe.write(&line)).count();
        assert_eq!(first_lost, 1, "reported once");
        let flags = OFlag::O_NONBLOCK.bits();
        let mut reader = OpenOptions::new().read(true).custom_flags(flags).open(f.path.as_str()).unwrap();
        let mut bytes = vec![0; 1 << 20];
        let n = reader.read(&mut bytes).unwrap();
        assert!(n > 0 && n % 1024 == 0, "whole lines only: {n}");
        assert!(!pipe.write(&line), "there is room again");
        drop((pipe, reader));
        let mut again = Pipe::open(Compatibility::Native, &f, &mut Accounts::default()).unwrap();
        assert!(!again.write(&line), "a new writer can use the existing FIFO");
    }

    #[test]
    fn regular_file_is_rejected_and_kept() {
        let dir = tempfile::tempdir().unwrap();
        let f = fifo(&dir);
        std::fs::write(f.path.as_str(), "mine").unwrap();
        let error = Pipe::open(Compatibility::Native, &f, &mut Accounts::default()).unwrap_err();
        assert!(error.contains("is not a named pipe; try: rm "), "{error}");
        assert_eq!(std::fs::read_to_string(f.path.as_str()).unwrap(), "mine");
    }
}
