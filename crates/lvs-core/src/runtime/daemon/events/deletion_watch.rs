//! Detects when a daemon's runtime files are deleted: with inotify if possible, and otherwise by polling.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};
use std::{fs, io};

use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify};

use crate::runtime::inotify::warn_of_polling;
use crate::sys::file;
use crate::sys::poll::{Interest, Poll};
use crate::time::Time;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct DeletionWatch {
    inotify: nix::Result<Inotify>,
    /// The directories, each with its modification time at the last poll.
    dirs: BTreeMap<PathBuf, Option<SystemTime>>,
    needs_polling: bool,
    last_poll: Time,
}

impl DeletionWatch {
    /// Creates a watch whose events make `poll` readable.
    pub(super) fn new(poll: &Poll, now: Time) -> io::Result<Self> {
        let inotify = Inotify::init(InitFlags::IN_CLOEXEC | InitFlags::IN_NONBLOCK);
        if let Ok(inotify) = &inotify {
            poll.add(inotify, 0, Interest::Read)?;
        }
        Ok(Self { inotify, dirs: BTreeMap::new(), needs_polling: false, last_poll: now })
    }

    pub(super) fn add(&mut self, dir: &Path) {
        // The parent of a bare file name is empty and means the working directory.
        self.dirs.insert(Path::new(".").join(dir), None);
        self.watch();
    }

    fn watch(&mut self) {
        self.needs_polling = false;
        for dir in self.dirs.keys() {
            if let Err(e) = file::create_dirs(dir) {
                log::warn!("{}: {e}: cannot watch this directory for deleted files", dir.display());
                continue;
            }

            // Replacing a file by a rename triggers neither event.
            let flags = AddWatchFlags::IN_DELETE | AddWatchFlags::IN_DELETE_SELF;
            let watch = match &self.inotify {
                Ok(inotify) => inotify.add_watch(dir, flags),
                Err(e) => Err(*e),
            };
            if let Err(e) = watch {
                warn_of_polling(&e.into());
                self.needs_polling = true;
            }
        }
    }

    /// Returns the latest time at which [`Self::take_deletions`] must be called.
    pub(super) fn deadline(&self) -> Option<Time> {
        self.needs_polling.then(|| self.last_poll + POLL_INTERVAL)
    }

    /// Returns true if a file may have been deleted since the last call.
    pub(super) fn take_deletions(&mut self, now: Time) -> bool {
        let mut deleted = false;
        if let Ok(inotify) = &self.inotify {
            while inotify.read_events().is_ok_and(|events| !events.is_empty()) {
                deleted = true;
            }
        }

        if self.deadline().is_some_and(|due| due <= now) {
            self.last_poll = now;
            deleted |= self.poll_directories();
        }

        if deleted {
            // A directory that was deleted must be created and watched again.
            self.watch();
        }
        deleted
    }

    /// Returns true if a directory is missing, or was modified since the last poll.
    fn poll_directories(&mut self) -> bool {
        let mut has_changed = false;
        for (dir, known) in &mut self.dirs {
            let modified = fs::metadata(dir).and_then(|metadata| metadata.modified()).ok();
            has_changed |= modified.is_none() || modified != *known;
            *known = modified;
        }
        has_changed
    }
}
