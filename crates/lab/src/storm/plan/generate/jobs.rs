//! Generates a site and an admin's jobs from a seed.
//!
//! Most faults of the daemons need two harmless events at the same time, and random gaps rarely produce that. So most
//! jobs are followed by an event that is aimed at the time in which one of the daemons' timers runs.

use std::time::Duration;

use crate::rng::Rng;
use crate::storm::plan::job_site::{JOB_KNOBS, OPTION_KNOBS, TIMING_KNOBS};
use crate::storm::plan::{
    Action, Job, JobSite, Layout, Place, Program, RollEnd, Schedule, Server, Setting, Settings, Step, Sysctl,
    Tool,
};

/// Milliseconds between the starts of two incidents.
const GAPS: &[u64] = &[0, 2000, 5000, 10_000, 20_000, 30_000, 40_000];
/// Milliseconds after a command, before the next resync and before the reset of a deleted server.
const AFTER_A_COMMAND: &[u64] = &[400, 400, 1000, 2000, 4000];
/// Milliseconds after the start of a fault, while the server is suspected, down, or about to be removed.
const AFTER_A_FAULT: &[u64] = &[4000, 14_000, 18_000, 22_000, 28_000];
/// Milliseconds until the admin undoes a job. Otherwise, that happens after the schedule.
const UNDO_DELAYS: &[u64] = &[3000, 10_000, 30_000, 60_000];
/// Milliseconds of a fault that is too short for the retries of a check.
const BRIEF: u64 = 1400;
/// The settings of a site whose daemons have only `--rules`, `--interface`, `--vrid` and `--vip`.
const WITHOUT_OPTIONS: &str = "interval=default health-page=0 via-vip=1 reset-after=30 share-drains=1 follow-checks=1 \
                               sync=1 nopreempt=1 own-service=none suspect-after=none explicit=0 udp-unchecked=1";

/// Returns a schedule with at most this number of incidents, and at least half of it.
pub(super) fn generate(seed: u64, incidents: usize) -> Schedule {
    let mut rng = Rng::new(seed);
    let site = JobSite(settings(&mut rng));
    let mut timeline = Timeline { rng, site, jobs: Vec::new() };
    let mut now = 0;
    for _ in 0..timeline.rng.range(incidents.div_ceil(2) as u64, incidents as u64) {
        timeline.add_incident(now);
        now += timeline.rng.pick(GAPS);
    }

    timeline.jobs.sort_by_key(|(at, _)| *at);
    let (mut steps, mut previous) = (Vec::new(), 0);
    for (at, job) in timeline.jobs {
        steps.push(Step { delay: Duration::from_millis(at - previous), action: Action::Job(job) });
        previous = at;
    }
    let mut schedule = Schedule { settings: timeline.site.0, steps };
    vary_options(&mut schedule.settings, &mut timeline.rng);
    add_hangs(&mut schedule, &mut timeline.rng);
    schedule
}

/// Chooses the timing of the checks. Some sites with a rules file lose all options, and some get a keepalived peer.
fn vary_options(settings: &mut Settings, rng: &mut Rng) {
    for knob in TIMING_KNOBS.iter().chain(OPTION_KNOBS) {
        settings.set(Setting { knob, value: rng.pick(knob.values) });
    }
    if settings.layout() != Layout::Rules {
        return;
    }

    // keepalived has no handover, so it needs the connection sync.
    for (percent, changes) in [(25, WITHOUT_OPTIONS), (15, "keepalived=1 sync=1")] {
        if rng.percent(percent) {
            changes.split(' ').for_each(|change| settings.set(change.parse().expect("a valid setting")));
        }
    }
}

/// Turns some lost hosts and crashes into hangs if a health page can show those.
fn add_hangs(schedule: &mut Schedule, rng: &mut Rng) {
    if !schedule.settings.is_on("health-page") {
        return;
    }

    for step in &mut schedule.steps {
        let hang = match step.action {
            Action::Job(Job::Vanish(server, time)) if rng.percent(40) => Job::Hang(server, time),
            Action::Job(Job::Crash(server, time)) if rng.percent(20) => Job::Hang(server, Some(time)),
            _ => continue,
        };
        step.action = Action::Job(hang);
    }
}

fn settings(rng: &mut Rng) -> Settings {
    let mut settings = Settings::default();
    for knob in JOB_KNOBS {
        settings.set(Setting { knob, value: rng.pick(knob.values) });
    }
    let shared: [&[&str]; 7] = [
        &["jobs=1"],
        &["layout=rules", "layout=rules", "layout=dr"],
        &["has.s3=1", "has.s3=1", "has.s3=1", "has.s3=0"],
        &["udp=0", "udp=1", "udp=1"],
        &["hash=none", "hash=none", "hash=none", "hash=sh"],
        &["sync=0", "sync=1", "sync=1", "sync=1"],
        &["nopreempt=0", "nopreempt=1", "nopreempt=1"],
    ];
    for choices in shared {
        settings.set(rng.pick(choices).parse().expect("a valid setting"));
    }
    if settings.text("second-vip") == "crossed" {
        settings.set("layout=dr".parse().expect("a valid setting"));
    }
    settings
}

struct Timeline {
    rng: Rng,
    site: JobSite,
    /// The jobs, with their start in milliseconds.
    jobs: Vec<(u64, Job)>,
}

