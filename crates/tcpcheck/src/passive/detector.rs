//! Samples the kernel's connection counters, runs the fast probes, and reports suspects to the monitor.

use std::collections::{HashMap, HashSet};
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::sync::Arc;
use std::time::Duration;

use lvs_core::ipvs::plan::DaemonRole;
use lvs_core::ipvs::proc_ip_vs;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::{clock, file};
use lvs_core::time::Time;
use lvs_protocol::ipvs_sysctl::IpvsSysctl;
use lvs_protocol::tcpcheck::Connections;

use crate::checks::Task;
use crate::checks::attempt_history::AttemptHistory;
use crate::checks::outcome::{Outcome, Reason};
use crate::config::build_checks::ServerId;
use crate::engine::{Engine, Finished};
use crate::monitor::{Monitor, MonitoredCheck};
use crate::passive::connection_counts::Counts;
use crate::passive::fast_probe::{
    self, Budget, FRESH_PROBE_AGE, MAX_NEW_SERIES_PER_SAMPLE, MAX_SERIES, PROBE_TIMEOUT, RECHECK_INTERVAL,
    Stage, Step,
};
use crate::passive::half_open;
use crate::passive::missing_vip::{self, MissingVips};
use crate::passive::sampling_rate::SamplingRate;
use crate::passive::stall_detection::Stall;
use crate::passive::witness::{self, MAX_WITNESSES};

/// How many check numbers after those of the regular checks belong to the fast probes and their witnesses.
pub(crate) const ENGINE_NUMBERS: usize = MAX_SERIES * (1 + MAX_WITNESSES);
/// The longest time for which reading the counters delays the health checks.
const TIME_SLICE: Duration = Duration::from_millis(1);
/// The number of /proc lines or virtual servers that are processed between two reads of the clock.
const BATCH_SIZE: usize = 256;
/// Regular attempts start fast probes for this long after a real server's counters have last shown a client.
const RECENT_TRAFFIC: Duration = Duration::from_secs(10);
/// The totals of all IPVS traffic.
const TOTALS_PATH: &str = "/proc/net/ip_vs_stats";

/// The state of passive failure detection.
pub(crate) struct Detector {
    next_sample: Time,
    sample: Option<Sample>,
    sampling_rate: SamplingRate,
    /// The recent history of each real server's connection counters. Servers without connections have no entry.
    stalls: HashMap<ServerId, Stall>,
    /// When the counters of each real server last showed a client.
    last_traffic: HashMap<ServerId, Time>,
    /// False until the first sample of this configuration is complete.
    has_baseline: bool,
    budget: Budget,
    missing_vips: MissingVips,
    /// The running series of fast probes. The engine runs the one at index N under check number `check_count() + N`.
    series: Vec<Option<Series>>,
    /// The witnesses that are being probed. Each series has [`MAX_WITNESSES`] consecutive numbers, and witness N runs under
    /// the check number of index N + [`MAX_SERIES`].
    pending_witnesses: HashSet<usize>,
    /// True with `--announce`, where a router may move any connection to another director.
    is_active_active: bool,
}

/// The sequence of fast probes that is sent when a real server seems to have failed.
struct Series {
    probe: Arc<Task>,
    stage: Stage,
    /// When the last probe started.
    started: Time,
    /// When the next probe is due; `None` while one is in flight.
    due: Option<Time>,
    /// True if a witness has responded: another server that was probed together with the last probe.
    has_witness: bool,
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
    /// The servers that may lack the VIP, although their probe does not count.
    unproven: Vec<ServerId>,
}

impl Detector {
    pub(crate) fn new(is_active_active: bool) -> Self {
        Self {
            next_sample: Time::ZERO,
            sample: None,
            sampling_rate: SamplingRate::default(),
            stalls: HashMap::new(),
            last_traffic: HashMap::new(),
            has_baseline: false,
            budget: Budget::default(),
            missing_vips: MissingVips::default(),
            series: Vec::new(),
            pending_witnesses: HashSet::new(),
            is_active_active,
        }
    }

    /// Returns when [`Self::tick`] should run next.
    pub(crate) fn deadline(&self, engine: &Engine) -> Time {
        let probes = self.series.iter().flatten().filter_map(|series| series.due);
        probes
            .chain(engine.handshake_deadline())
            .chain(engine.waits.deadline())
            .fold(self.next_sample, Time::min)
    }

