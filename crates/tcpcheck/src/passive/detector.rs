//! Samples the kernel's connection counters, runs the fast probes, and reports suspects to the monitor.

use std::collections::HashMap;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::sync::Arc;
use std::time::Duration;

use lvs_core::ipvs::proc_ip_vs;
use lvs_core::sys::sysctl::{self, Key};
use lvs_core::sys::{clock, file};
use lvs_core::time::Time;
use lvs_protocol::tcpcheck::Connections;

use crate::checks::Task;
use crate::checks::outcome::Reason;
use crate::config::build_checks::ServerId;
use crate::engine::{Engine, Finished};
use crate::monitor::{Monitor, MonitoredCheck};
use crate::passive::connection_counts::Counts;
use crate::passive::fast_probe::{
    self, Budget, FRESH_PROBE_AGE, MAX_NEW_SERIES_PER_SAMPLE, MAX_SERIES, PROBE_TIMEOUT, RECHECK_INTERVAL,
    Stage, Step,
};
use crate::passive::half_open;
use crate::passive::sampling_rate::SamplingRate;
use crate::passive::stall_detection::Stall;
use crate::table::keep_connections::MOVE_PERSISTENT_CLIENTS;

/// The longest time for which reading the counters delays the health checks.
const TIME_SLICE: Duration = Duration::from_millis(1);
/// The number of /proc lines or virtual servers that are processed between two reads of the clock.
const BATCH_SIZE: usize = 256;
/// The totals of all IPVS traffic.
const TOTALS_PATH: &str = "/proc/net/ip_vs_stats";

/// The state of passive failure detection.
pub(crate) struct Detector {
    next_sample: Time,
    sample: Option<Sample>,
    sampling_rate: SamplingRate,
    /// The recent history of each real server's connection counters. Servers without connections have no entry.
    stalls: HashMap<ServerId, Stall>,
    /// False until the first sample of this configuration is complete.
    has_baseline: bool,
    budget: Budget,
    /// The running series of fast probes. The engine runs the one at index N under check number `check_count() + N`.
    series: Vec<Option<Series>>,
}

/// The sequence of fast probes that is sent when the connections of a real server stall.
struct Series {
    probe: Arc<Task>,
    stage: Stage,
    /// When the last probe started.
    started: Time,
    /// When the next probe is due; `None` while one is in flight.
    due: Option<Time>,
}

/// A reading of the connection counters of all real servers, which takes several time slices for a large table.
struct Sample {
    /// The /proc listing, or `None` once it has been read completely.
    table: Option<BufReader<File>>,
    counts: Counts,
    /// The next virtual server to evaluate.
    next: usize,
    connections: u64,
    stalled: Vec<ServerId>,
}

impl Detector {
    pub(crate) fn new() -> Self {
        Self {
            next_sample: Time::ZERO,
            sample: None,
            sampling_rate: SamplingRate::default(),
            stalls: HashMap::new(),
            has_baseline: false,
            budget: Budget::default(),
            series: Vec::new(),
        }
    }

    /// Returns when [`Self::tick`] should run next.
    pub(crate) fn deadline(&self) -> Time {
        self.series.iter().flatten().filter_map(|series| series.due).fold(self.next_sample, Time::min)
    }

    /// Continues sampling and starts the probes that are due.
    pub(crate) fn tick(&mut self, monitor: &mut Monitor, engine: &mut Engine, now: Time) {
        if self.next_sample <= now {
            self.sample(monitor);
            // A roll changes the sysctl, possibly during a diversion.
            if self.series.iter().any(Option::is_some) {
                monitor.set_keeps_bound_clients(keeps_bound_clients());
            }
        }
        for slot in 0..self.series.len() {
            self.start_if_due(slot, monitor, engine, now);
        }
    }

