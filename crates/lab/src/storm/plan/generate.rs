//! Generates a schedule from a seed.
//!
//! A schedule is a series of incidents. Most incidents have a start and an end, such as a kill and the next start, and
//! other incidents may begin in between.

mod jobs;
mod site;

use std::time::Duration;

use super::UpDown::{Down, Up};
use super::settings::{KNOBS, Knob};
use super::{
    Action, Corruption, DaemonOp, Director, DrainMode, HostOp, Instance, Layout, Node, Program, Schedule,
    Setting, Settings, Step, keywords,
};
use crate::rng::Rng;

keywords! {
    /// The family of schedules that a seed selects from.
    Mode {
        /// vrrpd alone.
        Vrrp = "vrrp",
        /// Directors with IPVS, real servers and a client.
        Cluster = "cluster",
        /// The same without a keepalived.conf.
        Rules = "rules",
        /// An admin's jobs, judged by what the clients and the admin see.
        Jobs = "jobs",
        /// A floating IP with scripts, compared with keepalived.
        Diff = "diff",
        /// A load balancer, compared with keepalived.
        DiffCluster = "diff-cluster",
    }
}

/// The usual number of incidents in a schedule of [`Mode::Jobs`].
pub const JOB_INCIDENTS: usize = 5;

/// Milliseconds between the starts of two incidents.
const GAPS: &[u64] = &[0, 50, 200, 500, 1000, 2000, 4000];
/// Milliseconds that an incident lasts. The last two are longer than the master down interval.
const DURATIONS: &[u64] = &[50, 300, 1000, 2000, 4000, 7000];
/// `RestartSec` of the systemd units, in milliseconds.
const RESTART_DELAY: u64 = 1000;
/// Milliseconds in which a backup takes over and serves several requests.
const TAKEOVER_TIME: u64 = 7000;
/// The settings of [`Layout::Rules`] that are in its file.
const RULES_FILE_KNOBS: &[&str] = &[
    "weight.s1",
    "weight.s2",
    "weight.s3",
    "has.s2",
    "has.s3",
    "second-port",
    "ipv6",
    "scheduler",
    "persistence",
];
/// Its other settings, which no reload can change.
const RULES_FIXED_KNOBS: &[&str] = &[
    "directors",
    "planned",
    "twins",
    "priority.d1",
    "priority.d2",
    "priority.d3",
    "nopreempt",
    "fast-failover",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Incident {
    Reconfigure,
    Restart,
    Stop,
    Release,
    Drain,
    Kill,
    Crash,
    Freeze,
    Reboot,
    Corrupt,
    FullDisk,
    LinkDown,
    CableOut,
    Replug,
    Partition,
    ScriptFailure,
    ManualWeight,
    /// An edit or a drain on one director with a running table, which the operator may repeat on the others.
    Diverge,
    ClearTable,
    ServiceDown,
    ServerCableOut,
    /// A shared evacuation, the reboot of one director, the loss of another, and a resume on any.
    Maintenance,
}

impl Incident {
    /// How often the incident is picked, relative to the others.
    const FREQUENCIES: &[(Self, usize)] = &[
        (Self::Reconfigure, 4),
        (Self::Restart, 2),
        (Self::Stop, 1),
        (Self::Release, 2),
        (Self::Drain, 2),
        (Self::Kill, 1),
        (Self::Crash, 1),
        (Self::Freeze, 1),
        (Self::Reboot, 1),
        (Self::Corrupt, 1),
        (Self::FullDisk, 1),
        (Self::LinkDown, 1),
        (Self::CableOut, 1),
        (Self::Replug, 1),
        (Self::Partition, 3),
        (Self::ScriptFailure, 1),
        (Self::ManualWeight, 2),
        (Self::Diverge, 4),
        (Self::ClearTable, 1),
        (Self::ServiceDown, 2),
        (Self::ServerCableOut, 1),
        (Self::Maintenance, 4),
    ];

    fn applies_to(self, settings: &Settings) -> bool {
        let is_planned = matches!(
            self,
            Self::Reconfigure | Self::Restart | Self::Stop | Self::Release | Self::Drain | Self::Diverge
        );
        let runs = |program| settings.programs().contains(&program);
        let has_target = match self {
            Self::ScriptFailure if settings.layout() == Layout::Rules => false,
            Self::Diverge => settings.layout() == Layout::Rules,
            Self::Maintenance => settings.shares_drains(),
            Self::Release | Self::ScriptFailure => runs(Program::Vrrpd),
            Self::Drain | Self::ManualWeight | Self::ClearTable | Self::ServiceDown => {
                runs(Program::Tcpcheck)
            }
            Self::ServerCableOut => runs(Program::Tcpcheck) && settings.layout() != Layout::Local,
            _ => true,
        };
        has_target && (is_planned || !settings.is_on("planned"))
    }

    fn ends_a_daemon(self) -> bool {
        matches!(
            self,
            Self::Restart | Self::Stop | Self::Kill | Self::Crash | Self::Reboot | Self::Maintenance
        )
    }
}

/// Returns the schedule of a seed, with the given number of incidents.
pub fn generate(mode: Mode, seed: u64, incidents: usize) -> Schedule {
    let mut rng = Rng::new(seed);
    let layout = match mode {
        Mode::Vrrp => "vrrp",
        Mode::Rules => "rules",
        Mode::Cluster => rng.pick(&["dr", "dr", "dr", "nat", "nat", "local", "announce"]),
        Mode::Jobs => return jobs::generate(seed, incidents),
        Mode::Diff => return site::generate(&["vrrp"], seed, incidents),
        Mode::DiffCluster => return site::generate(&["dr", "nat", "local"], seed, incidents),
    };
    let settings = initial_settings(layout, &mut rng);
    let steps = Timeline::new(rng, &settings).fill(incidents, |_| true);
    Schedule { settings, steps }
}

/// Returns steps during which every daemon keeps running, and after which the configuration is `settings` again.
pub fn endurance_round(settings: &Settings, seed: u64, incidents: usize) -> Vec<Step> {
    let mut steps =
        Timeline::new(Rng::new(seed), settings).fill(incidents, |incident| !incident.ends_a_daemon());
    let mut last = settings.clone();
    for step in &mut steps {
        // More operations per hour make a leak easier to see.
        step.delay = Duration::from_millis(step.delay.as_millis() as u64 / 2);
        if let Action::Set(setting) = step.action {
            last.set(setting);
        }
    }
    let undo = |setting| Step { delay: Duration::ZERO, action: Action::Set(setting) };
    steps.extend(settings.changes_from(&last).into_iter().map(undo));
    steps
}

fn initial_settings(layout: &'static str, rng: &mut Rng) -> Settings {
    let mut settings = Settings::default();
    for knob in KNOBS {
        let value = match knob.name {
            "layout" => layout,
            name if layout == "rules" && RULES_FIXED_KNOBS.contains(&name) => rng.pick(knob.values),
            // A copy of the generator leaves the rest of the schedule independent of this setting.
            "fail-open" if layout == "rules" => rng.clone().pick(knob.values),
            _ if layout == "rules" && !has_reader(knob, &settings) => continue,
            "twins" | "fast-failover" | "fail-open" => continue,
            "keepalived" if layout != "vrrp" => continue,
            "closed" if matches!(layout, "vrrp" | "announce") => continue,
            "planned" if !matches!(layout, "dr" | "nat") => continue,
            _ if !knob.readers.is_empty() && !has_reader(knob, &settings) => continue,
            // With a higher quorum, a planned drain could take the service down.
            "quorum" if settings.is_on("planned") => continue,
            _ => rng.pick(knob.values),
        };
        settings.set(Setting { knob, value });
    }
    settings
}

fn has_reader(knob: &Knob, settings: &Settings) -> bool {
    match settings.layout() {
        Layout::Vrrp => knob.readers == [Program::Vrrpd],
        Layout::Rules => RULES_FILE_KNOBS.contains(&knob.name),
        _ => knob.readers.iter().any(|reader| settings.programs().contains(reader)),
    }
}

struct Timeline {
    rng: Rng,
    /// The settings after all steps so far.
    settings: Settings,
    /// The start of the current incident, in milliseconds.
    now: u64,
    actions: Vec<(u64, Action)>,
}

impl Timeline {
    fn new(rng: Rng, settings: &Settings) -> Self {
        Self { rng, settings: settings.clone(), now: 0, actions: Vec::new() }
    }

    fn fill(mut self, count: usize, is_allowed: impl Fn(Incident) -> bool) -> Vec<Step> {
        let incidents: Vec<_> = (Incident::FREQUENCIES.iter())
            .filter(|(incident, _)| incident.applies_to(&self.settings) && is_allowed(*incident))
            .flat_map(|(incident, frequency)| std::iter::repeat_n(*incident, *frequency))
            .collect();
        for _ in 0..count {
            self.now += self.rng.pick(GAPS);
            let incident = self.rng.pick(&incidents);
            self.add(incident);
        }
        self.actions.sort_by_key(|(at, _)| *at);
        let mut previous = 0;
        let step = |(at, action)| {
            let delay = Duration::from_millis(at - std::mem::replace(&mut previous, at));
            Step { delay, action }
        };
        self.actions.into_iter().map(step).collect()
    }

    fn add(&mut self, incident: Incident) {
        let d = self.rng.pick(self.settings.directors());
        let program = self.rng.pick(self.settings.programs());
        let daemon = |op| Action::Daemon(op, d, program);
        let host = |op| Action::Host(op, d);
        let cable = |state| Action::Cable(Node::Director(d), state);
        let exit =
            |op| [daemon(op)].into_iter().chain((program == Program::Vrrpd).then(|| host(HostOp::Flush)));
        match incident {
            Incident::Reconfigure => self.reconfigure(),
            Incident::Restart => self.after(0, exit(DaemonOp::Stop).chain([daemon(DaemonOp::Start)])),
            Incident::Stop => self.span([daemon(DaemonOp::Stop)], [daemon(DaemonOp::Start)]),
            Incident::Kill => self.span([daemon(DaemonOp::Kill)], [daemon(DaemonOp::Start)]),
            Incident::Crash => {
                self.after(0, exit(DaemonOp::Kill));
                self.after(RESTART_DELAY, [daemon(DaemonOp::Start)]);
            }
            Incident::Freeze => self.span([daemon(DaemonOp::Freeze)], [daemon(DaemonOp::Thaw)]),
            Incident::Release => {
                let target = self.rng.pick(&[None, None, Some(Instance::A), Some(Instance::B)]);
                self.open_span(Action::Release(d, target), Action::Resume(d, target));
            }
            Incident::Corrupt => {
                let corruption = self.rng.pick(Corruption::ALL);
                self.span([Action::Corrupt(d, corruption), daemon(DaemonOp::Reload)], [host(HostOp::Repair)]);
            }
            Incident::Reboot => self.after(0, [host(HostOp::Reboot)]),
            Incident::Replug => self.after(0, [host(HostOp::Replug)]),
            Incident::ClearTable => self.after(0, [host(HostOp::Clear)]),
            Incident::FullDisk => self.span([host(HostOp::Fill)], [host(HostOp::Free)]),
            Incident::LinkDown => self.span([Action::Link(d, Down)], [Action::Link(d, Up)]),
            Incident::CableOut => self.span([cable(Down)], [cable(Up)]),
            Incident::Partition => self.partition(d),
            Incident::Maintenance => self.maintain_server(d),
            Incident::ScriptFailure => self.open_span(Action::Script(d, Down), Action::Script(d, Up)),
            Incident::Drain
            | Incident::ManualWeight
            | Incident::Diverge
            | Incident::ServiceDown
            | Incident::ServerCableOut => {
                self.add_for_server(incident, d);
            }
        }
    }

    fn add_for_server(&mut self, incident: Incident, d: Director) {
        // A planned schedule keeps the first server in service and never cuts connections.
        let is_planned = self.settings.is_on("planned");
        let s = self.rng.pick(&self.settings.servers()[usize::from(is_planned)..]);
        match incident {
            Incident::Drain => {
                let mode = if is_planned { DrainMode::Graceful } else { self.rng.pick(DrainMode::ALL) };
                self.open_span(Action::Drain(d, s, mode), Action::Undrain(d, s));
            }
            Incident::ManualWeight => {
                let weight = self.rng.pick(&[Some(0), Some(7), None]);
                self.after(0, [Action::Weight(d, s, weight)]);
            }
            Incident::Diverge => {
                let is_edit = self.rng.one_in(2);
                let change = |d| {
                    if is_edit {
                        Action::Weight(d, s, Some(7))
                    } else {
                        Action::Drain(d, s, DrainMode::Graceful)
                    }
                };
                if self.rng.one_in(3) {
                    let others = self.settings.directors().iter().filter(|other| **other != d);
                    self.span([change(d)], others.map(|other| change(*other)));
                } else {
                    self.after(0, [change(d)]);
                }
            }
            Incident::ServiceDown => self.open_span(Action::Service(s, Down), Action::Service(s, Up)),
            _ => self.span([Action::Cable(Node::Server(s), Down)], [Action::Cable(Node::Server(s), Up)]),
        }
    }

    fn maintain_server(&mut self, rebooted: Director) {
        let (server, directors) = (self.rng.pick(self.settings.servers()), self.settings.directors());
        let others: Vec<_> = directors.iter().copied().filter(|other| *other != rebooted).collect();
        let (lost, resuming) = (Node::Director(self.rng.pick(&others)), self.rng.pick(directors));

        let reboot_at = self.rng.pick(DURATIONS);
        let loss_at = reboot_at + self.rng.pick(DURATIONS);
        self.after(0, [Action::Evacuate(server)]);
        self.after(reboot_at, [Action::Host(HostOp::Reboot, rebooted)]);
        self.after(loss_at, [Action::Cable(lost, Down)]);
        self.after(loss_at + TAKEOVER_TIME, [Action::Cable(lost, Up)]);
        if !self.rng.one_in(3) {
            self.after(loss_at + TAKEOVER_TIME, [Action::Undrain(resuming, server)]);
        }
    }

    /// Changes one setting. The directors reload at different times.
    fn reconfigure(&mut self) {
        let settings = &self.settings;
        let may_change =
            |knob: &&Knob| has_reader(knob, settings) && !(knob.disruptive && settings.is_on("planned"));
        let knob = self.rng.pick(&KNOBS.iter().filter(may_change).collect::<Vec<_>>());
        let others: Vec<_> = knob.values.iter().copied().filter(|v| *v != settings.text(knob.name)).collect();
        let setting = Setting { knob, value: self.rng.pick(&others) };
        self.settings.set(setting);
        self.after(0, [Action::Set(setting)]);
        let programs = self.settings.programs();
        for director in self.settings.directors() {
            for program in knob.readers.iter().filter(|reader| programs.contains(reader)) {
                let delay = if self.rng.one_in(2) { 0 } else { self.rng.pick(DURATIONS) };
                let op = self.rng.pick(&[DaemonOp::Reload, DaemonOp::Hup]);
                self.after(delay, [Action::Daemon(op, *director, *program)]);
            }
        }
    }

    /// Cuts a director off from another one or from all hosts, in one direction or in both.
    fn partition(&mut self, director: Director) {
        let other = Some(self.rng.pick(self.settings.directors())).filter(|other| *other != director);
        let both = [(Some(director), other), (other, Some(director))];
        let cuts = self.rng.pick(&[&both[..1], &both[1..], &both, &both]);
        self.span(
            cuts.iter().map(|(a, b)| Action::Cut(*a, *b)),
            cuts.iter().map(|(a, b)| Action::Join(*a, *b)),
        );
    }

    fn after(&mut self, delay: u64, actions: impl IntoIterator<Item = Action>) {
        self.actions.extend(actions.into_iter().map(|action| (self.now + delay, action)));
    }

    fn span(&mut self, start: impl IntoIterator<Item = Action>, end: impl IntoIterator<Item = Action>) {
        let duration = self.rng.pick(DURATIONS);
        self.after(0, start);
        self.after(duration, end);
    }

    /// Adds an incident that sometimes has no end, so that the invariants are also checked while it lasts.
    fn open_span(&mut self, start: Action, end: Action) {
        let ends = !self.rng.one_in(3);
        self.span([start], ends.then_some(end));
    }
}

#[cfg(test)]
mod tests;
