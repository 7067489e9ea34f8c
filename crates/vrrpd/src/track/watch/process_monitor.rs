//! Counts the processes of each `vrrp_track_process`.
//!
//! A pidfd reports the exit of each matching process. All of /proc is scanned, twice a second, only while the quorum is not met or
//! `quorum_max` is set. The kernel's process connector is not used: it reports every fork on the machine and works only in the
//! initial namespace.
//!
//! Scans run on a thread, because a large /proc is slow and reading the command line of a stuck process blocks.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::sync::mpsc::TryRecvError;
use std::time::Duration;

use lvs_core::conf::model::TrackProcess;
use lvs_core::sys::poll::{Event, Interest, Poll};
use lvs_core::sys::process::child;
use lvs_core::sys::process::proc_fs::ProcFs;
use lvs_core::time::Time;

use super::TrackChange;
use crate::track::Kind;
use crate::track::process_rules::{Pattern, ProcessCount};
use crate::track::watch::proc_fs::{self, ScanScope};
use lvs_core::sys::process::background_task::Background;

/// The time between full scans of /proc.
const SCAN_INTERVAL: Duration = Duration::from_millis(500);
/// The time between checks of the known processes, which can exec another program without exiting.
const VERIFY_INTERVAL: Duration = Duration::from_secs(5);
/// The scan thread's stack is small because `mlockall` locks all of it.
const STACK_BYTES: usize = 128 * 1024;
/// The poll token of the scan thread. Processes use their PID as the token.
const SCAN_TOKEN: u64 = u64::MAX - 1;

struct Entry {
    block: TrackProcess,
    pattern: Pattern,
    count: ProcessCount,
    /// The matching processes with their pidfds. Linux before 5.3 has no pidfd, so exits are detected by polling.
    known: BTreeMap<u32, Option<OwnedFd>>,
    /// Whether a full scan of /proc has completed since this `vrrp_track_process` block was configured.
    counted: bool,
}

/// A scan of /proc that is in progress.
struct Scan {
    work: Background<Vec<BTreeSet<u32>>>,
    scope: ScanScope,
}

pub(super) struct ProcessMonitor {
    proc: ProcFs,
    entries: Vec<Entry>,
    /// Watches the pidfds and the scan thread. Created when the first `vrrp_track_process` block is configured.
    poll: Option<Poll>,
    events: Vec<Event>,
    scan: Option<Scan>,
    next: Option<Time>,
    verify: Option<Time>,
}

impl ProcessMonitor {
    pub(super) fn new(proc: ProcFs) -> Self {
        let (entries, events) = (Vec::new(), Vec::new());
        Self { proc, entries, poll: None, events, scan: None, next: None, verify: None }
    }