    /// Handles the outcome of a fast probe. Returns false if `ended` belongs to a regular check.
    pub(crate) fn handle(&mut self, ended: &Finished, monitor: &mut Monitor, engine: &mut Engine) -> bool {
        let Some(slot) = (ended.check as usize).checked_sub(monitor.check_count()) else { return false };
        let Some(series) = self.series.get_mut(slot).and_then(Option::as_mut) else { return true };
        let (now, is_recheck) = (ended.at, series.stage == Stage::Recheck);
        match series.stage.step(&ended.outcome) {
            Step::Repeat => (series.stage, series.due) = (Stage::Repeat, Some(now)),
            Step::Clear => {
                if is_recheck {
                    set_suspicion(monitor, &series.probe, None);
                }
                self.series[slot] = None;
            }
            Step::Suspect { reason, is_confirmed, recheck_in } => {
                (series.stage, series.due) = (Stage::Recheck, Some(now + recheck_in));
                if is_confirmed {
                    self.budget.refund(&series.probe, now);
                }
                monitor.set_keeps_bound_clients(keeps_bound_clients());
                let checks = set_suspicion(monitor, &series.probe, Some(&reason));
                if !is_recheck {
                    let early = checks.iter().filter(|check| monitor.start_retries_early(**check, now));
                    early.for_each(|check| engine.schedule(*check, now));
                    self.recheck_peers(&checks, monitor, now);
                }
            }
        }
        true
    }

    /// Prepares for a reload, which renumbers servers and checks. Probes in flight start again afterwards.
    pub(crate) fn interrupt(&mut self, monitor: &Monitor, engine: &mut Engine, now: Time) {
        for (slot, series) in self.series.iter_mut().enumerate() {
            if let Some(series) = series.as_mut().filter(|series| series.due.is_none()) {
                engine.stop(engine_number(monitor, slot));
                series.due = Some(now);
            }
        }
        self.stalls.clear();
        (self.sample, self.has_baseline) = (None, false);
    }

    /// Works on the current sample for one time slice.
    fn sample(&mut self, monitor: &Monitor) {
        let start = clock::now();
        let mut pending = self.sample.take().or_else(|| self.begin_sample(monitor, start));
        while let Some(mut sample) = pending.take() {
            if !self.advance(&mut sample, monitor) {
                self.has_baseline = true;
                self.probe_stalled(&sample, monitor, start);
            } else if clock::now() < start + TIME_SLICE {
                pending = Some(sample);
            } else {
                self.sample = Some(sample);
            }
        }
        self.next_sample = self.sampling_rate.next(start, clock::now(), self.sample.is_none());
    }

    fn begin_sample(&mut self, monitor: &Monitor, now: Time) -> Option<Sample> {
        if !self.sampling_rate.begin(file::read(TOTALS_PATH).unwrap_or_default(), now) {
            return None;
        }
        // The resync reports a missing table.
        let table = Some(BufReader::new(file::open(proc_ip_vs::PATH).ok()?));
        Some(Sample {
            table,
            counts: Counts::new(monitor.services()),
            next: 0,
            connections: 0,
            stalled: Vec::new(),
        })
    }

    /// Processes the next `BATCH_SIZE` /proc lines or virtual servers. Returns false when the sample is complete.
    fn advance(&mut self, sample: &mut Sample, monitor: &Monitor) -> bool {
        if let Some(table) = &mut sample.table {
            let lines = table.lines().map_while(Result::ok).take(BATCH_SIZE);
            if lines.map(|line| sample.counts.take(&line, monitor.config())).count() == BATCH_SIZE {
                return true;
            }
            sample.table = None;
        }
        for (vs, servers) in (0..).zip(&sample.counts.seen).skip(sample.next).take(BATCH_SIZE) {
            for (rs, seen) in (0..).zip(servers) {
                let id = ServerId { vs, rs };
                sample.connections += u64::from(seen.active) + u64::from(seen.inactive);
                if *seen == Connections::default() {
                    self.stalls.remove(&id);
                } else if !self.has_baseline {
                    self.stalls.insert(id, Stall::new(*seen));
                } else if self.stalls.entry(id).or_default().observe(*seen) {
                    sample.stalled.push(id);
                }
            }
        }
        sample.next += BATCH_SIZE;
        sample.next < sample.counts.seen.len()
    }

    /// Starts a series of probes for each stalled server whose budget allows it and whose stall is confirmed.
    fn probe_stalled(&mut self, sample: &Sample, monitor: &Monitor, now: Time) {
        let (mut table, mut started) = (None, 0);
        for id in &sample.stalled {
            let checks = monitor.checks_of(*id).filter(|c| c.state.is_up() && c.suspicion().is_none());
            let probes = checks.filter_map(|check| fast_probe::for_check(&check.key.task));
            let probes: Vec<_> = probes.filter(|probe| self.budget.allows(probe, now)).collect();
            if probes.is_empty() || started >= MAX_NEW_SERIES_PER_SAMPLE {
                continue;
            }
            let table = table.get_or_insert_with(|| half_open::read(sample.connections));
            let address = monitor.endpoint(*id).addr;
            let half_open = table.as_ref().map(|counts| counts.get(&address).copied().unwrap_or(0));
            if self.stalls.get_mut(id).is_some_and(|stall| stall.confirm(half_open)) {
                started += probes.len();
                probes.into_iter().for_each(|probe| self.begin_series(probe, now));
            }
        }
    }

