//! Watches the files of `track_file` with inotify and reads their values.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::io::{self, Read, Write};
use std::os::fd::{AsFd, BorrowedFd};
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify, InotifyEvent, WatchDescriptor};

use crate::compatibility::Compatibility;
use crate::conf::decode;
use crate::conf::model::TrackFile;
use crate::runtime::inotify::warn_of_polling;
use crate::runtime::scripts::security::MAX_LINKS;
use crate::sys::file::{self, Open};
use crate::sys::process::privileged_launcher;
use crate::time::Time;

/// How often to retry a directory that cannot be watched.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// How much of a tracked file is read. This is enough for any 64-bit integer.
const MAX_READ_BYTES: u64 = 64;

struct Entry {
    name: String,
    path: PathBuf,
    value: i64,
    is_unreadable: bool,
}

impl Entry {
    /// Reads the number. A missing or unreadable file counts as 0; an unreadable one is logged once.
    fn read(&mut self) -> i64 {
        let result = read(&self.path);
        let error = result.as_ref().err().filter(|e| e.kind() != io::ErrorKind::NotFound);
        if let Some(e) = error.filter(|_| !self.is_unreadable) {
            log::warn!("track_file {}: {}: {e}; its value counts as 0", self.name, self.path.display());
        }
        self.is_unreadable = error.is_some();
        result.unwrap_or(0)
    }
}

/// The tracked files and their current values.
#[derive(Default)]
pub struct TrackedFiles {
    entries: Vec<Entry>,
    /// Created when the first file is configured.
    inotify: Option<Inotify>,
    /// The names that matter in each watched directory. Files are not watched themselves, because replacing one would
    /// end the watch.
    directories: BTreeMap<WatchDescriptor, BTreeSet<OsString>>,
    retry: Option<Time>,
    compatibility: Compatibility,
}

impl TrackedFiles {
    /// Selects the permissions of the files that are created from now on.
    pub fn set_compatibility(&mut self, compatibility: Compatibility) {
        self.compatibility = compatibility;
    }