    /// Continues sampling, reports the waits of open attempts, and starts the probes that are due.
    pub(crate) fn tick(&mut self, monitor: &mut Monitor, engine: &mut Engine, now: Time) {
        if self.next_sample <= now {
            self.sample(monitor);
            // The admin may change the sysctl during a diversion.
            if self.series.iter().any(Option::is_some) || monitor.has_overdue_server() {
                monitor.set_keeps_bound_clients(keeps_bound_clients());
            }
        }
        report_waits(monitor, engine, now);
        while let Some(check) = engine.pop_late_handshake(now) {
            let Some(history) = monitor.checks.attempt_history(check) else { continue };
            history.record_late_handshake();
            if !history.is_distant() {
                self.probe_after_attempt(check, Stage::Repeat, monitor, now);
            }
        }
        for slot in 0..self.series.len() {
            self.start_if_due(slot, monitor, engine, now);
        }
    }

    /// Handles the outcome of an attempt. Returns false if it belongs to a regular check, so the monitor must record it too.
    pub(crate) fn handle(&mut self, ended: &Finished, monitor: &mut Monitor, engine: &mut Engine) -> bool {
        let Some(slot) = (ended.check as usize).checked_sub(monitor.checks.end()) else {
            self.handle_regular(ended, monitor, engine);
            return false;
        };
        if let Some(witness) = slot.checked_sub(MAX_SERIES) {
            self.pending_witnesses.remove(&witness);
            if let Some(Some(series)) = self.series.get_mut(witness / MAX_WITNESSES) {
                series.has_witness |= matches!(ended.outcome, Outcome::Pass { .. });
            }
            return true;
        }

        // A series that has no probe in flight has taken the index of a canceled one, to which the outcome belongs.
        let Some(Some(series @ Series { due: None, .. })) = self.series.get_mut(slot) else { return true };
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
                    for &check in &checks {
                        monitor.checks.set_has_witness(check, series.has_witness);
                    }
                    let early =
                        checks.iter().filter(|check| monitor.checks.start_retries_early(**check, now));
                    early.for_each(|check| engine.schedule(*check, now));
                    self.recheck_peers(&checks, monitor, now);
                }
            }
        }
        true
    }

    /// Starts a series if a regular attempt was rejected, and cancels one if a late attempt has passed after all.
    fn handle_regular(&mut self, ended: &Finished, monitor: &mut Monitor, engine: &mut Engine) {
        let Some(check) = monitor.checks.get(ended.check) else { return };
        let is_down = !check.state.is_up();
        let will_retry = check.state.failures() < check.key.schedule.retries;
        let Some(history) = monitor.checks.attempt_history(ended.check) else { return };
        let was_late = history.record_end(matches!(ended.outcome, Outcome::Pass { .. }));
        match ended.outcome {
            _ if is_down => history.refund(),
            Outcome::Pass { .. } if was_late => self.cancel_series(ended.check, monitor, engine),
            Outcome::Fail(Reason::Refused | Reason::Unreachable) if will_retry => {
                self.probe_after_attempt(ended.check, Stage::First, monitor, ended.at);
            }
            _ => {}
        }
    }

    /// Starts a series at `stage` because of a regular attempt of a check, if new clients are likely to fail in the same way.
    fn probe_after_attempt(&mut self, number: u32, stage: Stage, monitor: &mut Monitor, now: Time) {
        let Some(check) = monitor.checks.get(number) else { return };
        // A check that has never passed may be misconfigured, or blocked by a firewall.
        if check.attempts.passed() == 0 || !check.state.is_up() || check.suspicion().is_some() {
            return;
        }
        let Some(probe) = fast_probe::for_check(&check.key.task) else { return };
        let affects_clients = |id: &ServerId| {
            let has_clients =
                self.last_traffic.get(id).is_some_and(|last| now.since(*last) <= RECENT_TRAFFIC);
            has_clients && monitor.tests_client_port(*id, number, &probe)
        };
        if !check.servers.iter().any(affects_clients) || self.undecided_series(&probe).is_some() {
            return;
        }
        if monitor.checks.attempt_history(number).is_some_and(AttemptHistory::try_spend) {
            self.begin_series(&probe, stage, now);
        }
    }

    /// Stops the undecided series of a check, if it has one.
    fn cancel_series(&mut self, check: u32, monitor: &Monitor, engine: &mut Engine) {
        let probe = monitor.checks.get(check).and_then(|check| fast_probe::for_check(&check.key.task));
        let Some(slot) = probe.and_then(|probe| self.undecided_series(&probe)) else { return };
        if self.series[slot].take().is_some_and(|series| series.due.is_none()) {
            engine.stop(engine_number(monitor, slot));
        }
    }

    /// Returns the index of a target's series, unless that has already made the server a suspect.
    fn undecided_series(&self, probe: &Task) -> Option<usize> {
        let is_match = |series: &Series| *series.probe == *probe && series.stage != Stage::Recheck;
        self.series.iter().position(|series| series.as_ref().is_some_and(is_match))
    }

    /// Prepares for a reload, which renumbers servers and checks. Probes in flight start again afterwards.
    pub(crate) fn interrupt(&mut self, monitor: &Monitor, engine: &mut Engine, now: Time) {
        for (slot, series) in self.series.iter_mut().enumerate() {
            if let Some(series) = series.as_mut().filter(|series| series.due.is_none()) {
                engine.stop(engine_number(monitor, slot));
                series.due = Some(now);
            }
        }
        for witness in self.pending_witnesses.drain() {
            engine.stop(engine_number(monitor, MAX_SERIES + witness));
        }
        self.stalls.clear();
        self.missing_vips = MissingVips::default();
        self.last_traffic.clear();
        (self.sample, self.has_baseline) = (None, false);
    }

    /// Works on the current sample for one time slice.
    fn sample(&mut self, monitor: &mut Monitor) {
        let start = clock::now();
        let mut pending = self.sample.take().or_else(|| self.begin_sample(monitor, start));
        while let Some(mut sample) = pending.take() {
            if !self.advance(&mut sample, monitor, start) {
                self.has_baseline = true;
                self.probe_stalled(&sample, monitor, start);
                self.prove_probes(&sample, monitor, start);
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
            unproven: Vec::new(),
        })
    }

    /// Processes the next `BATCH_SIZE` /proc lines or virtual servers. Returns false when the sample is complete.
    fn advance(&mut self, sample: &mut Sample, monitor: &Monitor, now: Time) -> bool {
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
                if missing_vip::may_be_stalled(*seen) && monitor.awaits_proof(id) {
                    sample.unproven.push(id);
                }
                if *seen == Connections::default() {
                    self.stalls.remove(&id);
                } else if !self.has_baseline {
                    self.stalls.insert(id, Stall::new(*seen));
                } else {
                    let stall = self.stalls.entry(id).or_default();
                    if stall.has_traffic(*seen) {
                        self.last_traffic.insert(id, now);
                    }
                    if stall.observe(*seen) {
                        sample.stalled.push(id);
                    }
                }
            }
        }
        sample.next += BATCH_SIZE;
        sample.next < sample.counts.seen.len()
    }

    fn prove_probes(&mut self, sample: &Sample, monitor: &mut Monitor, now: Time) {
        let read = || half_open::read(sample.connections);
        for id in self.missing_vips.review(&sample.unproven, &sample.counts.seen, monitor, read, now) {
            log::warn!(
                "real server {}: its clients get no answer, so its probe of the VIP counts",
                monitor.endpoint(id)
            );
            monitor.presume_proof(id, now);
        }
    }

    /// Starts a series of probes for each stalled server whose budget allows it and whose stall is confirmed.
    fn probe_stalled(&mut self, sample: &Sample, monitor: &Monitor, now: Time) {
        let (mut table, mut started) = (None, 0);
        for id in &sample.stalled {
            let checks = monitor.checks_of(*id).filter(|c| c.state.is_up() && c.suspicion().is_none());
            let probes = checks.filter_map(|check| fast_probe::for_check(&check.key.task));
            let may_start =
                |probe: &Task| self.budget.allows(probe, now) && self.undecided_series(probe).is_none();
            let probes: Vec<_> = probes.filter(may_start).collect();
            if probes.is_empty() || started >= MAX_NEW_SERIES_PER_SAMPLE {
                continue;
            }
            let table = table.get_or_insert_with(|| half_open::read(sample.connections));
            let address = monitor.endpoint(*id).addr;
            let half_open = table.as_ref().map(|counts| counts.recent(address));
            if self.stalls.get_mut(id).is_some_and(|stall| stall.confirm(half_open)) {
                started += probes.len();
                for probe in &probes {
                    if self.begin_series(probe, Stage::First, now) {
                        self.budget.spend(probe, now);
                    }
                }
            }
        }
    }

    /// Starts a series of fast probes. It replaces an earlier series for the same target, which a passed regular check
    /// has made obsolete. Returns false if too many series are running.
    fn begin_series(&mut self, probe: &Task, stage: Stage, now: Time) -> bool {
        let earlier = self.series.iter().position(|s| s.as_ref().is_some_and(|s| *s.probe == *probe));
        let slot = earlier.or_else(|| self.series.iter().position(Option::is_none));
        let slot = slot.unwrap_or(self.series.len());
        if slot >= MAX_SERIES {
            return false;
        }
        self.series.resize_with(self.series.len().max(slot + 1), || None);
        self.series[slot] = Some(Series {
            probe: Arc::new(probe.clone()),
            stage,
            started: now,
            due: Some(now),
            has_witness: false,
        });
        true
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
        (series.started, series.due, series.has_witness) = (now, None, false);
        send_probe(engine, engine_number(monitor, slot), Arc::clone(&series.probe), now);
        // A witness permits a change of the hashes. Another active director can follow that only through connection sync.
        if series.stage == Stage::Repeat && (!self.is_active_active || sends_connections()) {
            // All witnesses are probed now, because a later one could respond only after this director's own gap has ended.
            let checks = checks_with(monitor, &series.probe).map(|(_, check)| check);
            for (witness, probe) in (slot * MAX_WITNESSES..).zip(witness::probes_for(monitor, checks)) {
                self.pending_witnesses.insert(witness);
                send_probe(engine, engine_number(monitor, MAX_SERIES + witness), Arc::new(probe), now);
            }
        }
    }

    /// Reprobes the other suspected servers in the services of a newly suspected one. In a rolling restart they have
    /// recovered, and are needed now.
    fn recheck_peers(&mut self, checks: &[u32], monitor: &Monitor, now: Time) {
        let servers = checks.iter().filter_map(|n| monitor.checks.get(*n)).flat_map(|c| c.servers.iter());
        let peers = servers.flat_map(|id| monitor.suspected_checks(id.vs));
        let probes: Vec<_> = peers.filter_map(|check| fast_probe::for_check(&check.key.task)).collect();
        for series in self.series.iter_mut().flatten() {
            if now.since(series.started) >= FRESH_PROBE_AGE && probes.contains(&series.probe) {
                series.due = series.due.map(|_| now);
            }
        }
    }
}