    pub(super) fn configure(
        &mut self,
        processes: &[TrackProcess],
        now: Time,
        watch: impl Fn(BorrowedFd<'_>) -> io::Result<()>,
    ) {
        if !processes.is_empty() && self.poll.is_none() {
            let poll = Poll::new().and_then(|p| watch(p.as_fd()).map(|()| p));
            self.poll = poll.map_err(|e| log::error!("cannot monitor tracked processes: {e}")).ok();
        }
        let mut old = std::mem::take(&mut self.entries);
        for p in processes {
            let pattern = Pattern::from(p);
            let same = old.iter().position(|e| *e.block.name == *p.name && e.pattern == pattern);
            self.entries.push(Entry::new(p, pattern, same.map(|i| old.swap_remove(i))));
        }
        // A scan in progress uses the old patterns.
        self.scan = None;
        self.next = (!processes.is_empty()).then_some(now);
        self.verify = self.next.map(|t| t + VERIFY_INTERVAL);
        // Scan immediately, because instances may be waiting for the first count.
        self.scan_if_due(now);
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        let delays = self.entries.iter().filter_map(|e| e.count.deadline());
        // No scan is due while another is in progress.
        let scans = self.next.into_iter().chain(self.verify).filter(|_| self.scan.is_none());
        delays.chain(scans).min()
    }

    pub(super) fn process_events(&mut self, now: Time, changes: &mut Vec<TrackChange>) {
        self.remove_exited(now);
        let before: Vec<_> = self.entries.iter().map(|e| e.count.state()).collect();
        self.finish_scan(now);
        for (entry, before) in self.entries.iter_mut().zip(before) {
            if entry.counted {
                entry.count.count(entry.known.len(), now);
            }
            if entry.count.state() != before {
                log::info!("track_process {}: {} running", *entry.block.name, entry.known.len());
                changes.push(entry.change());
            }
        }
        // Full scans are needed only while new processes matter. Otherwise a pidfd wakes us.
        if !self.entries.iter().any(Entry::wants_more) {
            self.next = None;
        } else if self.next.is_none() {
            self.next = Some(now + SCAN_INTERVAL);
        }
        if self.entries.iter().any(Entry::needs_exit_polling) {
            self.verify = self.verify.map(|t| t.min(now + SCAN_INTERVAL));
        }
        self.scan_if_due(now);
    }

    fn remove_exited(&mut self, now: Time) {
        let Some(poll) = &mut self.poll else { return };
        let _ = poll.ready(&mut self.events);
        let ended: Vec<u32> = self.events.iter().filter_map(|e| u32::try_from(e.token).ok()).collect();
        if ended.is_empty() {
            return;
        }
        for entry in &mut self.entries {
            entry.known.retain(|pid, _| !ended.contains(pid));
        }
        self.next = Some(now);
    }

    /// Starts a scan if one is due and none is in progress.
    fn scan_if_due(&mut self, now: Time) {
        if self.scan.is_some() {
            return;
        }
        if self.verify.is_some_and(|t| t <= now) {
            self.verify = Some(now + VERIFY_INTERVAL);
            let known = self.entries.iter().flat_map(|e| e.known.keys().copied()).collect();
            self.start_scan(ScanScope::Only(known), now);
        } else if self.next.is_some_and(|t| t <= now) {
            self.next = None;
            if self.entries.iter().any(Entry::wants_more) {
                self.start_scan(ScanScope::All, now);
            }
        }
    }

    fn start_scan(&mut self, scope: ScanScope, now: Time) {
        let Some(poll) = &self.poll else { return };
        let patterns: Vec<Pattern> = self.entries.iter().map(|e| e.pattern.clone()).collect();
        let (proc, thread_scope) = (self.proc.clone(), scope.clone());
        let work = Background::spawn("processes", STACK_BYTES, move || {
            proc_fs::scan(&proc, &patterns, &thread_scope)
        });
        match work.and_then(|w| poll.add(&w, SCAN_TOKEN, Interest::Read).map(|()| w)) {
            Ok(work) => self.scan = Some(Scan { work, scope }),
            Err(e) => {
                log::error!("cannot scan /proc for tracked processes: {e}");
                self.next = Some(now + SCAN_INTERVAL);
            }
        }
    }

    /// Applies the result of the current scan if it has finished.
    fn finish_scan(&mut self, now: Time) {
        let Some(scan) = self.scan.take() else { return };
        match scan.work.value() {
            Err(TryRecvError::Empty) => self.scan = Some(scan),
            Err(TryRecvError::Disconnected) => self.next = Some(now + SCAN_INTERVAL),
            Ok(found) => {
                for (entry, found) in self.entries.iter_mut().zip(found) {
                    match &scan.scope {
                        ScanScope::Only(pids) => {
                            entry.known.retain(|p, _| !pids.contains(p) || found.contains(p));
                        }
                        ScanScope::All => {
                            found.into_iter().for_each(|pid| entry.add_process(pid, self.poll.as_ref()));
                        }
                    }
                    entry.counted |= scan.scope == ScanScope::All;
                }
            }
        }
    }

    pub(super) fn all(&self) -> Vec<TrackChange> {
        self.entries.iter().map(Entry::change).collect()
    }
}

impl Entry {
    /// Starts tracking a `vrrp_track_process` block. After a reload, the state of `old` is kept until the processes
    /// have been counted again.
    fn new(block: &TrackProcess, pattern: Pattern, old: Option<Self>) -> Self {
        let block = block.clone();
        match old {
            Some(old) if old.block == block => old,
            Some(old) => {
                let count = ProcessCount::new(&block).with_state(old.count.state());
                Self { block, pattern, count, known: old.known, counted: false }
            }
            None => {
                let count = ProcessCount::new(&block);
                Self { block, pattern, count, known: BTreeMap::new(), counted: false }
            }
        }
    }

    fn wants_more(&self) -> bool {
        !self.counted || self.count.wants_more(self.known.len())
    }

    fn needs_exit_polling(&self) -> bool {
        self.known.values().any(Option::is_none)
    }

    fn change(&self) -> TrackChange {
        TrackChange { kind: Kind::Process, name: self.block.name.value.clone(), state: self.count.state() }
    }

    fn add_process(&mut self, pid: u32, poll: Option<&Poll>) {
        if self.known.contains_key(&pid) {
            return;
        }
        match child::exit_descriptor(pid) {
            Ok(fd) if poll.is_some_and(|p| p.add(&fd, u64::from(pid), Interest::Read).is_ok()) => {
                self.known.insert(pid, Some(fd));
            }
            Err(e) if e.kind() == io::ErrorKind::Unsupported => {
                self.known.insert(pid, None);
            }
            // The process may have exited since the scan.
            _ => {}
        }
    }
}
