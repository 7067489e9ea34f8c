//! Locates the run directories. They are in /run, unless a daemon cannot write there, as in many containers.

use std::ffi::OsStr;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::{SocketAddr, UnixListener};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;
use std::{env, fs};

use nix::errno::Errno;
use nix::unistd::{AccessFlags, access, geteuid};

use crate::sys::file;

const RUN: &str = "/run";
/// The environment variable that names the replacement for an unwritable /run.
const VARIABLE: &str = "LVS_RUN_DIR";
/// The start of the name of an abstract Unix socket that announces a [`Fallback`]. The directory follows.
const ANNOUNCEMENT: &str = "lvs-run-dir:";

/// The run directory of tcpcheck and ipvsctl.
pub static LVS: Location = Location::named("lvs");
/// The run directory of vrrpd.
pub static VRRPD: Location = Location::named("vrrpd");

/// The directory of this process's own [`Fallback`].
static OWN_FALLBACK: OnceLock<PathBuf> = OnceLock::new();

/// A run directory. Its path is chosen once per process.
#[derive(Debug)]
pub struct Location {
    name: &'static str,
    path: OnceLock<PathBuf>,
}

impl Location {
    const fn named(name: &'static str) -> Self {
        Self { name, path: OnceLock::new() }
    }

    /// Returns the directory, which need not exist.
    pub fn path(&self) -> &Path {
        self.path.get_or_init(|| self.replacement().unwrap_or_else(|| RUN.into()).join(self.name))
    }

    fn replacement(&self) -> Option<PathBuf> {
        if self.is_writable_in_run() {
            return None;
        }
        // A user who cannot write to an existing directory is a client of root's daemon.
        let discovered = || if Path::new(RUN).join(self.name).exists() { None } else { announced() };
        given().or_else(|| OWN_FALLBACK.get().cloned()).or_else(discovered)
    }

    fn is_writable_in_run(&self) -> bool {
        match access(&Path::new(RUN).join(self.name), AccessFlags::W_OK) {
            Err(Errno::ENOENT) => access(RUN, AccessFlags::W_OK).is_ok(),
            result => result.is_ok(),
        }
    }
}

/// A supervisor's replacement for an unwritable /run. While it exists, the user's other commands find it by themselves.
#[derive(Debug)]
pub struct Fallback {
    _announcement: Option<UnixListener>,
}

impl Fallback {
    /// Replaces /run with `dir`, or with `$LVS_RUN_DIR` if that is set. Returns `None` if /run is writable.
    pub fn if_needed(dir: PathBuf) -> Option<Self> {
        if LVS.is_writable_in_run() && VRRPD.is_writable_in_run() {
            return None;
        }
        let dir = OWN_FALLBACK.get_or_init(|| given().unwrap_or(dir));
        let name = [ANNOUNCEMENT.as_bytes(), dir.as_os_str().as_bytes()].concat();
        // If the name is too long, other commands need the environment variable.
        let socket = SocketAddr::from_abstract_name(name).and_then(|name| UnixListener::bind_addr(&name));
        Some(Self { _announcement: socket.ok() })
    }

    /// Makes a child process use this process's fallback, if it has one.
    pub fn pass_to(command: &mut Command) {
        command.envs(OWN_FALLBACK.get().map(|dir| (VARIABLE, dir)));
    }
}

fn given() -> Option<PathBuf> {
    env::var_os(VARIABLE).filter(|dir| !dir.is_empty()).map(PathBuf::from)
}

/// Returns the directory that a supervisor announces. Any user can bind such a name, so the directory must be our own.
fn announced() -> Option<PathBuf> {
    let is_own = |dir: &&Path| {
        let is_private = |found: fs::Metadata| found.uid() == geteuid().as_raw() && found.mode() & 0o022 == 0;
        fs::symlink_metadata(dir).is_ok_and(is_private)
            && [&LVS, &VRRPD].iter().any(|location| dir.join(location.name).is_dir())
    };
    let sockets = file::read("/proc/self/net/unix").ok()?;
    announcements(&sockets).find(is_own).map(Path::to_owned)
}

/// Returns the announced directories in the text of /proc/net/unix.
fn announcements(sockets: &[u8]) -> impl Iterator<Item = &Path> {
    let directories = sockets.split(|byte| *byte == b'\n').filter_map(|line| {
        line.splitn(2, |byte| *byte == b'@').nth(1)?.strip_prefix(ANNOUNCEMENT.as_bytes())
    });
    directories.map(|dir| Path::new(OsStr::from_bytes(dir))).filter(|dir| dir.is_absolute())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_absolute_announcements_are_read() {
        let sockets = b"Num RefCount Protocol Flags Type St Inode Path\n\
            0: 2 0 10000 1 1 17 @vrrpd-router/51/eth0/4\n\
            0: 2 0 10000 1 1 18 @lvs-run-dir:relative\n\
            0: 2 0 10000 1 1 19 @lvs-run-dir:/data/a @b\n\
            0: 2 0 10000 1 1 20 /run/lvs-run-dir:/other\n";
        assert_eq!(announcements(sockets).collect::<Vec<_>>(), [Path::new("/data/a @b")]);
    }
}
