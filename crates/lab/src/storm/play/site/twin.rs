//! One of the two copies of a site.

use std::fs;
use std::time::Duration;

use lvs_core::sys::clock;
use lvs_core::time::Time;

use super::advertisements::Advertisements;
use super::clients::Clients;
use super::recorder::{Recorder, Recording};
use super::{state, surroundings};
use crate::storm::compare::{Observation, Topic};
use crate::storm::plan::config::outage_file;
use crate::storm::plan::{
    Action, DaemonOp, Director, HostOp, Instance, Node, Program, Settings, SiteOp, Software, Tracking, UpDown,
};
use crate::storm::play::Cluster;
use crate::storm::play::journal::Journal;
use crate::storm::play::process::Process;
use crate::{SECONDS, pause};

/// A site has settled when nothing has happened for this long. It is longer than the master down interval, and than the 5 s
/// for which keepalived waits for a child that does not stop.
const QUIET_TIME: Duration = Duration::from_millis(5200);
/// The additional time that a periodic check may need to notice a change.
const DETECTION_TIME: Duration = Duration::from_secs(4);
/// The default of `startup_script_timeout`.
const STARTUP_SCRIPT_TIMEOUT: Duration = Duration::from_secs(10);
/// The time after which a site that never settles is observed anyway.
const STEP_TIMEOUT: Duration = Duration::from_secs(40);
/// The time that a container's entry point leaves between SIGTERM and its own exit.
const CONTAINER_GRACE: Duration = Duration::from_millis(500);

pub(super) struct Twin {
    recording: Recording,
    _recorders: Vec<Recorder>,
    advertisements: Advertisements,
    clients: Clients,
    /// True once the first VIP was added by hand to a host that did not have it.
    has_stray_vip: bool,
    cluster: Cluster,
}

impl Twin {
    /// Boots the site. keepalived is not started.
    pub(super) fn new(settings: &Settings, journal: Journal) -> Self {
        let recording = Recording::new(journal.clone());
        let cluster = Cluster::with_journal(settings, journal);
        let prepare = |id: &Director| {
            let host = &cluster.directors[id].host;
            surroundings::prepare(host, Node::Director(*id), settings);
            Recorder::start(host, Node::Director(*id), settings, &recording)
        };
        let recorders = settings.directors().iter().map(prepare).collect();
        let advertisements = Advertisements::watch(cluster.network.switch());
        Self {
            recording,
            _recorders: recorders,
            advertisements,
            clients: Clients::new(&cluster),
            has_stray_vip: false,
            cluster,
        }
    }

    pub(super) fn settings(&self) -> &Settings {
        &self.cluster.expected.settings
    }

    /// Applies an action and waits until the site is quiet.
    pub(super) fn take_step(&mut self, action: &Action) -> Observation {
        pause(self.advertisements.time_to_gap());
        let start = clock::now();
        self.apply(action);
        match action {
            Action::Set(_) => return Observation::default(),
            Action::Site(SiteOp::Test, _) => {}
            _ => self.settle(start, action),
        }
        let mut observation = Observation { events: self.recording.take_events(start), ..Default::default() };
        for (id, director) in &self.cluster.directors {
            observation.state.extend(state::read(&director.host, Node::Director(*id), self.settings()));
        }
        observation.state.extend(self.recording.contexts());
        let Cluster { hosts, expected, .. } = &self.cluster;
        observation.state.extend(hosts[&Node::Client].on_net(|| self.clients.observe(&expected.settings)));
        self.has_stray_vip |= matches!(action, Action::Site(SiteOp::AddVip, _))
            && observation.events.iter().any(|event| event.key.topic == Topic::Move);
        if self.has_stray_vip && self.settings().uses_vmac(Instance::A) {
            // Several MAC addresses answer for this VIP, and under both programs the client ends up with a random one.
            let target = format!("{}:", Instance::A.vip());
            observation.state.retain(|key, _| key.host != Node::Client || !key.subject.starts_with(&target));
        }
        observation
    }