impl Timeline {
    fn add_incident(&mut self, at: u64) {
        let server = self.rng.pick(self.site.servers());
        let tool = self.rng.pick(&[Tool::Ipvsctl, Tool::Ipvsadm, Tool::Ipvsadm]);
        let place = self.rng.pick(Place::ALL);
        let resume = Some(Job::Resume(server, self.rng.pick(Place::ALL)));
        let (restore, may_roll) = (Some(Job::Edit(server, tool, Some(1))), !self.site.has_second_vip());
        let (job, undo) = match self.rng.below(24) {
            0..=4 => (Job::Edit(server, tool, None), restore),
            5 => (Job::Edit(server, tool, Some(self.rng.pick(&[0, 0, 2]))), restore),
            6 | 7 => (Job::Script(server, tool, self.time(&[2000, 8000, 20_000, 33_000, 45_000])), None),
            8 => {
                let weight = self.rng.pick(&[None, Some(0), Some(2)]);
                (Job::Apply(server, weight), Some(Job::Apply(server, Some(1))))
            }
            9 => (Job::Drain(server, place), resume),
            10 | 11 if self.site.shares_drains() => return self.drain_all(at, server),
            12 if may_roll => (Job::Roll(RollEnd::Succeeds, vec![server, self.other_than(server)]), None),
            13..=15 if may_roll => {
                let end = self.rng.pick(&[RollEnd::Fails, RollEnd::Fails, RollEnd::Fails, RollEnd::Killed]);
                (Job::Roll(end, vec![server]), Some(Job::Roll(RollEnd::Succeeds, vec![server])))
            }
            10..=16 => (Job::Evacuate(server, place), resume),
            17 => (self.restart(), None),
            18 => (self.rng.choose(&[Job::Release, Job::Reboot, Job::Reboot]).clone(), None),
            19 => (self.crash(server), None),
            _ => (
                Job::Vanish(server, self.rng.pick(&[Some(20), Some(45), None]).map(Duration::from_secs)),
                None,
            ),
        };

        self.jobs.push((at, job.clone()));
        if self.rng.percent(80) {
            self.aim_at(at, &job, server);
        }
        if let Some(undo) = undo.filter(|_| self.rng.percent(33)) {
            self.jobs.push((at + self.rng.pick(UNDO_DELAYS), undo));
        }
    }

    /// Drains one server after the other. The last drain is a mistake, which the other director must decline.
    fn drain_all(&mut self, mut at: u64, last: Server) {
        for &server in self.site.servers().iter().filter(|server| **server != last) {
            self.jobs.push((at, Job::Drain(server, self.rng.pick(Place::ALL))));
            at += 3000;
        }
        let job = Job::Drain(last, Place::Backup);
        self.jobs.push((at, job.clone()));
        self.aim_at(at, &job, last);
    }

    /// Adds an event shortly after a job on `server`.
    fn aim_at(&mut self, at: u64, job: &Job, server: Server) {
        let other = self.other_than(server);
        let sysctl = Job::Sysctl(self.rng.pick(Sysctl::ALL));
        let brief_crash = Job::Crash(other, Duration::from_millis(BRIEF));
        let drain = Job::Drain(other, Place::Master);
        let (delays, choices) = match job {
            Job::Vanish(..) | Job::Script(..) => {
                let zero = if self.site.is_on("other-service") {
                    Job::Other(other, 0)
                } else {
                    Job::Edit(other, Tool::Ipvsadm, Some(0))
                };
                (AFTER_A_FAULT, vec![(4, brief_crash), (1, sysctl), (2, zero), (1, Job::Reboot)])
            }
            Job::Roll(..) | Job::Evacuate(..) => {
                let restart = self.restart();
                (
                    AFTER_A_FAULT,
                    vec![(4, drain), (1, brief_crash), (1, sysctl), (1, Job::Release), (1, restart)],
                )
            }
            Job::Edit(..) | Job::Apply(..) => {
                let (restart, crash, other_crash) = (self.restart(), self.crash(server), self.crash(other));
                (
                    AFTER_A_COMMAND,
                    vec![(5, restart), (3, crash), (2, other_crash), (1, Job::Save), (1, sysctl)],
                )
            }
            _ => (AFTER_A_COMMAND, vec![(4, self.crash(server)), (1, self.restart()), (1, sysctl)]),
        };
        let choices: Vec<_> = choices.into_iter().flat_map(|(frequency, job)| vec![job; frequency]).collect();
        self.jobs.push((at + self.rng.pick(delays), self.rng.choose(&choices).clone()));
    }

    fn crash(&mut self, server: Server) -> Job {
        Job::Crash(server, self.time(&[BRIEF, 4000, 10_000, 10_000, 35_000]))
    }

    fn restart(&mut self) -> Job {
        let place = self.rng.pick(&[Place::Master, Place::Master, Place::Master, Place::Backup]);
        match self.rng.below(6) {
            0 => Job::Restart(place, Program::Vrrpd),
            1 | 2 => Job::Kill(place),
            _ => Job::Restart(place, Program::Tcpcheck),
        }
    }

    fn time(&mut self, milliseconds: &[u64]) -> Duration {
        Duration::from_millis(self.rng.pick(milliseconds))
    }

    fn other_than(&mut self, server: Server) -> Server {
        let others: Vec<_> = self.site.servers().iter().copied().filter(|other| *other != server).collect();
        self.rng.pick(&others)
    }
}
