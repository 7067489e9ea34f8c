//! The event loop and the state that it owns.
//!
//! Expired timers run first, advertisements before all others. Work on the host can take long, so it runs in short steps
//! in between.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::time::Duration;

use lvs_core::compatibility::Compatibility;
use lvs_core::runtime::daemon::dump_files::DumpFiles;
use lvs_core::runtime::daemon::events::DaemonRuntime;
use lvs_core::runtime::loaded_config::LoadedConfig;
use lvs_core::runtime::notify::startup_shutdown::LifecycleScripts;
use lvs_core::sys::clock;
use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::sys::process::pid1_init;
use lvs_core::sys::signals::ReceivedSignal;
use lvs_core::time::{Time, earliest};
use lvs_protocol::options_file::Scope;
use lvs_protocol::plan::Settings;

use crate::config::{ConfigSource, RealtimeConfig};
use crate::daemon::reload::Reload;
use crate::daemon::sync_group_events::GroupChanges;
use crate::host::reconciler::Reconciler;
use crate::host::sockets::network_io::NetworkIo;
use crate::instance::{Deadlines, Instance, OwnerId};
use crate::maintenance::Maintenance;
use crate::notify::delivery_queue::NotifyQueue;
use crate::notify::exit_wait::{ExitWait, Progress};
use crate::peers::{Departure, Handover, ImpliedSync};
use crate::process::realtime::Realtime;
use crate::process::vrid_lock::VridLocks;
use crate::protocol::event::{Input, State};
use crate::record::Recording;
use crate::report;
use crate::split_brain::Detector;
use crate::track::watch::TrackWatcher;

/// The process was stalled if it misses a router's deadline by more than this, or takes longer to handle events.
const STALL_THRESHOLD: Duration = Duration::from_millis(2);

/// The VRRP daemon. It owns the instances and the state of each feature, and routes events between them.
pub struct Daemon<S> {
    pub(super) source: S,
    pub(super) loaded_config: Option<LoadedConfig>,
    /// The summary of the loaded configuration, for `check --plan`.
    pub(super) settings: Settings,
    pub(super) dump_files: DumpFiles,
    pub(super) dumped_settings: serde_json::Value,
    pub(super) poll: Poll,
    pub(super) process: ProcessState,
    pub(super) instances: Vec<Instance>,
    /// The deadlines of `instances`, at the same indices.
    pub(super) deadlines: Vec<Deadlines>,
    pub(super) groups: GroupChanges,
    pub(super) network: NetworkIo,
    pub(super) reconciler: Reconciler,
    pub(super) maintenance: Maintenance,
    pub(super) watch: TrackWatcher,
    pub(super) handover: Handover,
    /// Present with `--vip`, which configures exactly one instance.
    pub(super) implied_sync: Option<ImpliedSync>,
    pub(super) split_brain: Detector,
    /// Signals, control socket, metrics listener, systemd notifications and the thread that reads the configuration.
    pub(crate) runtime: DaemonRuntime<Reload<S>>,
    pub(super) notify_queue: NotifyQueue,
    pub(super) recording: Recording,
    pub(super) vrid_locks: VridLocks,
}

/// The lifecycle state of the process.
pub(super) struct ProcessState {
    pub(super) compatibility: Compatibility,
    pub(super) realtime: Realtime,
    /// The startup and shutdown scripts.
    pub(super) lifecycle_scripts: LifecycleScripts,
    /// True if a router has changed state since the last status update to systemd.
    pub(super) state_changed: bool,
    /// What the next reload applies.
    pub(super) reload_scope: Scope,
    /// The result of a reload. It is reported once the host is in the new state.
    pub(super) reload_result: Option<anyhow::Result<String>>,
    /// The VIPs that reloads have removed, the latest first.
    pub(super) removed_vips: Vec<IpAddr>,
    pub(super) stopping: bool,
    /// A release or a stop that waits for the connections to be copied.
    pub(super) delayed: Option<Departure>,
    /// The `--copy-timeout` of each master whose release waits for the copy.
    pub(super) copy_timeouts: BTreeMap<OwnerId, Duration>,
    /// The time and the signal of the last stop request.
    pub(super) last_stop: Option<(Time, ReceivedSignal)>,
}

