//! Tracks the routes and rules that vrrpd has installed, and decides what the worker thread does next.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::mpsc::TryRecvError;
use std::time::Duration;

use lvs_core::sys::poll::{Interest, Poll, readable_within};
use lvs_core::sys::process::background_task::Background;
use lvs_core::sys::rtnl::DeletionMonitor;
use lvs_core::time::{Time, earliest};

use crate::config::IpLine;
use crate::host::desired_state::DesiredState;
use crate::host::error::log_attempt;
use crate::host::routes::install_remove::{Job, Results, Status};
use crate::host::routes::ip_command::IpError;
use crate::host::routes::recheck_schedule::Recheck;
use crate::instance::OwnerId;

/// The interval of the periodic check. It is long because `ip` reads the whole routing table.
const AUDIT_INTERVAL: Duration = Duration::from_secs(60);
const WORKER_STACK_BYTES: usize = 256 * 1024;

/// A route or rule that must not be removed.
pub struct WantedLine<'a> {
    /// The route or rule.
    pub line: &'a IpLine,
    /// The instance, or the static configuration, that needs the route or rule.
    pub owner: OwnerId,
    /// The desired state of `owner`.
    pub desired: &'a DesiredState,
    /// If true, the route or rule is installed when it is missing. Otherwise it is only kept.
    pub install: bool,
}

struct Entry {
    line: IpLine,
    status: Status,
    owner: OwnerId,
    name: String,
    claim: String,
}

struct RunningJob {
    worker: Background<Results>,
    /// The keys of the routes and rules that the job removes.
    removes: Vec<String>,
    /// The number of the last request that the job covers.
    request: u64,
    started: Time,
    is_check: bool,
}

/// The routes and rules of all instances and of the static configuration. The descriptor is readable when
/// [`Routes::poll`] has work.
pub struct Routes {
    /// The tracked routes and rules, keyed by [`IpLine::add`]. Several instances can share one.
    entries: BTreeMap<String, Entry>,
    poll: Poll,
    /// Reports deleted routes with this protocol number, or all of them.
    monitor: Option<(DeletionMonitor, Option<u8>)>,
    job: Option<RunningJob>,
    /// The error of the last removal, if it has to be repeated.
    removal_error: Option<IpError>,
    recheck: Recheck,
    next_audit: Option<Time>,
    requested: u64,
    completed: u64,
}

impl Routes {
    /// Creates a tracker without any routes or rules.
    ///
    /// # Errors
    /// Out of file descriptors.
    pub fn new() -> io::Result<Self> {
        let (entries, poll, recheck) = (BTreeMap::new(), Poll::new()?, Recheck::default());
        Ok(Self {
            entries,
            poll,
            monitor: None,
            job: None,
            removal_error: None,
            recheck,
            next_audit: None,
            requested: 0,
            completed: 0,
        })
    }

