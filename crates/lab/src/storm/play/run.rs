//! The phases of a run: start, steps, healing, convergence, restoring full service, shutdown.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use lvs_core::sys::clock;
use lvs_core::sys::rtnl::Rtnl;

use super::Cluster;
use super::director::DirectorHost;
use super::jobs;
use super::journal::Journal;
use super::network::set_link;
use super::process::Loaded;
use super::site::{self, Coverage};
use crate::pause;
use crate::storm::check::{Invariant, Violation};
use crate::storm::plan::topology::NIC;
use crate::storm::plan::{Action, DaemonOp, HostOp, Instance, Node, Schedule, Step, UpDown};

/// The default time that a cluster has to converge. An idle machine needs less than 15 seconds.
pub const CONVERGENCE_TIMEOUT: Duration = Duration::from_secs(60);
/// How long the invariants must hold. This is longer than the master down interval.
const STABLE_TIME: Duration = Duration::from_secs(4);
/// Three advertisement intervals, the skew time of priority 100, and the lab's latency.
const FAILOVER_TIME: Duration = Duration::from_millis(3000 + 610 + 600);
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The result of a run.
#[derive(Debug)]
pub struct Report {
    /// Empty if the schedule passed.
    pub violations: Vec<Violation>,
    /// The number of requests in the background traffic.
    pub requests: u64,
    /// How much a comparison with keepalived has covered.
    pub coverage: Coverage,
    /// The actions and the logs of all daemons, in chronological order.
    pub log: String,
}

/// Plays a schedule on a new cluster. `timeout` limits each wait for convergence.
pub fn run(schedule: &Schedule, timeout: Duration) -> Report {
    let journal = Journal::default();
    let mut coverage = Coverage::default();
    let play = || {
        if schedule.settings.is_compared() {
            coverage = site::compare(schedule, &journal);
            return 0;
        }
        if schedule.settings.has_jobs() {
            return jobs::play(schedule, &journal);
        }
        let mut cluster = Cluster::with_journal(&schedule.settings, journal.clone());
        if !cluster.converge(Duration::ZERO, timeout) {
            return 0;
        }
        cluster.measure();
        cluster.start_traffic();
        let has_converged = cluster.play(&schedule.steps, timeout);
        let requests = cluster.stop_traffic();
        if has_converged {
            cluster.expect_no_alarm(timeout);
            cluster.measure();
            cluster.shut_down();
        } else {
            cluster.expect_alarm_for_failed_request();
        }
        requests
    };
    // The lab panics when it cannot set up or control a host. That must not end the other runs.
    let requests = catch_unwind(AssertUnwindSafe(play)).unwrap_or_else(|panic| {
        let message = panic.downcast_ref::<String>().map_or("the lab panicked", String::as_str);
        journal.report([Invariant::Lab.violated(message.to_owned())]);
        0
    });
    Report { violations: journal.take_violations(), requests, coverage, log: journal.take_log() }
}

impl Cluster {
    /// Plays steps, heals all faults and waits for convergence. Then it ends releases, drains and outages of services and
    /// scripts, and waits again. Returns true if the cluster converged both times.
    pub fn play(&mut self, steps: &[Step], timeout: Duration) -> bool {
        for step in steps {
            pause(step.delay);
            self.apply(&step.action);
        }
        self.heal();
        let has_converged = self.converge(STABLE_TIME, timeout);
        if has_converged {
            self.expect_alarm_for_outage();
        }
        let restoration = self.restoration();
        restoration.iter().for_each(|action| self.apply(action));
        has_converged && (restoration.is_empty() || self.converge(STABLE_TIME, timeout))
    }

    /// Waits until the invariants hold in two checks that are `stable_for` apart. At the timeout, it records the
    /// violations and returns false.
    pub fn converge(&mut self, stable_for: Duration, timeout: Duration) -> bool {
        let deadline = clock::now() + timeout;
        loop {
            self.review_evacuations();
            let is_last_attempt = clock::now() >= deadline;
            let mut violations = self.check(Duration::ZERO);
            if violations.is_empty() && !stable_for.is_zero() {
                pause(stable_for);
                violations = self.check(stable_for);
            }
            if violations.is_empty() {
                self.journal.note("converged".to_owned());
                return true;
            }
            if is_last_attempt {
                self.journal.report(violations);
                return false;
            }
            pause(CHECK_INTERVAL);
        }
    }

    /// Disconnects the master of the first instance, and records a violation unless another director takes over on time.
    /// The next steps begin with that fault.
    pub fn time_a_failover(&mut self) {
        let holds_vip = |director: &DirectorHost| {
            let addresses = director.host.on_net(|| Rtnl::open().ok()?.addresses().ok());
            addresses.iter().flatten().any(|address| address.prefix.addr == Instance::A.vip())
        };
        let Some((&master, _)) = self.directors.iter().find(|(_, director)| holds_vip(director)) else {
            return;
        };
        self.apply(&Action::Cable(Node::Director(master), UpDown::Down));
        let deadline = clock::now() + FAILOVER_TIME;
        while !self.directors.iter().any(|(id, director)| *id != master && holds_vip(director)) {
            if clock::now() > deadline {
                let detail = format!("no director took over from {master} within {FAILOVER_TIME:?}");
                return self.journal.report([Invariant::OnTime.violated(detail)]);
            }
            pause(CHECK_INTERVAL / 50);
        }
    }

    fn heal(&mut self) {
        self.journal.note("healing".to_owned());
        self.network.heal();
        let programs = self.expected.settings.programs();
        for &id in self.expected.settings.directors() {
            if self.director(id).is_corrupt {
                self.apply(&Action::Host(HostOp::Repair, id));
            }
            let director = self.director(id);
            set_link(&director.host, NIC, true);
            director.set_run_full(false);
            for &program in programs {
                if director.process(program).is_some_and(|process| process.is_frozen) {
                    director.operate(DaemonOp::Thaw, program);
                }
                // A start that is in progress may still fail because of a fault that has just been healed.
                director.is_responsive(program);
                director.operate(DaemonOp::Start, program);
                // An unnecessary reload could hide a violation.
                if director.loaded(program) == Some(Loaded::Outdated) {
                    director.operate(DaemonOp::Reload, program);
                }
            }
        }
    }

    /// Returns the actions that bring every director and server back into service.
    fn restoration(&self) -> Vec<Action> {
        let (expected, mut actions) = (&self.expected, Vec::new());
        let servers = expected.settings.servers().iter().copied();
        actions.extend(servers.filter(|s| !expected.is_up(*s)).map(|s| Action::Service(s, UpDown::Up)));
        for &director in expected.settings.directors() {
            actions.extend(expected.script_fails(director).then_some(Action::Script(director, UpDown::Up)));
            actions.extend(expected.may_be_released(director).then_some(Action::Resume(director, None)));
            let servers = expected.settings.configured_servers().into_iter();
            actions.extend(
                servers
                    .filter(|s| expected.may_be_drained(director, *s))
                    .map(|s| Action::Undrain(director, s)),
            );
        }
        actions
    }
}
