//! A daemon's files in /run/vrrpd: the control socket, the lock, and the state file that its successor reads after a crash.
//!
//! Only root can write there, and a reboot removes everything. Network namespaces share /run, so the file names include the
//! namespace.

use std::io;
use std::path::{Path, PathBuf};

use lvs_core::sys::file;
use lvs_core::sys::lock::Lock;
use lvs_core::sys::netns;
use lvs_core::sys::process::permission_hint::permission_hint;
use lvs_core::sys::run_dir;

/// Returns the runtime directory that all vrrpd daemons share.
pub fn shared() -> &'static Path {
    run_dir::VRRPD.path()
}

/// The runtime files of one daemon. Dropping this value or exiting releases the lock.
#[derive(Debug)]
pub struct RunDir {
    /// The control socket.
    pub socket: PathBuf,
    /// The file that lists what the daemon has configured on the host.
    pub state_file: PathBuf,
    lock_file: PathBuf,
    lock: Lock,
}

impl RunDir {
    /// Locks the daemon name `name` in the directory `run`, which is created if necessary.
    ///
    /// # Errors
    /// `AddrInUse` if another daemon holds the lock. Other errors include the path.
    pub fn take(run: &Path, name: &str) -> io::Result<Self> {
        let with_path = |path: &Path, e: &io::Error| {
            io::Error::new(e.kind(), format!("{}: {}", path.display(), with_hint(e)))
        };
        run_dir::prepare(run).map_err(|e| with_path(run, &e))?;
        let lock = file(run, name, "lock")?;
        let taken = Lock::try_take(&lock).map_err(|e| with_path(&lock, &e))?;
        let Some(taken) = taken else {
            let pid = file::read_to_string(&lock).unwrap_or_default();
            return Err(io::Error::new(io::ErrorKind::AddrInUse, format!("process {}", pid.trim())));
        };
        write_pid(&taken);
        let (socket, state_file) = (file(run, name, "sock")?, file(run, name, "json")?);
        Ok(Self { socket, state_file, lock_file: lock, lock: taken })
    }

    /// Recreates and locks the lock file if it has been deleted.
    ///
    /// # Errors
    /// `ResourceBusy` if another daemon has taken the lock meanwhile, or the I/O error.
    pub fn renew(&mut self) -> io::Result<()> {
        if self.lock.renew(&self.lock_file)? {
            write_pid(&self.lock);
        }
        Ok(())
    }
}

/// Writes our PID to the lock file. Errors are ignored, because the PID is only used in messages.
fn write_pid(lock: &Lock) {
    let _ = lock.set_contents(format!("{}\n", std::process::id()).as_bytes());
}

/// Returns the path of the control socket of the daemon `name`, whether or not it is running.
///
/// # Errors
/// The network namespace cannot be identified.
pub fn socket(run: &Path, name: &str) -> io::Result<PathBuf> {
    file(run, name, "sock")
}

/// Returns true if a daemon has locked `name`. Its socket appears only later, and remains after a crash.
pub fn is_taken(run: &Path, name: &str) -> bool {
    file(run, name, "lock").is_ok_and(|lock| lock.exists() && matches!(Lock::try_share(&lock), Ok(None)))
}

fn file(run: &Path, name: &str, kind: &str) -> io::Result<PathBuf> {
    Ok(run.join(format!("{name}-{}.{kind}", netns::name()?)))
}

/// Describes an error, with a hint for the common causes.
fn with_hint(e: &io::Error) -> String {
    match e.kind() {
        io::ErrorKind::PermissionDenied => format!("{e}: {}", permission_hint()),
        io::ErrorKind::ReadOnlyFilesystem => format!("{e}: a container needs a writable /run (--tmpfs /run)"),
        _ => e.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_is_locked_until_dropped() {
        let temp = tempfile::tempdir().expect("a temporary directory");
        let run = temp.path().join("place");
        let first = RunDir::take(&run, "vrrpd").expect("the name is free");
        assert_eq!(first.socket, socket(&run, "vrrpd").expect("the socket path is valid"));
        let taken = RunDir::take(&run, "vrrpd").expect_err("the name is locked");
        assert_eq!(taken.kind(), io::ErrorKind::AddrInUse);
        assert_eq!(taken.to_string(), format!("process {}", std::process::id()));
        RunDir::take(&run, "other").expect("another name is free");
        assert!(is_taken(&run, "vrrpd"));
        drop(first);
        assert!(!is_taken(&run, "vrrpd"));
        RunDir::take(&run, "vrrpd").expect("the lock was released");
    }
}
