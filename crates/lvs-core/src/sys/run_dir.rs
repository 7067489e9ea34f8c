//! The directories for locks, sockets and state that must not outlive the network namespace.

use std::ffi::OsStr;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::os::unix::net::{SocketAddr, UnixListener};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;
use std::{env, fmt, fs, io};

use nix::errno::Errno;
use nix::unistd::{AccessFlags, access, geteuid};

use crate::addr::Family;
use crate::sys::lock::Lock;
use crate::sys::sysctl::{self, Key};
use crate::sys::{clock, file, netns};

// Locates the run directories. They are in /run, unless a daemon cannot write there, as in many containers.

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

// Deletes the state that an earlier network namespace of the same name has left in a run directory.
//
// The names of [`netns::name`] are reused after a reboot, which a container's /run may survive. Before Linux 5.14, they are
// also reused as soon as a namespace is deleted. Each directory therefore records when a namespace first used it.

/// Times are in tenths of a second since the boot, so that a sysctl can hold years.
const NANOS_PER_TICK: u64 = 100_000_000;

/// A moment in one boot of the kernel.
#[derive(Debug, PartialEq, Eq)]
struct Moment {
    boot: String,
    ticks: i32,
}

impl Moment {
    fn parse(text: &str) -> Option<Self> {
        let (boot, ticks) = text.strip_suffix('\n')?.split_once(' ')?;
        Some(Self { boot: boot.to_owned(), ticks: ticks.parse().ok()? })
    }

    /// Returns true if this moment was in an earlier boot than `other`, or earlier in the same one.
    fn precedes(&self, other: &Self) -> bool {
        self.boot != other.boot || self.ticks < other.ticks
    }
}

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{} {}", self.boot, self.ticks)
    }
}

/// Creates a run directory if necessary, and deletes the state of an earlier network namespace with this one's name.
///
/// # Errors
/// The directory cannot be created.
pub fn prepare(dir: &Path) -> io::Result<()> {
    file::create_run_dir(dir)?;
    // A full or unwritable directory must not stop the caller here. Its state then stays in effect.
    let _ = expire(dir);
    Ok(())
}

fn expire(dir: &Path) -> io::Result<()> {
    let name = netns::name()?;
    let path = dir.join(format!(".first-use-{name}.lock"));
    let lock = Lock::take(&path)?;
    let boot = file::read_to_string("/proc/sys/kernel/random/boot_id")?.trim().to_owned();
    let ticks = if name.starts_with(netns::REUSABLE_PREFIX) { first_use_of_namespace() } else { 0 };
    let start = Moment { boot, ticks };
    match Moment::parse(&file::read_to_string(&path)?) {
        Some(recorded) if !recorded.precedes(&start) => return Ok(()),
        Some(_) => remove_state(dir, &name)?,
        // The state of release 0.2.0 and earlier has no record.
        None => {}
    }
    lock.set_contents(Moment { ticks: now(), ..start }.to_string().as_bytes())
}

fn now() -> i32 {
    (clock::now().as_nanos() / NANOS_PER_TICK).try_into().unwrap_or(i32::MAX)
}

/// Returns when a command first used this namespace, or 0 if that is unknown. The time is stored in the `tag` sysctl of
/// `lo`, which the kernel provides for any use, and which is 0 in a new namespace.
fn first_use_of_namespace() -> i32 {
    let key = Key::conf(Family::Inet, "lo", "tag");
    // Reading the clock first keeps a concurrent command from storing a time that is later than a record.
    let before = now();
    match sysctl::read(&key) {
        Ok(Some(0)) => sysctl::write_for_interface(&key, before).map_or(0, |()| before),
        // A time in the future is someone else's tag.
        Ok(Some(tag)) if tag <= now() => tag,
        _ => 0,
    }
}

/// Removes the files and directories of a namespace. Locks and sockets stay, because they have no effect without a process.
fn remove_state(dir: &Path, namespace: &str) -> io::Result<()> {
    for name in file::list_dir(dir)?.filter(|name| is_state_of(&name.to_string_lossy(), namespace)) {
        let path = dir.join(name);
        let kind = fs::symlink_metadata(&path)?.file_type();
        if kind.is_dir() {
            file::list_dir(&path)?.try_for_each(|name| file::remove(path.join(name)))?;
            file::remove_dir(&path)?;
        } else if !kind.is_socket() {
            file::remove(&path)?;
        }
    }
    Ok(())
}

fn is_state_of(file: &str, namespace: &str) -> bool {
    let is_whole =
        |(_, rest): (&str, &str)| !rest.starts_with(|c: char| c.is_ascii_digit()) && !rest.contains("net-");
    !file.ends_with(".lock") && file.rsplit_once(namespace).is_some_and(is_whole)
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

    #[test]
    fn only_state_of_the_namespace_expires() {
        for file in
            ["vrrpd-net-1.json", "tcpcheck-net-1-2.json", "served-net-1", "drained-net-1", "net-1.json"]
        {
            assert!(is_state_of(file, "net-1"), "{file}");
        }
        for file in ["vrrpd-net-12.json", "vrrpd-net-1.lock", "net-1-net-2.json", "vrrpd-net-ino-1.json"] {
            assert!(!is_state_of(file, "net-1"), "{file}");
        }
    }

    #[test]
    fn state_expires_only_with_a_record_of_another_boot() {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path().join("expiry");
        let name = netns::name().unwrap();
        let state = [dir.join(format!("vrrpd-{name}.json")), dir.join(format!("drained-{name}/server"))];
        fs::create_dir_all(state[1].parent().unwrap()).unwrap();
        state.iter().for_each(|path| fs::write(path, "").unwrap());
        for record in ["without a record", "with a record of this boot"] {
            prepare(&dir).unwrap();
            assert!(state.iter().all(|path| path.exists()), "{record}");
        }
        fs::write(dir.join(format!(".first-use-{name}.lock")), "another-boot 2147483647\n").unwrap();
        prepare(&dir).unwrap();
        assert!(state.iter().all(|path| !path.exists()));
    }
}