impl ProcessState {
    pub(super) fn new(
        compatibility: Compatibility,
        lifecycle_scripts: LifecycleScripts,
        realtime: RealtimeConfig,
    ) -> Self {
        Self {
            compatibility,
            lifecycle_scripts,
            realtime: Realtime::new(realtime),
            state_changed: true,
            reload_scope: Scope::Config,
            reload_result: None,
            removed_vips: Vec::new(),
            stopping: false,
            delayed: None,
            copy_timeouts: BTreeMap::new(),
            last_stop: None,
        }
    }
}

/// The source of a poll event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wakeup {
    /// A signal, control request, metrics request or finished configuration read.
    Runtime,
    HostChange,
    TrackChange,
    ScriptEnd,
    Handover,
    SplitBrain,
    Routes,
    /// A packet on the socket with this [key](crate::host::sockets::vrrp_sockets::VrrpSocket::key).
    Packet(u64),
}

impl Wakeup {
    /// All sources except packets. The index is the poll token.
    const NON_PACKET: [Self; 7] = [
        Self::Runtime,
        Self::HostChange,
        Self::TrackChange,
        Self::ScriptEnd,
        Self::Handover,
        Self::SplitBrain,
        Self::Routes,
    ];
    /// The first poll token of the VRRP sockets.
    const FIRST_SOCKET_TOKEN: u64 = 7;

    pub(super) fn token(self) -> u64 {
        match self {
            Self::Packet(key) => Self::FIRST_SOCKET_TOKEN + key,
            other => (0..).zip(Self::NON_PACKET).find(|(_, w)| *w == other).map_or(0, |(token, _)| token),
        }
    }

    fn of(token: u64) -> Self {
        let other = (0..).zip(Self::NON_PACKET).find(|(at, _)| *at == token);
        other.map_or(Self::Packet(token.saturating_sub(Self::FIRST_SOCKET_TOKEN)), |(_, wakeup)| wakeup)
    }
}

impl<S: ConfigSource> Daemon<S> {
    /// Runs the event loop until a stop was requested and all instances have stopped.
    ///
    /// # Errors
    /// Polling fails.
    pub fn run(&mut self) -> io::Result<()> {
        let mut events = Vec::new();
        while !self.finished() {
            self.poll.wait(earliest([self.deadline(), self.next_step()]), &mut events)?;
            let polled = clock::now();
            self.recover_from_stall();
            for event in &events {
                self.wake(Wakeup::of(event.token));
            }
            let now = clock::now();
            // An event such as a reload can block in the kernel while advertisements arrive.
            if now - polled > STALL_THRESHOLD && self.router_deadline().is_some_and(|due| due <= now) {
                self.drain_sockets();
            }
            self.run_router_timers(now);
            self.tick(now);
            self.work();
            self.remove_stopped();
            self.finish_reload();
        }
        self.handover.end(&mut self.network);
        self.update_sync_daemons();
        self.reconciler.shut_down(&mut self.network);
        // Under the `keepalived` command, tcpcheck may now clear the IPVS table.
        drop(pid1_init::take_stop_pipe());
        self.finish_notifications()?;
        self.process.lifecycle_scripts.run_shutdown();
        Ok(())
    }

    /// Delivers the last events and gives their scripts time. They may query the daemon, so it still answers requests.
    fn finish_notifications(&mut self) -> io::Result<()> {
        let (mut poll, mut events) = (Poll::new()?, Vec::new());
        poll.add(&self.runtime, Wakeup::Runtime.token(), Interest::Read)?;
        poll.add(&self.notify_queue.notifier, Wakeup::ScriptEnd.token(), Interest::Read)?;
        self.notify_queue.deliver_all();
        let mut wait = ExitWait::new(self.process.compatibility.terminates_scripts_at_stop(), clock::now());
        while let Some(until) = wait.until(self.notify_queue.notifier.progress(), clock::now()) {
            let timers = [Some(until), self.runtime.deadline(), self.notify_queue.notifier.deadline()];
            poll.wait(earliest(timers), &mut events)?;
            self.handle_runtime_events();
            self.notify_queue.notifier.process_events(clock::now());
        }
        if self.notify_queue.notifier.progress() != Progress::Done {
            log::warn!("notify scripts are still running: sending them SIGTERM");
        }
        Ok(())
    }

