//! The phases of a run: the jobs, a failover that tests the backup, and the repair of the site.

use std::time::Duration;

use super::clients::Clients;
use super::director::has_safe_defaults;
use super::site::{Lock, Site};
use super::tasks::{self, Task, join, until};
use super::watch::OBSERVATION_TIME;
use crate::fixtures::programs;
use crate::storm::check::Invariant;
use crate::storm::check::jobs::{Seconds, State, history_time};
use crate::storm::plan::{Action, Job, JobSite, Node, Place, Program, Schedule, Server, Step, Tool};
use crate::storm::play::journal::Journal;

/// The time for the first election, and for the preferred director to take its VIP.
const START_TIME: Seconds = 8.0;
/// The time in which each client makes a request, and the backup learns of it.
const WARM_UP_TIME: Seconds = 6.0;
/// The longest wait for clients that are failing with an excuse.
const RECOVERY_TIMEOUT: Seconds = 80.0;

/// Plays a schedule of jobs, and returns the number of the clients' requests.
pub(in crate::storm::play) fn play(schedule: &Schedule, journal: &Journal) -> u64 {
    let mut settings = schedule.settings.clone();
    if !programs::offers("tcpcheck watch --help", "--share-drains") {
        settings.set("share-drains=0".parse().expect("a valid setting"));
    }
    if !has_safe_defaults() {
        for setting in ["explicit=1", "udp-unchecked=0"] {
            settings.set(setting.parse().expect("a valid setting"));
        }
    }
    // This option came with the settings per service.
    if !programs::offers("tcpcheck watch --help", "--suspect-after") {
        for setting in ["own-service=none", "suspect-after=none"] {
            settings.set(setting.parse().expect("a valid setting"));
        }
    }
    let site = Site::new(JobSite(settings), journal);

    let client = site.hosts[&Node::Client].clone();
    client.on_net(move || {
        let clients = Clients::new(&site);
        let mut background = clients.tasks();
        background.push(Box::pin(site.watch_vip()));
        background.push(Box::pin(site.watch_tables()));
        tasks::run(site.play(&schedule.steps, &clients), background, || site.tick());
        clients.requests.get()
    })
}