/// Reports to the monitor how long the open attempts have waited.
fn report_waits(monitor: &mut Monitor, engine: &mut Engine, now: Time) {
    let mut has_new_suspect = false;
    while let Some((check, waited)) = engine.waits.pop_wait(now) {
        has_new_suspect |= monitor.observe_wait(check, waited);
    }
    if has_new_suspect {
        monitor.set_keeps_bound_clients(keeps_bound_clients());
    }
}

/// Returns true if weight 0 certainly moves no sticky client. While the daemon borrows the sysctl, its plan sees to that.
fn keeps_bound_clients() -> bool {
    IpvsSysctl::ExpireQuiescentTemplate.admin_value() == Some(0)
}

/// Returns true if a sync daemon sends this director's connections to the others, whoever has started it.
fn sends_connections() -> bool {
    let Ok(mut client) = Client::open() else { return false };
    client.daemons().is_ok_and(|daemons| daemons.iter().any(|daemon| daemon.role == DaemonRole::Master))
}

fn send_probe(engine: &mut Engine, number: u32, probe: Arc<Task>, now: Time) {
    engine.set_task(number, probe, PROBE_TIMEOUT);
    engine.schedule(number, now);
}

fn engine_number(monitor: &Monitor, slot: usize) -> u32 {
    (monitor.checks.end() + slot) as u32
}

/// Iterates over the checks that share a probe, with their numbers.
fn checks_with<'a>(monitor: &'a Monitor, probe: &'a Task) -> impl Iterator<Item = (u32, &'a MonitoredCheck)> {
    monitor.checks.numbered().filter(move |(_, c)| fast_probe::for_check(&c.key.task).as_ref() == Some(probe))
}

/// Records or clears a fast probe's failure in all checks that share the probe, and returns their numbers.
fn set_suspicion(monitor: &mut Monitor, probe: &Task, reason: Option<&Reason>) -> Vec<u32> {
    let checks: Vec<_> = checks_with(monitor, probe).map(|(number, _)| number).collect();
    checks.iter().for_each(|check| monitor.set_suspicion(*check, reason.cloned()));
    checks
}
