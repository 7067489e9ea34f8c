//! Deletes the state that an earlier network namespace of the same name has left in a run directory.
//!
//! The names of [`netns::name`] are reused after a reboot, which a container's /run may survive. Before Linux 5.14, they are
//! also reused as soon as a namespace is deleted. Each directory therefore records when a namespace first used it.

use std::io;
use std::os::unix::fs::FileTypeExt;
use std::path::Path;
use std::{fmt, fs};

use crate::addr::Family;
use crate::sys::lock::Lock;
use crate::sys::sysctl::{self, Key};
use crate::sys::{clock, file, netns};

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