impl Site {
    async fn play(&self, steps: &[Step], clients: &Clients<'_>) {
        self.sleep(START_TIME).await;
        clients.has_started.set(true);
        self.sleep(WARM_UP_TIME).await;
        if clients.failing.get() > 0 {
            return self
                .report([Invariant::Served.violated("the site fails before the first job".to_owned())]);
        }

        let (mut jobs, mut start): (Vec<Task<'_>>, _) = (Vec::new(), 0.0);
        for step in steps {
            start += step.delay.as_secs_f64();
            jobs.push(Box::pin(async move {
                self.sleep(start).await;
                self.perform(&step.action).await;
            }));
        }
        join(jobs).await;
        self.settle(clients, true).await;

        self.job(&Job::Release).await;
        clients.call_sticky_clients().await;

        self.repair().await;
        self.settle(clients, false).await;
        self.check_sysctls();
        if self.ledger().holds(&[State::Unknown], None) {
            self.journal.note("after a failed command, some servers were not judged".to_owned());
        }
    }

    /// Waits until every promise has been judged since the last change.
    async fn settle(&self, clients: &Clients<'_>, has_faults: bool) {
        self.journal.note("settling".to_owned());
        // With `--follow-checks`, a VIP that keeps moving would prevent that.
        let deadline = self.now() + 2.0 * RECOVERY_TIMEOUT;
        until(|| {
            let ledger = self.ledger();
            let time = if has_faults { history_time(&ledger) } else { self.settings.settling_time() };
            ledger.now > deadline.min(ledger.last_change() + time + OBSERVATION_TIME)
        })
        .await;

        let deadline = self.now() + RECOVERY_TIMEOUT;
        until(|| clients.failing.get() == 0 || self.now() > deadline).await;
        clients.call_sticky_clients().await;
    }

    /// Ends all faults, and puts every server back into service.
    async fn repair(&self) {
        self.journal.note("repairing".to_owned());
        let has_fault = self.ledger().holds(&[State::Down], None);
        for &server in self.settings.servers() {
            self.set(&[State::Down, State::Off, State::Hung, State::Outage], server, false);
        }
        if has_fault {
            self.sleep(self.settings.check_time()).await;
        }

        for &server in self.settings.servers() {
            let file_lacks_server = self.ledger().file.get(&server).is_none_or(|weight| *weight == 0);
            let mut jobs = vec![Job::Resume(server, Place::Master)];
            jobs.extend(
                (file_lacks_server && !self.settings.has_rules()).then_some(Job::Apply(server, Some(1))),
            );
            jobs.extend([Job::Edit(server, Tool::Ipvsctl, Some(1)), Job::Resume(server, Place::Master)]);
            jobs.extend(self.holds(&[State::OtherZero], server).then_some(Job::Other(server, 1)));
            for job in jobs {
                let is_needed = match job {
                    Job::Resume(..) => {
                        self.holds(&[State::Drained], server) || self.ledger().declined.is_some()
                    }
                    Job::Edit(..) => self.holds(&[State::Deleted, State::Zero], server),
                    _ => true,
                };
                if is_needed {
                    self.job(&job).await;
                }
            }
        }
    }

    async fn perform(&self, action: &Action) {
        match action {
            Action::Job(job) => self.job(job).await,
            Action::Shell(node, command) => {
                let host = match node {
                    Node::Director(director) => self.host(*director),
                    _ => self.hosts.get(node).cloned(),
                };
                let script = format!("PATH={}:$PATH; {command}", programs::directory().display());
                host.inspect(|host| self.journal.note(host.sh(&script).to_string()));
            }
            _ => self.journal.note(format!("> {action} (skipped, because it is not a job)")),
        }
    }

    async fn job(&self, job: &Job) {
        let servers = servers_of(job);
        if !servers.iter().all(|server| self.settings.servers().contains(server)) {
            return self.journal.note(format!("> {job} (skipped, because the site lacks that server)"));
        }
        let _locks = self.lock(self.locks_for(job, &servers)).await;
        self.journal.note(format!("> {job}"));
        let mut spans = Vec::new();
        if !matches!(job, Job::Crash(..) | Job::Vanish(..) | Job::Hang(..) | Job::Other(..)) {
            spans.extend(servers.iter().flat_map(|server| self.begin(&[State::Job], Some(*server))));
        }

        match *job {
            Job::Crash(server, time) => self.stop_server(server, time.as_secs_f64(), false),
            Job::Vanish(server, time) => self.stop_server(server, seconds_or_forever(time), true),
            Job::Hang(server, time) => self.hang_server(server, seconds_or_forever(time)),
            Job::Edit(server, tool, weight) => drop(self.edit(server, tool, weight).await),
            Job::Script(server, tool, time) => self.script(server, tool, time.as_secs_f64()).await,
            Job::Save => {
                let _table = self.lock(vec![Lock::Table]).await;
                self.save().await;
            }
            Job::Apply(server, weight) => self.apply(server, weight).await,
            Job::Drain(server, place) => self.drain(server, place).await,
            Job::Evacuate(server, place) => self.evacuate(server, place).await,
            Job::Resume(server, place) => self.resume(server, place).await,
            Job::Roll(end, ref servers) => self.roll(end, servers).await,
            Job::Sysctl(name) => self.set_sysctl(name).await,
            Job::Restart(place, program) => self.restart(place, program, false).await,
            Job::Kill(place) => self.restart(place, Program::Tcpcheck, true).await,
            Job::Release => self.release().await,
            Job::Reboot => self.reboot().await,
            Job::Other(server, weight) => self.edit_other_service(server, weight).await,
        }
        if let Job::Crash(_, time) | Job::Vanish(_, Some(time)) | Job::Hang(_, Some(time)) = job {
            self.sleep(time.as_secs_f64()).await;
        }
        self.end(&spans);
    }

    /// Returns what a job waits for. A fault waits for nothing.
    fn locks_for(&self, job: &Job, servers: &[Server]) -> Vec<Lock> {
        let (mut locks, servers) = match job {
            Job::Crash(..) | Job::Vanish(..) | Job::Hang(..) | Job::Other(..) => return Vec::new(),
            Job::Roll(..) | Job::Evacuate(..) => (vec![Lock::Sysctls], servers),
            // tcpcheck(8), "Directors that do not share their drains": the backup knows nothing of a running job.
            Job::Release | Job::Reboot | Job::Restart(_, Program::Vrrpd)
                if !self.settings.shares_drains() =>
            {
                (vec![Lock::Pair], self.settings.servers())
            }
            Job::Apply(..) | Job::Release | Job::Reboot | Job::Restart(..) | Job::Kill(_) => {
                (vec![Lock::Pair], servers)
            }
            _ => (Vec::new(), servers),
        };
        locks.extend(servers.iter().map(|server| Lock::Server(*server)));
        locks
    }
}

fn seconds_or_forever(time: Option<Duration>) -> Seconds {
    time.map_or(Seconds::INFINITY, |time| time.as_secs_f64())
}

fn servers_of(job: &Job) -> Vec<Server> {
    match *job {
        Job::Crash(server, _)
        | Job::Vanish(server, _)
        | Job::Hang(server, _)
        | Job::Edit(server, ..)
        | Job::Script(server, ..)
        | Job::Apply(server, _)
        | Job::Drain(server, _)
        | Job::Evacuate(server, _)
        | Job::Resume(server, _)
        | Job::Other(server, _) => vec![server],
        Job::Roll(_, ref servers) => servers.clone(),
        Job::Save | Job::Sysctl(_) | Job::Restart(..) | Job::Kill(_) | Job::Release | Job::Reboot => {
            Vec::new()
        }
    }
}
