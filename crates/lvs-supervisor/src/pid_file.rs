//! Owns pid files, and finds out whether an existing one belongs to a running daemon.
//!
//! The parent holds a write lock on its own pid file and on those of its children. Unlike a lock from flock(2), it cannot be
//! taken by a user who may only read the file. An unlocked file is stale, unless it names a child whose parent was killed, or
//! a keepalived that uses no locks.

use std::ffi::{OsStr, OsString};
use std::fs::{File, Permissions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use lvs_core::runtime::cli::BraceTolerance;
use lvs_core::sys::file::{self, Open};
use lvs_core::sys::process::discovery;
use nix::fcntl::{FcntlArg, fcntl};
use nix::libc;

use super::options::{NAME, Options};

/// A locked pid file. Dropping it removes the file, unless another one has taken its place.
pub(super) struct PidFile {
    path: PathBuf,
    file: File,
    pid: u32,
}

impl PidFile {
    /// Writes a pid file in keepalived's format, in place of any stale one.
    ///
    /// # Errors
    /// `AlreadyExists` if another process owns the file, or the error of writing it.
    pub(super) fn create(path: &Path, pid: u32) -> io::Result<Self> {
        // The lock on a stale file keeps a simultaneous start from removing the new one.
        let stale = Open::write().open(path);
        match &stale {
            Ok(stale) if !lock(stale, path) => {}
            Err(_) if path.symlink_metadata().is_err() || is_locked(path) => {}
            _ => file::remove(path)?,
        }
        let file = Open::write().create_new(0o600).open(path)?;
        if !lock(&file, path) {
            return Err(ErrorKind::AlreadyExists.into());
        }
        let mut owned = Self { path: path.to_owned(), file, pid };
        owned.file.write_all(format!("{pid}\n").as_bytes())?;
        owned.file.set_permissions(Permissions::from_mode(0o644))?;
        Ok(owned)
    }

    /// Writes the file again if it was deleted. After a failure, the next call tries again.
    pub(super) fn restore(&mut self) {
        if !self.path.exists() {
            if let Ok(restored) = Self::create(&self.path, self.pid) {
                *self = restored;
            }
        }
    }
}

impl Drop for PidFile {
    fn drop(&mut self) {
        if is_at(&self.file, &self.path) {
            let _ = file::remove(&self.path); // Without its lock, the file is stale anyway.
        }
    }
}

/// Returns true if a running keepalived holds the lock on this pid file.
pub(super) fn is_locked(path: &Path) -> bool {
    file::open(path).is_ok_and(|file| has_other_owner(&file))
}

/// Locks a file if the file system allows it. Returns false if another process owns it, or if it is no longer at `path`.
fn lock(file: &File, path: &Path) -> bool {
    let is_taken = fcntl(file, FcntlArg::F_OFD_SETLK(&whole_file(libc::F_WRLCK))).is_ok();
    (is_taken || !has_other_owner(file)) && is_at(file, path)
}

fn has_other_owner(file: &File) -> bool {
    let mut query = whole_file(libc::F_RDLCK);
    fcntl(file, FcntlArg::F_OFD_GETLK(&mut query)).is_ok() && i32::from(query.l_type) == libc::F_WRLCK
}

fn whole_file(kind: i32) -> libc::flock {
    libc::flock { l_type: kind as i16, l_whence: 0, l_start: 0, l_len: 0, l_pid: 0 }
}

fn is_at(file: &File, path: &Path) -> bool {
    let (Ok(open), Ok(named)) = (file.metadata(), path.metadata()) else { return false };
    (open.dev(), open.ino()) == (named.dev(), named.ino())
}

/// Returns the PID in `pid_file` if that process runs `program`, and has the configuration `config` or may own the file.
///
/// The PID in a stale file may have been reused, even by the keepalived of another router.
pub(super) fn running(pid_file: &Path, program: &str, config: &Path) -> Option<u32> {
    let pid = file::read_to_string(pid_file).ok()?.trim().parse::<u32>().ok()?;
    if pid == std::process::id() || !is_named(pid, program) {
        return None;
    }
    let args = arguments(pid)?;
    let has_config = args.iter().any(|word| word.as_bytes().ends_with(config.as_os_str().as_bytes()));
    let may_own = if program == NAME {
        Options::read(args).is_ok_and(|its| its.file == config || pid_file.ends_with(its.pid_file))
    } else {
        is_orphan(pid, &args)
    };
    (has_config || may_own).then_some(pid)
}

/// Returns true if `program` seems to run with `config` for a keepalived that was killed. This needs no pid file.
pub(super) fn has_orphan(program: &'static str, config: &Path) -> bool {
    discovery::running(&[program]).into_iter().any(|(_, pid)| {
        let args = arguments(pid).unwrap_or_default();
        args.iter().any(|word| word == config) && is_orphan(pid, &args)
    })
}

fn is_orphan(pid: u32, args: &[OsString]) -> bool {
    args.iter().any(|word| word == BraceTolerance::FLAG) && !has_live_supervisor(pid)
}

/// Returns the command line of a process. A zombie keeps its name, but has no command line.
fn arguments(pid: u32) -> Option<Vec<OsString>> {
    let line = read_proc(pid, "cmdline");
    let words = line.strip_suffix(b"\0")?.split(|byte| *byte == 0);
    Some(words.map(|word| OsStr::from_bytes(word).to_owned()).collect())
}

/// Returns true if the keepalived process that started `child` is still running.
pub(super) fn has_live_supervisor(child: u32) -> bool {
    let status = String::from_utf8_lossy(&read_proc(child, "status")).into_owned();
    let parent = status.lines().find_map(|line| line.strip_prefix("PPid:")?.trim().parse().ok());
    // Orphans are reparented to PID 1. If keepalived is PID 1, it only reaps, and its one child starts the daemons.
    parent.is_some_and(|parent| parent != 1 && is_named(parent, NAME))
}

fn is_named(pid: u32, program: &str) -> bool {
    read_proc(pid, "comm").trim_ascii() == program.as_bytes()
}

/// Reads `/proc/PID/{what}`. Returns no bytes if the process does not exist.
fn read_proc(pid: u32, what: &str) -> Vec<u8> {
    file::read(format!("/proc/{pid}/{what}")).unwrap_or_default()
}
