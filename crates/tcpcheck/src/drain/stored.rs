//! With `--rules`: the file in /var/lib/lvs that keeps the drains through a reboot.
//!
//! The state file in /run decides as long as it exists, so this file is read only at the first start after a boot.

use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, Receiver, Sender};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use std::{fs, thread};

use anyhow::{Context, ensure};
use lvs_core::sys::file;
use lvs_protocol::safeguards::{Safeguard, SafeguardKind};
use serde::{Deserialize, Serialize};

use super::drain_list::DrainList;
use super::saved::SavedDrains;

const DIRECTORY: &str = "/var/lib/lvs";
/// Where `ip netns` names the network namespaces.
const NAMESPACES: &str = "/run/netns";
const VERSION: u32 = 1;
const STACK_BYTES: usize = 128 * 1024;
/// The time after which a failed write is repeated. A full disk may have space again by then.
const RETRY_DELAY: Duration = Duration::from_secs(5);
/// How long a stopping daemon waits for the disk.
const STOP_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Serialize, Deserialize)]
struct Contents {
    version: u32,
    #[serde(flatten)]
    drains: SavedDrains,
}

/// Returns the file of this network namespace. Only its name identifies a namespace after a reboot.
fn path() -> anyhow::Result<PathBuf> {
    let inode = |path: &Path| fs::metadata(path).ok().map(|found| (found.dev(), found.ino()));
    // Each namespace has its own inodes below net. Those below ns would need the right to trace process 1.
    let device_list = |process| inode(&Path::new("/proc").join(process).join("net/dev")).map(|(_, ino)| ino);
    if device_list("1") == device_list("self") {
        return Ok(Path::new(DIRECTORY).join("drains.json"));
    }

    let own = inode(Path::new("/proc/self/ns/net"));
    let names = file::list_dir(NAMESPACES).into_iter().flatten();
    let name = names.filter(|name| inode(&Path::new(NAMESPACES).join(name)) == own).min();
    let name = name.context("this network namespace has no name in /run/netns")?;
    Ok(Path::new(DIRECTORY).join(format!("drains-{}.json", name.to_string_lossy())))
}

/// Reads the drains from before the boot. A missing file has none.
pub(crate) fn load() -> anyhow::Result<DrainList> {
    let Ok(path) = path() else { return Ok(DrainList::default()) };
    let drains = match file::read_state(&path) {
        Err(e) if e.kind() == ErrorKind::NotFound => Ok(DrainList::default()),
        bytes => bytes.map_err(anyhow::Error::from).and_then(|bytes| parse(&bytes)),
    };
    drains.with_context(|| path.display().to_string())
}

fn parse(bytes: &[u8]) -> anyhow::Result<DrainList> {
    let Contents { version, drains } = serde_json::from_slice(bytes)?;
    ensure!(version == VERSION, "it has version {version}, which a later release has written");
    Ok(drains.try_into()?)
}

fn write(drains: &SavedDrains) -> anyhow::Result<()> {
    let (path, contents) = (path()?, Contents { version: VERSION, drains: drains.clone() });
    file::create_run_dir(DIRECTORY)
        .and_then(|()| file::replace_file(&path, &serde_json::to_vec(&contents)?, 0o644))
        .with_context(|| format!("cannot write {}", path.display()))
}

/// Writes the file in a thread, because the health checks must not wait for the disk.
pub(crate) struct DrainStore {
    last: Option<SavedDrains>,
    updates: Sender<SavedDrains>,
    /// Why the latest write has failed.
    error: Arc<Mutex<Option<String>>>,
    /// The thread closes this channel when it ends.
    end: Receiver<()>,
}

impl DrainStore {
    pub(crate) fn start() -> io::Result<Self> {
        let ((updates, received), (running, end)) = (mpsc::channel(), mpsc::channel());
        let error = Arc::default();
        let result = Arc::clone(&error);
        thread::Builder::new().name("drains".to_owned()).stack_size(STACK_BYTES).spawn(move || {
            write_updates(&received, &result);
            drop(running);
        })?;
        Ok(Self { last: None, updates, error, end })
    }

    /// Has the list written, unless it is the previous one.
    pub(crate) fn save(&mut self, drains: &DrainList) {
        let saved = SavedDrains::from(drains);
        if self.last.as_ref() != Some(&saved) {
            self.last = self.updates.send(saved.clone()).is_ok().then_some(saved);
        }
    }

    /// Returns whether the latest write has succeeded.
    pub(crate) fn safeguard(&self) -> Safeguard {
        let error = self.error.lock().unwrap_or_else(PoisonError::into_inner);
        let kind = SafeguardKind::StoreDrains;
        error.as_ref().map_or(kind.active(), |why| kind.inactive(why))
    }

    /// Waits a moment for the last write, because a reboot may follow.
    pub(crate) fn finish(self) {
        drop(self.updates);
        let _ = self.end.recv_timeout(STOP_TIMEOUT);
    }
}

fn write_updates(updates: &Receiver<SavedDrains>, error: &Mutex<Option<String>>) {
    let mut next = updates.recv().ok();
    while let Some(drains) = next {
        let drains = updates.try_iter().last().unwrap_or(drains);
        let failure = write(&drains).err().map(|e| format!("{e:#}"));
        let mut error = error.lock().unwrap_or_else(PoisonError::into_inner);
        let previous = std::mem::replace(&mut *error, failure.clone());
        drop(error);

        let Some(why) = failure else {
            next = updates.recv().ok();
            continue;
        };
        if previous.is_none() {
            log::warn!("a reboot will end the drains: {why}");
        }
        next = match updates.recv_timeout(RETRY_DELAY) {
            Err(mpsc::RecvTimeoutError::Timeout) => Some(drains),
            newer => newer.ok(),
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Every later release must open this.
    const VERSION_1: &str = r#"{"version":1,"drained":"10.0.0.1\n10.0.0.3\n10.0.0.2:80 now\n","drained_by_roll":["10.0.0.3"],"evacuated":["10.0.0.1"],"drain_stamps":{"10.0.0.1":5,"10.0.0.4":7}}"#;

    #[test]
    fn file_of_version_1_opens_whole() {
        let drains = parse(VERSION_1.as_bytes()).unwrap();
        let written = Contents { version: VERSION, drains: SavedDrains::from(&drains) };
        assert_eq!(serde_json::to_string(&written).unwrap(), VERSION_1);
    }

    #[test]
    fn later_version_and_damaged_file_are_errors() {
        assert!(
            parse(VERSION_1.replace(":1,", ":2,").as_bytes()).unwrap_err().to_string().contains("version 2")
        );
        assert!(parse(b"").is_err());
        assert!(parse(br#"{"version":1,"drained":"web1"}"#).is_err());
    }
}