    fn settle(&mut self, start: Time, action: &Action) {
        let settings = self.settings();
        let silence = match action {
            Action::Service(..) => DETECTION_TIME,
            Action::Link(..) | Action::Cable(..) if !settings.services().is_empty() => DETECTION_TIME,
            Action::Script(..) | Action::Site(SiteOp::Publish | SiteOp::Uninstall, _)
                if settings.tracking() != Tracking::Off =>
            {
                DETECTION_TIME
            }
            Action::Daemon(DaemonOp::Start, ..) | Action::Site(SiteOp::Restart, _)
                if settings.is_on("lifecycle") && settings.text("hook") == "endless" =>
            {
                STARTUP_SCRIPT_TIMEOUT
            }
            _ => Duration::ZERO,
        };
        // Checks that leave from a VIP change their result whenever it moves.
        let quiet = if settings.is_on("bindto") { QUIET_TIME + DETECTION_TIME } else { QUIET_TIME };
        let earliest = clock::now() + silence;
        loop {
            self.settings().directors().iter().for_each(|id| self.watch(*id));
            let end = (self.recording.last_activity().max(earliest) + quiet).min(start + STEP_TIMEOUT);
            if clock::now() >= end {
                return;
            }
            pause(end.since(clock::now()).min(SECONDS));
        }
    }

    /// Records the new log lines of a director's keepalived, and its exit.
    fn watch(&mut self, id: Director) {
        let (node, processes) = (Node::Director(id), &mut self.cluster.director(id).processes);
        let Some(process) = processes.get_mut(&Program::Vrrpd) else { return };
        let exit = (!process.is_running()).then(|| (clock::now(), process.exit_status()));
        process.flush_log().iter().for_each(|line| self.recording.add_log_line(node, line));
        if let Some((at, status)) = exit {
            self.recording.add(at, Topic::Exit.key(node, "keepalived"), format!("status {status}"));
            processes.clear();
        }
    }

    fn apply(&mut self, action: &Action) {
        self.cluster.apply(action);
        match *action {
            Action::Daemon(DaemonOp::Stop, id, _) => self.wait_for_exit(id),
            Action::Daemon(DaemonOp::Start, id, _) => {
                // On a busy machine, a start can take longer than the quiet time.
                self.cluster
                    .director(id)
                    .processes
                    .values_mut()
                    .for_each(|process| process.wait_until_logged("\n"));
            }
            Action::Service(server, state) => {
                for director in self.cluster.directors.values() {
                    let text = if state == UpDown::Down { "down" } else { "" };
                    fs::write(director.host.path(&outage_file(server)), text)
                        .expect("a writable work directory");
                }
            }
            Action::Host(HostOp::Replug, id) => {
                surroundings::mark_packets(&self.cluster.directors[&id].host, self.settings());
            }
            Action::Site(op, id) => self.operate(op, id),
            _ => {}
        }
    }

    fn operate(&mut self, op: SiteOp, id: Director) {
        let settings = self.settings().clone();
        let director = self.cluster.director(id);
        let process = director.processes.get_mut(&Program::Vrrpd);
        match (op, process) {
            (SiteOp::Restart, _) => {
                self.apply(&Action::Daemon(DaemonOp::Stop, id, Program::Vrrpd));
                self.apply(&Action::Daemon(DaemonOp::Start, id, Program::Vrrpd));
            }
            (SiteOp::Abort, Some(process)) => {
                process.terminate();
                pause(CONTAINER_GRACE);
                let pids: Vec<_> = state::pids(&director.host).map(|pid| pid.to_string()).collect();
                director.host.sh(&format!("kill -KILL {}", pids.join(" ")));
                // Whether keepalived had exited by then is a race.
                director.processes.clear();
            }
            (SiteOp::Orphan, Some(process)) => {
                process.kill();
                self.wait_for_exit(id);
            }
            (SiteOp::Dump, Some(process)) => process.request_dumps(),
            (SiteOp::Test, _) => {
                let output = director.host.run(&format!("{} -t", director.keepalived_command()));
                let verdict = if output.status == 0 { "accepted" } else { "refused" };
                if director.software == Software::Original {
                    self.recording.add(
                        clock::now(),
                        Topic::Context.key(Node::Director(id), "test"),
                        output.stderr.clone(),
                    );
                }
                self.cluster.journal.note(output.to_string());
                self.recording.add(clock::now(), Topic::Exit.key(Node::Director(id), "test"), verdict.into());
            }
            _ => surroundings::disturb(op, &director.host, Node::Director(id), &settings),
        }
    }

    fn wait_for_exit(&mut self, id: Director) {
        let deadline = clock::now() + STEP_TIMEOUT;
        let process = self.cluster.director(id).processes.get(&Program::Vrrpd);
        while process.is_some_and(Process::is_running) && clock::now() < deadline {
            pause(SECONDS / 20);
        }
        self.watch(id);
    }
}