    fn finished(&self) -> bool {
        let has_ended = |i: &Instance| i.router.state() == State::Stopped && i.work.is_empty();
        let ended = self.process.stopping && self.instances.iter().all(has_ended);
        ended && !self.handover.is_handing_over()
    }

    /// If the process was stalled past a router's deadline, reads all queued advertisements before any timer fires. A backup
    /// must not take over from a master whose advertisements are waiting in its socket.
    fn recover_from_stall(&mut self) {
        let late = self.router_deadline().map_or(Duration::ZERO, |due| clock::now() - due);
        if late <= STALL_THRESHOLD {
            return;
        }
        self.process.realtime.on_late_timer(late);
        for at in 0..self.instances.len() {
            self.instances[at].work.on_stall(late, clock::now());
            self.update_deadlines(at);
        }
        self.drain_sockets();
    }

    /// Fires the router timers that have expired.
    fn run_router_timers(&mut self, now: Time) {
        for at in 0..self.instances.len() {
            if self.deadlines[at].router.is_some_and(|due| due <= now) {
                self.send_deferred_advert(at, Some(now));
                self.handle_input(at, Input::Tick, now);
            }
        }
    }

    /// Returns when the next timer of any router or subsystem is due. Queued host changes pause at that time.
    pub(super) fn deadline(&self) -> Option<Time> {
        earliest([self.router_deadline(), self.tick_deadline()])
    }

    /// Returns the time at which [`Self::tick`] is due.
    fn tick_deadline(&self) -> Option<Time> {
        earliest([
            self.network.deadline(),
            self.handover.deadline(),
            self.implied_sync.as_ref().and_then(ImpliedSync::deadline),
            self.split_brain.deadline(),
            self.watch.deadline(),
            self.notify_queue.notifier.deadline(),
            self.runtime.deadline(),
        ])
    }

    fn router_deadline(&self) -> Option<Time> {
        self.deadlines.iter().filter_map(|due| due.router).min()
    }

    /// Refreshes the cached deadlines after an instance has changed.
    pub(super) fn update_deadlines(&mut self, at: usize) {
        self.deadlines[at] = self.instances[at].deadlines();
    }

    fn wake(&mut self, wakeup: Wakeup) {
        match wakeup {
            Wakeup::Runtime => self.handle_runtime_events(),
            Wakeup::HostChange => self.read_link_changes(),
            Wakeup::TrackChange => self.take_track_changes(),
            Wakeup::ScriptEnd => self.notify_queue.notifier.process_events(clock::now()),
            Wakeup::Handover => self.receive_handover(clock::now()),
            Wakeup::SplitBrain => self.receive_split_brain(),
            Wakeup::Routes => self.reconciler.poll_routes(clock::now()),
            Wakeup::Packet(key) => self.receive(key),
        }
    }

    /// Runs the expired timers of all subsystems. Router timers and queued host changes are handled separately.
    fn tick(&mut self, now: Time) {
        self.tick_network(now);
        self.tick_safeguards(now);
        self.handover.update_role(&self.instances);
        if self.handover.deadline().is_some_and(|due| due <= now) {
            self.handover.tick(&self.instances, |i| self.split_brain.has_conflict(i), &mut self.network, now);
            self.update_sync_daemons();
            self.apply_handover_inputs(now);
            match self.process.delayed.take() {
                Some(Departure::Release | Departure::TimedRelease(_)) => self.apply_maintenance(None, now),
                Some(Departure::Stop) => self.stop_after_copy(now),
                None => {}
            }
        }
        if self.split_brain.deadline().is_some_and(|due| due <= now) {
            self.tick_split_brain(now);
        }
        if self.runtime.deadline().is_some_and(|due| due <= now) {
            self.handle_runtime_events();
        }
        if std::mem::take(&mut self.process.state_changed) {
            let states = self.instances.iter().map(|i| i.router.state().name());
            self.runtime.systemd.status(|| report::summary(states));
        }
        if self.watch.deadline().is_some_and(|due| due <= now) {
            self.take_track_changes();
        }
        if self.notify_queue.notifier.deadline().is_some_and(|due| due <= now) {
            self.notify_queue.notifier.process_events(now);
        }
    }
}
