//! `--follow-checks`: reads which VIPs have a reachable real server from tcpcheck's state files, using inotify.

use std::ffi::OsStr;
use std::fs;
use std::io;
use std::net::IpAddr;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use lvs_core::runtime::ownership::table_owner;
use lvs_core::sys::clock;
use lvs_core::sys::file;
use lvs_core::sys::run_dir;
use lvs_core::time::Time;
use lvs_core::vip_status_file::{MAX_FILE_AGE, Served, is_lost, parse};
use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify};

use super::TrackChange;
use super::missing_table::TableProbe;
use crate::protocol::event::Ability;
use crate::track::{Kind, TrackState};

/// An instance whose priority depends on tcpcheck's health checks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Follower {
    /// The name of the instance.
    pub instance: String,
    /// The VIPs of the instance.
    pub vips: Vec<IpAddr>,
    /// True if the instance cannot serve its VIPs without an IPVS service.
    pub needs_table: bool,
}

#[derive(Default)]
pub(super) struct HealthCheckMonitor {
    followers: Vec<Follower>,
    /// The inotify handle and the path of tcpcheck's VIP status file. Created once an instance uses `--follow-checks`.
    open: Option<(Inotify, PathBuf)>,
    served: Served,
    table: TableProbe,
}

impl HealthCheckMonitor {
    pub(super) fn configure(
        &mut self,
        followers: &[Follower],
        now: Time,
        watch: impl Fn(BorrowedFd<'_>) -> io::Result<()>,
    ) {
        self.followers = followers.to_vec();
        let is_start = self.open.is_none();
        if !followers.is_empty() && is_start {
            match open().and_then(|open| watch(open.0.as_fd()).map(|()| open)) {
                Ok(open) => self.open = Some(open),
                Err(e) => log::error!(
                    "--follow-checks: {}: {e}: health checks will not affect priorities",
                    run_dir::LVS.path().display()
                ),
            }
        }
        self.read();
        if self.open.is_none() || !followers.iter().any(|follower| follower.needs_table) {
            self.table = TableProbe::default();
        } else if is_start {
            self.table.poll(has_recent_report, now);
        } else {
            // After a reload that adds the first `virtual_server`, tcpcheck may not have added it yet.
            self.table.due.get_or_insert(now);
        }
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        self.table.due
    }

    pub(super) fn process_events(&mut self, now: Time, changes: &mut Vec<TrackChange>) {
        let mut changed = false;
        while let Some(Ok(events)) = self.open.as_ref().map(|(inotify, _)| inotify.read_events()) {
            if events.is_empty() {
                break;
            }
            // The directory was deleted.
            if events.iter().any(|e| e.mask.contains(AddWatchFlags::IN_IGNORED)) {
                let again = self.open.as_ref().map_or(Ok(()), |(inotify, _)| watch_directory(inotify));
                again.unwrap_or_else(|e| {
                    log::error!("--follow-checks: {}: {e}", run_dir::LVS.path().display());
                });
                changed = true;
            }
            let is_ours =
                |name: &OsStr| self.open.as_ref().is_some_and(|(_, path)| is_served_file(path, name));
            changed |= events.iter().any(|e| {
                e.name.as_deref().is_some_and(is_ours) || e.mask.contains(AddWatchFlags::IN_Q_OVERFLOW)
            });
        }
        if changed {
            self.read();
        }
        if changed && self.table.is_missing || self.deadline().is_some_and(|due| due <= now) {
            changed |= self.table.poll(has_recent_report, now);
        }
        if changed {
            changes.extend(self.all());
        }
    }

    fn read(&mut self) {
        let Some((_, path)) = &self.open else { return };
        let files = served_files(path);
        let texts: String =
            files.iter().filter_map(|path| String::from_utf8(file::read_state(path).ok()?).ok()).collect();
        self.served = parse(&texts);
        let old = files.iter().filter_map(|file| age(file)).max().filter(|age| *age > MAX_FILE_AGE);
        if let Some(age) = old.filter(|_| !self.followers.is_empty()) {
            log::warn!(
                "--follow-checks: tcpcheck's results are {} s old and may be stale: is 'tcpcheck watch --ipvs' running?",
                age.as_secs()
            );
        }
    }

    pub(super) fn ability(&self, instance: &str) -> Option<Ability> {
        let follower = self.followers.iter().find(|follower| follower.instance == instance)?;
        if self.table.is_missing {
            return Some(Ability::NoService);
        }
        let is_balanced =
            follower.needs_table || follower.vips.iter().any(|vip| self.served.contains_key(vip));
        (is_balanced && !is_lost(&self.served, &follower.vips)).then_some(Ability::CanServe)
    }

    pub(super) fn all(&self) -> Vec<TrackChange> {
        let change = |f: &Follower| {
            let is_down = self.table.is_missing || is_lost(&self.served, &f.vips);
            let state = if is_down { TrackState::Down } else { TrackState::Up };
            TrackChange { kind: Kind::Checks, name: f.instance.clone(), state }
        };
        self.followers.iter().map(change).collect()
    }
}

/// Returns the VIP status files of all tcpcheck daemons, given that of the first.
fn served_files(first: &Path) -> Vec<PathBuf> {
    let names = file::list_dir(run_dir::LVS.path()).into_iter().flatten();
    names.filter(|name| is_served_file(first, name)).map(|name| first.with_file_name(name)).collect()
}

fn has_recent_report() -> bool {
    let Ok(first) = table_owner::served_file() else { return false };
    served_files(&first).iter().filter_map(|file| age(file)).any(|age| age <= MAX_FILE_AGE)
}

/// Returns true if `name` is the VIP status file `first`, or that of a further tcpcheck daemon (`served-net-1.2`).
fn is_served_file(first: &Path, name: &OsStr) -> bool {
    let rest = first.file_name().and_then(|first| name.as_bytes().strip_prefix(first.as_bytes()));
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(b"."))
}

/// Returns an inotify handle and the path of tcpcheck's VIP status file. The handle watches the directory, because
/// tcpcheck replaces the file on each update.
fn open() -> io::Result<(Inotify, PathBuf)> {
    let inotify = Inotify::init(InitFlags::IN_CLOEXEC | InitFlags::IN_NONBLOCK)?;
    watch_directory(&inotify)?;
    Ok((inotify, table_owner::served_file()?))
}

fn watch_directory(inotify: &Inotify) -> io::Result<()> {
    run_dir::prepare(run_dir::LVS.path())?;
    inotify.add_watch(run_dir::LVS.path(), AddWatchFlags::IN_MOVED_TO | AddWatchFlags::IN_DELETE)?;
    Ok(())
}

/// Returns the time since the file was last modified.
fn age(path: &Path) -> Option<Duration> {
    let written = fs::metadata(path).ok()?.modified().ok()?.duration_since(UNIX_EPOCH).ok()?;
    Some(clock::unix().saturating_sub(written))
}
