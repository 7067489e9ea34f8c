//! `--follow-checks`: watches tcpcheck's state files and the kernel's table, and reports each instance's [`Assessment`].

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs;
use std::io;
use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use lvs_core::runtime::inotify::warn_of_polling;
use lvs_core::runtime::ownership::table_owner;
use lvs_core::sys::clock;
use lvs_core::sys::file;
use lvs_core::sys::run_dir;
use lvs_core::time::Time;
use lvs_core::vip_status_file::MAX_FILE_AGE;
use lvs_protocol::running_table::Store;
use lvs_protocol::tcpcheck::VipReport;
use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify};

use super::TrackChange;
use super::table_probe::TableProbe;
use crate::protocol::event::Ability;
use crate::track::Kind;
use crate::track::ability::{
    Assessment, CheckReport, History, KernelTable, Obstacle, Setup, assess, needs_table,
};

/// The kernel does not announce changes of the IPVS table, so it is polled.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// For how long another director must report a healthy server while this one is in doubt. Its checks may lag a shared fault.
const PEER_LEAD_TIME: Duration = Duration::from_secs(3);
/// How long a director in doubt waits for silent servers. An outage that it alone has must end without a peer's report.
const SILENCE_LIMIT: Duration = Duration::from_secs(60);

/// An instance whose priority depends on tcpcheck's health checks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Follower {
    /// The name of the instance.
    pub instance: String,
    /// The VIPs of the instance.
    pub vips: Vec<IpAddr>,
}

#[derive(Default)]
pub(super) struct HealthCheckMonitor {
    followers: Vec<Follower>,
    /// The path of tcpcheck's VIP status file. Set once an instance uses `--follow-checks`.
    status_file: Option<PathBuf>,
    /// Watches that file's directory, because tcpcheck replaces the file. Without it, the file is polled.
    inotify: Option<Inotify>,
    setup: Setup,
    report: CheckReport,
    table: TableProbe,
    next_poll: Option<Time>,
    /// The modification time of the status file, and when it becomes stale.
    heartbeat: Option<(SystemTime, Time)>,
    /// The latest result for each follower, by the name of its instance.
    assessments: BTreeMap<String, Assessment>,
    /// Since when each follower has been in doubt.
    doubts: BTreeMap<String, Time>,
    /// The first and the latest time at which another director has reported a healthy server for each follower.
    serving_peers: BTreeMap<String, RangeInclusive<Time>>,
}