    /// Listens for deletions that can concern these configured routes and rules. Other route changes, which are
    /// frequent on some hosts, must not wake vrrpd.
    pub fn watch<'a>(&mut self, lines: impl Iterator<Item = &'a IpLine>) {
        let lines: Vec<&IpLine> = lines.collect();
        let mark = lines.iter().all(|line| line.is_marked()).then_some(IpLine::PROTOCOL);
        if lines.is_empty() {
            self.monitor = None;
        } else if self.monitor.as_ref().is_none_or(|(_, watched)| *watched != mark) {
            match DeletionMonitor::open(mark)
                .and_then(|monitor| self.poll.add(&monitor, 0, Interest::Read).map(|()| monitor))
            {
                Ok(monitor) => self.monitor = Some((monitor, mark)),
                Err(e) => log::error!(
                    "cannot watch routes and rules: {e}: deleted ones are restored within a minute"
                ),
            }
        }
    }

    /// Notes a static route or rule that the previous run recorded.
    pub fn inherit(&mut self, line: &IpLine) {
        let (status, name, claim) = (Status::Inherited, String::new(), String::new());
        self.entries.insert(
            line.add.clone(),
            Entry { line: line.clone(), status, owner: OwnerId::STATIC, name, claim },
        );
    }

    /// Requests an update because the desired routes and rules have changed. Returns a request number for
    /// [`Routes::has_completed`].
    pub fn request_update(&mut self) -> u64 {
        self.requested += 1;
        self.requested
    }

    /// Returns true once the job for this request has finished.
    pub fn has_completed(&self, request: u64) -> bool {
        self.completed >= request
    }

    /// Requests a rate-limited check that the installed routes and rules still exist.
    pub fn request_check(&mut self, now: Time) {
        if !self.entries.is_empty() {
            self.recheck.request(now);
        }
    }

    /// Returns when [`Routes::start_job`] is due. There is one job at a time.
    pub fn deadline(&self) -> Option<Time> {
        let update = (self.completed < self.requested).then_some(Time::ZERO);
        earliest([update, self.recheck.deadline(), self.next_audit]).filter(|_| self.job.is_none())
    }

    /// Compares the tracked routes and rules with `wanted`, and starts a worker thread that applies the difference.
    pub fn start_job<'a>(&mut self, wanted: impl Iterator<Item = WantedLine<'a>>, now: Time) {
        let is_check = self.recheck.is_due(now) || self.next_audit.is_some_and(|due| due <= now);
        if is_check {
            (self.recheck, self.next_audit) =
                (Recheck::default(), (!self.entries.is_empty()).then(|| now + AUDIT_INTERVAL));
        }
        let wanted: Vec<WantedLine<'_>> = wanted.collect();
        if is_check && wanted.iter().any(|line| !line.install) {
            // This check cannot cover an owner whose addresses are still changing.
            self.recheck.request(now);
        }
        let job = self.plan(wanted.into_iter(), is_check);
        if job.install.is_empty() && job.remove.is_empty() {
            self.completed = self.requested;
            return;
        }
        let removes = job.remove.iter().map(|(line, _)| line.add.clone()).collect();
        let worker = Background::spawn("routes", WORKER_STACK_BYTES, move || job.run());
        match worker.and_then(|worker| self.poll.add(&worker, 0, Interest::Read).map(|()| worker)) {
            Ok(worker) => {
                let request = self.requested;
                self.job = Some(RunningJob { worker, removes, request, started: now, is_check });
            }
            Err(e) => {
                log::error!("cannot start a thread for routes and rules: {e}: trying again every second");
                self.completed = self.requested;
                self.recheck.done(now, Duration::ZERO);
                self.recheck.request(now);
            }
        }
    }

    fn plan<'a>(&mut self, wanted: impl Iterator<Item = WantedLine<'a>>, is_check: bool) -> Job {
        let (mut job, mut kept, mut planned) = (Job::default(), BTreeSet::new(), BTreeSet::new());
        for WantedLine { line, owner, desired, install } in wanted {
            kept.insert(&line.add);
            if !install || !planned.insert(&line.add) {
                continue;
            }
            let status = self.entries.remove(&line.add).map_or(Status::New, |entry| entry.status);
            let is_due = match status {
                Status::New | Status::Inherited => true,
                Status::Failed(_) => is_check,
                Status::Installed { .. } | Status::Foreign => is_check && !line.no_track,
            };
            job.install.extend(is_due.then(|| (line.clone(), status.clone())));
            let (name, claim) = (desired.name.clone(), desired.claim.clone());
            self.entries.insert(line.add.clone(), Entry { line: line.clone(), status, owner, name, claim });
        }
        self.entries.retain(|key, entry| kept.contains(key) || entry.status != Status::Foreign);
        let obsolete = self.entries.iter().filter(|(key, _)| !kept.contains(key));
        job.remove.extend(obsolete.map(|(_, entry)| (entry.line.clone(), entry.status.clone())));
        job
    }

    /// Reads deletion reports and the worker's result. If a job has finished, returns a log message for each restored
    /// route or rule.
    pub fn poll(&mut self, now: Time) -> Option<Vec<(OwnerId, String)>> {
        // After an error, reports may have been lost.
        if self.monitor.as_mut().is_some_and(|(monitor, _)| monitor.any().unwrap_or(true)) {
            self.request_check(now);
        }
        let Results { installed, removal } = match self.job.as_ref()?.worker.value() {
            Err(TryRecvError::Empty) => return None,
            results => results.unwrap_or(Results { installed: Vec::new(), removal: Ok(()) }),
        };
        let job = self.job.take()?;
        // A child process that is being started may hold a copy of the descriptor, which would keep it registered.
        let _ = self.poll.remove(&job.worker);
        match &removal {
            Ok(()) => job.removes.iter().for_each(|key| drop(self.entries.remove(key))),
            // The entries stay, so the next job removes them and the state file still lists them.
            Err(e) if self.removal_error.as_ref() != Some(e) => {
                log::error!("cannot remove routes and rules: {e}: trying again");
            }
            Err(_) => {}
        }
        self.removal_error = removal.err();
        let mut restored = Vec::new();
        for (line, status, was_restored) in installed {
            let Some(entry) = self.entries.get_mut(&line.add) else { continue };
            log_attempt(&entry.name, &line, error_of(&entry.status), error_of(&status));
            restored.extend(was_restored.then(|| (entry.owner, format!("{line} was gone"))));
            entry.status = status;
        }
        self.completed = job.request;
        if job.is_check {
            let is_requested_again = self.recheck.deadline().is_some();
            self.recheck.done(now, now - job.started);
            if is_requested_again {
                self.recheck.request(now);
            }
        }
        let errors = || self.entries.values().filter_map(|entry| error_of(&entry.status));
        if self.removal_error.is_some() || errors().any(IpError::is_transient) {
            self.recheck.retry(now, now - job.started);
        } else if errors().next().is_some() {
            self.recheck.request(now);
        }
        self.next_audit = (!self.entries.is_empty()).then(|| self.next_audit.unwrap_or(now + AUDIT_INTERVAL));
        Some(restored)
    }

    /// Blocks until the running job has finished, or for a second.
    pub fn wait_for_job(&self) {
        if let Some(job) = &self.job {
            readable_within(&job.worker, Duration::from_secs(1));
        }
    }

    /// Returns why a route or rule could not be installed.
    pub fn error(&self, line: &IpLine) -> Option<&IpError> {
        error_of(&self.entries.get(&line.add)?.status)
    }

    /// Returns true if the host had this route or rule before vrrpd tried to install it.
    pub fn is_foreign(&self, line: &IpLine) -> bool {
        self.entries.get(&line.add).is_some_and(|entry| entry.status == Status::Foreign)
    }

    /// Returns the routes and rules that vrrpd may have installed, each with the name of its instance's VRID lock. The
    /// name is empty for static ones.
    pub fn owned(&self) -> impl Iterator<Item = (&str, &IpLine)> {
        let owned = self.entries.values().filter(|entry| entry.status != Status::Foreign);
        owned.map(|entry| (entry.claim.as_str(), &entry.line))
    }
}