    /// Replaces the tracked files. `watch` registers the descriptor that becomes readable when [`Self::process_events`] has work.
    pub fn configure(
        &mut self,
        files: &[TrackFile],
        now: Time,
        watch: impl Fn(BorrowedFd<'_>) -> io::Result<()>,
    ) {
        if !files.is_empty() && self.inotify.is_none() {
            let created =
                Inotify::init(InitFlags::IN_CLOEXEC | InitFlags::IN_NONBLOCK).map_err(io::Error::from);
            let created = created.and_then(|i| watch(i.as_fd()).map(|()| i));
            self.inotify = created.inspect_err(warn_of_polling).ok();
        }
        let known: Vec<String> = self.entries.iter().map(|e| e.name.clone()).collect();
        for f in files.iter().filter(|f| !known.contains(&f.name)) {
            initialise(f, self.compatibility.track_file_mode());
        }
        self.entries = files.iter().map(entry).collect();
        self.watch_directories(now);
        self.entries.iter_mut().for_each(|entry| entry.value = entry.read());
    }

    /// Watches the directories that the paths lead through now, and no others. Schedules a retry if one cannot be watched,
    /// or if a path has changed meanwhile.
    fn watch_directories(&mut self, now: Time) {
        let flags = AddWatchFlags::IN_CLOSE_WRITE
            | AddWatchFlags::IN_CREATE
            | AddWatchFlags::IN_MOVE
            | AddWatchFlags::IN_MOVE_SELF
            | AddWatchFlags::IN_DELETE
            | AddWatchFlags::IN_ONLYDIR;
        let find = || self.entries.iter().flat_map(|entry| deciding_entries(&entry.path)).collect::<Vec<_>>();
        let (paths, old) = (find(), std::mem::take(&mut self.directories));
        let mut is_complete = true;
        for (directory, name) in paths.iter().filter_map(|path| path.parent().zip(path.file_name())) {
            match self.inotify.as_ref().map(|i| i.add_watch(directory, flags)) {
                Some(Ok(wd)) => _ = self.directories.entry(wd).or_default().insert(name.to_owned()),
                Some(Err(e @ Errno::ENOSPC)) => {
                    warn_of_polling(&e.into());
                    is_complete = false;
                }
                _ => is_complete = false,
            }
        }
        for wd in old.into_keys().filter(|wd| !self.directories.contains_key(wd)) {
            // This fails if the directory is gone.
            let _ = self.inotify.as_ref().map(|i| i.rm_watch(wd));
        }
        self.retry = (!is_complete || paths != find()).then(|| now + RETRY_INTERVAL);
    }

    /// Returns true unless the event is about an unrelated file. Reading then could catch a tracked file half written.
    fn is_relevant(&self, event: &InotifyEvent) -> bool {
        let names = self.directories.get(&event.wd);
        event.mask.contains(AddWatchFlags::IN_Q_OVERFLOW)
            || names.is_some_and(|names| event.name.as_ref().is_none_or(|name| names.contains(name)))
    }

    /// Returns the latest time at which [`Self::process_events`] must be called.
    pub fn deadline(&self) -> Option<Time> {
        self.retry
    }

    /// Processes pending events and returns the name and new value of each file that changed.
    pub fn process_events(&mut self, now: Time) -> Vec<(String, i64)> {
        let mut needs_read = self.retry.is_some_and(|t| t <= now);
        while let Some(Ok(events)) = self.inotify.as_ref().map(Inotify::read_events) {
            if events.is_empty() {
                break;
            }
            needs_read |= events.iter().any(|event| self.is_relevant(event));
        }
        if needs_read {
            self.watch_directories(now);
            return self.read();
        }
        Vec::new()
    }

    fn read(&mut self) -> Vec<(String, i64)> {
        let mut changed = Vec::new();
        for entry in &mut self.entries {
            let value = entry.read();
            if value != entry.value {
                log::info!("track_file {}: {} (was {})", entry.name, value, entry.value);
                entry.value = value;
                changed.push((entry.name.clone(), value));
            }
        }
        changed
    }

    /// Returns the value of the named file, or 0 if it is not tracked.
    pub fn number(&self, name: &str) -> i64 {
        self.entries.iter().find(|entry| entry.name == name).map_or(0, |entry| entry.value)
    }

    /// Returns the name and value of every tracked file.
    pub fn all(&self) -> impl Iterator<Item = (&str, i64)> {
        self.entries.iter().map(|entry| (entry.name.as_str(), entry.value))
    }
}

fn entry(f: &TrackFile) -> Entry {
    let path = PathBuf::from(f.path.as_str());
    Entry { name: f.name.value.clone(), path, value: 0, is_unreadable: false }
}

/// Returns the directory entries that decide what `path` contains: each symbolic link on the way, and then the file or the
/// first component that is missing.
fn deciding_entries(path: &Path) -> Vec<PathBuf> {
    let mut path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let mut entries = Vec::new();
    while entries.len() <= MAX_LINKS {
        let first = path.ancestors().filter(|p| p.is_symlink() || !p.exists()).last().unwrap_or(&path);
        entries.push(first.to_owned());
        let (Ok(target), Ok(rest)) = (first.read_link(), path.strip_prefix(first)) else { break };
        path = first.with_file_name(target).components().chain(rest.components()).collect();
    }
    entries
}

fn read(path: &Path) -> io::Result<i64> {
    let mut bytes = Vec::new();
    file::open(path)?.take(MAX_READ_BYTES).read_to_end(&mut bytes)?;
    Ok(number(&decode(&bytes)))
}

/// Creates the file with its initial value if `init_file` is set.
fn initialise(f: &TrackFile, mode: u32) {
    let Some((value, overwrite)) = f.init.as_ref().map(|i| i.value) else { return };
    let options =
        if overwrite { Open::write().create(mode).truncate() } else { Open::write().create_new(mode) };
    // Only the launcher may write to another user's directory or file.
    let path = f.path.value.clone();
    match privileged_launcher::run(move || writeln!(options.open(path)?, "{value}")) {
        Err(e) if e.kind() != io::ErrorKind::AlreadyExists => {
            log::error!("track_file {}: {} cannot be made: {e}", *f.name, *f.path);
        }
        _ => (),
    }
}

/// Parses the leading integer after optional whitespace and ignores the rest. Text without one counts as 0, and a
/// number beyond 64 bits saturates.
fn number(text: &str) -> i64 {
    let text = text.trim_start();
    let (negative, digits) = match text.as_bytes().first() {
        Some(b'-') => (true, &text[1..]),
        Some(b'+') => (false, &text[1..]),
        _ => (false, text),
    };
    let digits = digits.bytes().take_while(u8::is_ascii_digit);
    let value = digits.fold(0i64, |n, d| n.saturating_mul(10).saturating_add(i64::from(d - b'0')));
    if negative { -value } else { value }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn parses_numbers_like_keepalived() {
        for (text, value) in [
            ("10\n", 10),
            ("-5\n", -5),
            ("abc\n", 0),
            ("\n", 0),
            ("", 0),
            ("7 x\n", 7),
            (" 3\n", 3),
            ("+4", 4),
            ("-", 0),
            ("99999999999999999999", i64::MAX),
        ] {
            assert_eq!(number(text), value, "{text:?}");
        }
    }

    proptest! {
        #[test]
        fn arbitrary_text_does_not_panic(text in any::<String>()) {
            number(&text);
        }

        #[test]
        fn integers_round_trip(n in any::<i32>()) {
            prop_assert_eq!(number(&format!("{n}\n")), i64::from(n));
        }
    }
}