impl HealthCheckMonitor {
    pub(super) fn configure(
        &mut self,
        followers: &[Follower],
        setup: Setup,
        now: Time,
        watch: impl Fn(BorrowedFd<'_>) -> io::Result<()>,
    ) {
        self.followers = followers.to_vec();
        self.setup = setup;
        let is_start = self.status_file.is_none();
        if !followers.is_empty() && is_start {
            match run_dir::prepare(run_dir::LVS.path()).and_then(|()| table_owner::served_file()) {
                Ok(path) => {
                    self.status_file = Some(path);
                    self.inotify = open_inotify(watch).inspect_err(warn_of_polling).ok();
                }
                // A floating IP needs no such directory.
                Err(_) if setup == (Setup::Implied { has_rules_option: false }) => {}
                Err(e) => log::error!(
                    "--follow-checks: {}: {e}: health checks will not affect priorities",
                    run_dir::LVS.path().display()
                ),
            }
        }
        self.read();
        self.warn_if_stale();
        if self.status_file.is_none() || followers.is_empty() {
            (self.table, self.next_poll) = (TableProbe::default(), None);
        } else if is_start {
            self.table = TableProbe::at_start();
            self.poll_table(now);
        } else {
            self.next_poll.get_or_insert(now);
        }
        self.reassess(now);
    }

    pub(super) fn set_serving_peer(&mut self, instance: &str, reports: Option<RangeInclusive<Time>>) {
        if reports.is_some() {
            self.report.history = History::PeerHasServed;
        }
        match reports {
            Some(reports) => self.serving_peers.insert(instance.to_owned(), reports),
            None => self.serving_peers.remove(instance),
        };
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        self.next_poll
    }

    pub(super) fn process_events(&mut self, now: Time, changes: &mut Vec<TrackChange>) {
        let has_new_report = self.take_file_events();
        let is_due = self.next_poll.is_some_and(|due| due <= now);
        if !has_new_report && !is_due {
            return;
        }
        if has_new_report {
            self.read();
            self.warn_if_stale();
        } else if self.inotify.is_none() {
            self.read();
        }
        if is_due || self.table.state == KernelTable::Empty {
            self.poll_table(now);
        } else {
            self.table.read();
        }
        if self.reassess(now) {
            changes.extend(self.all());
        }
    }

    fn poll_table(&mut self, now: Time) {
        self.next_poll = Some(now + POLL_INTERVAL);
        self.report.has_running_table = Store::exists();
        self.report.is_stale = self.is_stale(now);
        if !needs_table(self.setup, &self.report) {
            // If a reload adds the first `virtual_server`, tcpcheck thus has two polls to add its service.
            self.table = TableProbe::default();
        } else if let Some(is_current) = self.table.poll(has_recent_report) {
            self.report.is_current = is_current;
        }
    }

    /// Returns true if tcpcheck has not touched its file for a minute. A step of the wall clock must not look like that.
    fn is_stale(&mut self, now: Time) -> bool {
        let Some(path) = &self.status_file else { return false };
        let Ok(modified) = fs::metadata(path).and_then(|file| file.modified()) else { return false };
        let expiry = match self.heartbeat {
            Some((known, expiry)) if known == modified => expiry,
            Some(_) => now + MAX_FILE_AGE,
            None => now + MAX_FILE_AGE.saturating_sub(age(path).unwrap_or_default()),
        };
        self.heartbeat = Some((modified, expiry));
        expiry <= now
    }

    /// Assesses every follower, and returns true if a result has changed.
    fn reassess(&mut self, now: Time) -> bool {
        let lacked_table = self.lacks_table();
        let before = std::mem::take(&mut self.assessments);
        let doubts = std::mem::take(&mut self.doubts);
        for Follower { instance, vips } in &self.followers {
            let mut assessment = assess(self.setup, self.table.state, &self.report, vips);
            if assessment.is_serving {
                self.report.history = self.report.history.max(History::ServedAlone);
            }
            if assessment.is_in_doubt() {
                let since = doubts.get(instance).copied().unwrap_or(now);
                self.doubts.insert(instance.clone(), since);
                // At the start, tcpcheck may not have reported yet.
                let is_new = !doubts.contains_key(instance) && !before.is_empty();
                if let Some(obstacle) = assessment.obstacle.filter(|_| is_new) {
                    log::info!("{instance}: keeping the priority for now: {obstacle}");
                }
                let leads = |peer: &RangeInclusive<Time>| {
                    peer.end().since(since.max(*peer.start())) >= PEER_LEAD_TIME
                };
                let has_expired =
                    assessment.obstacle == Some(Obstacle::Silence) && now.since(since) >= SILENCE_LIMIT;
                if has_expired || self.serving_peers.get(instance).is_some_and(leads) {
                    assessment = Assessment::OUTDONE;
                }
            }
            self.assessments.insert(instance.clone(), assessment);
        }
        if self.lacks_table() && !lacked_table {
            log::warn!(
                "--follow-checks: this host has no IPVS service, so other routers are preferred: see 'tcpcheck status'"
            );
        }
        self.assessments != before
    }

    fn lacks_table(&self) -> bool {
        self.assessments.values().any(|assessment| assessment.ability == Some(Ability::NoService))
    }

    /// Reads the pending inotify events, and returns true if a VIP status file may have changed.
    fn take_file_events(&mut self) -> bool {
        let (Some(inotify), Some(path)) = (&self.inotify, &self.status_file) else { return false };

        let mut has_changed = false;
        let mut is_directory_deleted = false;
        while let Ok(events) = inotify.read_events() {
            if events.is_empty() {
                break;
            }
            for event in events {
                is_directory_deleted |= event.mask.contains(AddWatchFlags::IN_IGNORED);
                has_changed |= event.mask.contains(AddWatchFlags::IN_Q_OVERFLOW);
                has_changed |= event.name.is_some_and(|name| is_served_file(path, &name));
            }
        }

        if is_directory_deleted {
            if let Err(e) = run_dir::prepare(run_dir::LVS.path()) {
                log::error!("--follow-checks: {}: {e}", run_dir::LVS.path().display());
            } else if let Err(e) = watch_directory(inotify) {
                warn_of_polling(&e);
                self.inotify = None;
            }
        }
        has_changed || is_directory_deleted
    }

    fn read(&mut self) {
        let Some(path) = &self.status_file else { return };
        let files = served_files(path);
        let texts: String =
            files.iter().filter_map(|path| String::from_utf8(file::read_state(path).ok()?).ok()).collect();
        self.report.vips = VipReport::parse(&texts);
    }

    fn warn_if_stale(&self) {
        let Some(path) = &self.status_file else { return };
        let old =
            served_files(path).iter().filter_map(|file| age(file)).max().filter(|age| *age > MAX_FILE_AGE);
        if let Some(age) = old.filter(|_| {
            !self.followers.is_empty() && self.setup != (Setup::Implied { has_rules_option: false })
        }) {
            log::warn!(
                "--follow-checks: tcpcheck's results are {} s old and may be stale: is 'tcpcheck watch --ipvs' running?",
                age.as_secs()
            );
        }
    }

    pub(super) fn assessment(&self, instance: &str) -> Option<&Assessment> {
        self.assessments.get(instance)
    }

    pub(super) fn all(&self) -> Vec<TrackChange> {
        let mut all = Vec::new();
        for (instance, assessment) in &self.assessments {
            all.push(TrackChange { kind: Kind::Checks, name: instance.clone(), state: assessment.state });
        }
        all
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

fn open_inotify(register: impl Fn(BorrowedFd<'_>) -> io::Result<()>) -> io::Result<Inotify> {
    let inotify = Inotify::init(InitFlags::IN_CLOEXEC | InitFlags::IN_NONBLOCK)?;
    watch_directory(&inotify)?;
    register(inotify.as_fd())?;
    Ok(inotify)
}

fn watch_directory(inotify: &Inotify) -> io::Result<()> {
    inotify.add_watch(run_dir::LVS.path(), AddWatchFlags::IN_MOVED_TO | AddWatchFlags::IN_DELETE)?;
    Ok(())
}

/// Returns the time since the file was last modified.
fn age(path: &Path) -> Option<Duration> {
    let written = fs::metadata(path).ok()?.modified().ok()?.duration_since(UNIX_EPOCH).ok()?;
    Some(clock::unix().saturating_sub(written))
}