fn error_of(status: &Status) -> Option<&IpError> {
    if let Status::Failed(error) = status { Some(error) } else { None }
}

impl AsFd for Routes {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.poll.as_fd()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(destination: &str) -> IpLine {
        let command = |action: &str| format!("-4 route {action} {destination} dev eth0");
        IpLine { add: command("add"), remove: command("del"), no_track: false }
    }

    /// Returns how many routes and rules a job installs and removes.
    fn plan(routes: &mut Routes, wanted: &[(&IpLine, bool)], is_check: bool) -> (usize, usize) {
        let desired = &DesiredState::default();
        let wanted = wanted.iter().map(|(line, install)| WantedLine {
            line,
            owner: OwnerId::STATIC,
            desired,
            install: *install,
        });
        let job = routes.plan(wanted, is_check);
        (job.install.len(), job.remove.len())
    }

    #[test]
    fn a_line_that_was_never_installed_is_not_removed() {
        let (mut routes, line) = (Routes::new().unwrap(), line("10.1.0.0/16"));
        assert_eq!(plan(&mut routes, &[(&line, false)], false), (0, 0));
        assert_eq!(plan(&mut routes, &[], false), (0, 0));
    }

    #[test]
    fn a_shared_line_is_installed_once_and_removed_with_its_last_owner() {
        let (mut routes, line) = (Routes::new().unwrap(), line("10.1.0.0/16"));
        assert_eq!(plan(&mut routes, &[(&line, true), (&line, true)], false), (1, 0));
        routes.entries.values_mut().for_each(|entry| entry.status = Status::Installed { shadows: false });
        assert_eq!(plan(&mut routes, &[(&line, true)], false), (0, 0));
        assert_eq!(plan(&mut routes, &[(&line, true)], true), (1, 0));
        assert_eq!(plan(&mut routes, &[], false), (0, 1));
    }

    #[test]
    fn a_foreign_line_is_neither_recorded_nor_removed() {
        let (mut routes, line) = (Routes::new().unwrap(), line("10.1.0.0/16"));
        plan(&mut routes, &[(&line, true)], false);
        routes.entries.values_mut().for_each(|entry| entry.status = Status::Foreign);
        assert_eq!(routes.owned().count(), 0);
        assert_eq!(plan(&mut routes, &[], false), (0, 0));
    }
}
