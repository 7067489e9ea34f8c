//! Holds all health checks by number, with the counters of their attempts.

use std::collections::{BTreeMap, BTreeSet};

use lvs_core::conf::model::{BfdSession, TrackFile};
use lvs_core::time::Time;

use super::monitored_check::MonitoredCheck;
use crate::checks::Task;
use crate::checks::attempt_history::AttemptHistory;
use crate::checks::latency_histogram::Histogram;
use crate::monitor::MonitoredServer;

/// The checks of all real servers. Nothing here changes the state of a server.
#[derive(Default)]
pub(crate) struct CheckSet {
    /// A removed check leaves `None`.
    all: Vec<Option<MonitoredCheck>>,
    /// The virtual servers whose checks are suspended.
    pub(in crate::monitor) suspended: BTreeSet<u32>,
    /// The latencies of the passed attempts since startup.
    pub latencies: Histogram,
    /// The number of failed attempts since startup, including those of removed checks.
    pub failures: u64,
}

impl CheckSet {
    /// Returns the check with this number, unless it has been removed.
    pub(crate) fn get(&self, number: u32) -> Option<&MonitoredCheck> {
        self.all.get(number as usize)?.as_ref()
    }

    pub(in crate::monitor) fn get_mut(&mut self, number: u32) -> Option<&mut MonitoredCheck> {
        self.all.get_mut(number as usize)?.as_mut()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &MonitoredCheck> {
        self.all.iter().flatten()
    }

    /// Iterates over all checks with their numbers.
    pub(crate) fn numbered(&self) -> impl Iterator<Item = (u32, &MonitoredCheck)> {
        (0..).zip(&self.all).filter_map(|(number, check)| Some((number, check.as_ref()?)))
    }

    /// Returns the exclusive upper bound of the check numbers.
    pub(crate) fn end(&self) -> usize {
        self.all.len()
    }

    /// Iterates over the checks that decide the state of a real server.
    pub(in crate::monitor) fn of(
        &self,
        server: &MonitoredServer,
    ) -> impl Iterator<Item = &MonitoredCheck> + Clone {
        server.checks().filter_map(|number| self.get(number))
    }

    /// Makes room for exactly this many checks, because a large site has many.
    pub(in crate::monitor) fn reserve(&mut self, count: usize) {
        self.all.reserve_exact(count);
    }

    pub(in crate::monitor) fn insert(&mut self, number: u32, check: MonitoredCheck) {
        if self.all.len() <= number as usize {
            self.all.resize_with(number as usize + 1, || None);
        }
        self.all[number as usize] = Some(check);
    }

    /// Removes all checks, and returns them with their numbers.
    pub(in crate::monitor) fn take(&mut self) -> impl Iterator<Item = (u32, MonitoredCheck)> + use<> {
        (0..).zip(std::mem::take(&mut self.all)).filter_map(|(number, check)| Some((number, check?)))
    }

    /// Returns true if the checks of this virtual server are suspended.
    pub(crate) fn is_suspended(&self, vs: u32) -> bool {
        self.suspended.contains(&vs)
    }

    /// Returns true if a check is not suspended for all of its servers.
    pub(in crate::monitor) fn is_needed(&self, number: u32) -> bool {
        self.get(number).is_some_and(|check| check.servers.iter().any(|id| !self.is_suspended(id.vs)))
    }

    /// Returns the distinct files that FILE_CHECKs track.
    pub(crate) fn files(&self) -> Vec<TrackFile> {
        let mut files = BTreeMap::new();
        for check in self.iter() {
            if let Task::File(check) = &*check.key.task {
                files.entry(check.file.name.as_str()).or_insert(&check.file);
            }
        }
        files.into_values().cloned().collect()
    }

    /// Returns the distinct sessions that BFD_CHECKs follow.
    pub(crate) fn bfd_sessions(&self) -> Vec<BfdSession> {
        let mut sessions = BTreeMap::new();
        for check in self.iter() {
            if let Task::Bfd(session) = &*check.key.task {
                sessions.entry(session.name.as_str()).or_insert(&**session);
            }
        }
        sessions.into_values().cloned().collect()
    }

    /// Records whether another server responded while the fast probe of a newly suspected check failed.
    pub(crate) fn set_has_witness(&mut self, check: u32, has_witness: bool) {
        if let Some(watched) = self.get_mut(check) {
            watched.has_witness = has_witness;
        }
    }

    /// Returns the record of a check's recent attempts, unless the check has been removed.
    pub(crate) fn attempt_history(&mut self, check: u32) -> Option<&mut AttemptHistory> {
        Some(&mut self.get_mut(check)?.history)
    }

    /// Makes the next regular attempt of a check due now, if its schedule allows that. Returns true if it did.
    pub(crate) fn start_retries_early(&mut self, check: u32, now: Time) -> bool {
        self.is_needed(check) && self.get_mut(check).is_some_and(|check| check.state.start_retries_early(now))
    }
}