    /// Starts a series of fast probes. It replaces an earlier series for the same target, which a passed regular check
    /// has made obsolete.
    fn begin_series(&mut self, probe: Task, now: Time) {
        let earlier = self.series.iter().position(|s| s.as_ref().is_some_and(|s| *s.probe == probe));
        let slot = earlier.or_else(|| self.series.iter().position(Option::is_none));
        let slot = slot.unwrap_or(self.series.len());
        if slot < MAX_SERIES {
            self.budget.spend(&probe, now);
            self.series.resize_with(self.series.len().max(slot + 1), || None);
            self.series[slot] =
                Some(Series { probe: Arc::new(probe), stage: Stage::First, started: now, due: Some(now) });
        }
    }

    fn start_if_due(&mut self, slot: usize, monitor: &Monitor, engine: &mut Engine, now: Time) {
        let is_due = |series: &&mut Series| series.due.is_some_and(|due| due <= now);
        let Some(series) = self.series[slot].as_mut().filter(is_due) else { return };
        if series.stage == Stage::Recheck {
            let checks: Vec<_> = checks_with(monitor, &series.probe).map(|(_, check)| check).collect();
            if checks.iter().any(|check| check.state.failures() > 0) {
                self.budget.refund(&series.probe, now);
            }
            let mut suspected = checks.iter().filter(|check| check.suspicion().is_some()).peekable();
            if suspected.peek().is_none() {
                self.series[slot] = None;
                return;
            }
            // The configured retries are running, and will notice a recovery.
            if suspected.all(|check| check.state.failures() > 0) {
                series.due = Some(now + RECHECK_INTERVAL);
                return;
            }
        }
        (series.started, series.due) = (now, None);
        let number = engine_number(monitor, slot);
        engine.set_task(number, Arc::clone(&series.probe), PROBE_TIMEOUT);
        engine.schedule(number, now);
    }

    /// Reprobes the other suspected servers in the services of a newly suspected one. In a rolling restart they have
    /// recovered, and are needed now.
    fn recheck_peers(&mut self, checks: &[u32], monitor: &Monitor, now: Time) {
        let servers = checks.iter().filter_map(|n| monitor.check(*n)).flat_map(|c| c.servers.iter());
        let peers = servers.flat_map(|id| monitor.suspected_checks(id.vs));
        let probes: Vec<_> = peers.filter_map(|check| fast_probe::for_check(&check.key.task)).collect();
        for series in self.series.iter_mut().flatten() {
            if now.since(series.started) >= FRESH_PROBE_AGE && probes.contains(&series.probe) {
                series.due = series.due.map(|_| now);
            }
        }
    }
}

/// Returns true if the kernel certainly keeps persistent clients on a server with weight 0.
fn keeps_bound_clients() -> bool {
    matches!(sysctl::read(&Key::path(MOVE_PERSISTENT_CLIENTS)), Ok(Some(0)))
}

fn engine_number(monitor: &Monitor, slot: usize) -> u32 {
    (monitor.check_count() + slot) as u32
}

/// Iterates over the checks that share a probe, with their numbers.
fn checks_with<'a>(monitor: &'a Monitor, probe: &'a Task) -> impl Iterator<Item = (u32, &'a MonitoredCheck)> {
    monitor.numbered_checks().filter(move |(_, c)| fast_probe::for_check(&c.key.task).as_ref() == Some(probe))
}

/// Records or clears a fast probe's failure in all checks that share the probe, and returns their numbers.
fn set_suspicion(monitor: &mut Monitor, probe: &Task, reason: Option<&Reason>) -> Vec<u32> {
    let checks: Vec<_> = checks_with(monitor, probe).map(|(number, _)| number).collect();
    checks.iter().for_each(|check| monitor.set_suspicion(*check, reason.cloned()));
    checks
}
