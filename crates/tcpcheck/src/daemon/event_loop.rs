//! The daemon's state and main loop. It dispatches check outcomes, timers, signals and control requests.

use std::io;
use std::os::fd::OwnedFd;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use lvs_core::conf::Config;
use lvs_core::rate_limit::RateLimiter;
use lvs_core::runtime::daemon::dump_files::{Dump, DumpFiles};
use lvs_core::runtime::daemon::events::{DaemonEvent, DaemonRuntime};
use lvs_core::runtime::loaded_config::LoadedConfig;
use lvs_core::sys::clock;
use lvs_core::sys::poll::{Event, Interest};
use lvs_core::sys::process::pid1_init;
use lvs_core::sys::rtnl::Monitor as AddressMonitor;
use lvs_core::sys::run_dir;
use lvs_core::sys::signals::{ReceivedSignal, SignalCommand};
use lvs_core::time::Time;
use lvs_protocol::options_file::{RunningOptions, Scope};
use lvs_protocol::plan::KnownFindings;

use super::check_outcomes::patient_checks::PatientChecks;
use super::drains::sharing::Sharing;
use super::rules::checksums::ChecksumPublisher;
use super::rules::compare_rules_file::RulesFileReader;
use super::rules::retry_names::NameRetry;
use crate::allowed_scripts::Programs;
use crate::compat::dump;
use crate::config::run_file;
use crate::config::via_vip::all_vips;
use crate::control;
use crate::daemon::args::WatchArgs;
use crate::daemon::reload::Reload;
use crate::daemon::scale_out::sync_daemons::SyncDaemons;
use crate::daemon::served_vips_file::ServedFile;
use crate::engine::{Engine, FIRST_CALLER_TOKEN};
use crate::monitor::{EngineCommand, Monitor};
use crate::notify::Notifications;
use crate::passive::detector::Detector;
use crate::rules::Rules;
use crate::scale_out::announce_interface::Announcer;
use crate::scale_out::by_vip::LocalVips;
use crate::scale_out::sync_daemon_rules;
use crate::table::KernelTable;
use crate::table::debounce::Debounce;

const RUNTIME_EVENTS: u64 = FIRST_CALLER_TOKEN;
pub(super) const ADDRESSES: u64 = FIRST_CALLER_TOKEN + 1;
const SCRIPTS: u64 = FIRST_CALLER_TOKEN + 2;
const STOP_PIPE: u64 = FIRST_CALLER_TOKEN + 3;
pub(super) const RULES_FILE: u64 = FIRST_CALLER_TOKEN + 4;
pub(super) const RELAYS: u64 = FIRST_CALLER_TOKEN + 5;
pub(super) const NAMES: u64 = FIRST_CALLER_TOKEN + 6;

/// The delay before a failed write of a state file is retried. A full disk may have space again by then.
pub(super) const RETRY_DELAY: Duration = Duration::from_secs(1);

/// The running daemon.
pub(crate) struct Daemon {
    pub args: WatchArgs,
    /// `None` unless the daemon was started from the options file.
    pub(super) running_options: Option<RunningOptions>,
    /// What the next reload applies.
    pub(super) reload_scope: Scope,
    pub(super) loaded_config: Option<LoadedConfig>,
    pub(super) known_findings: KnownFindings,
    pub(super) dump_files: DumpFiles,
    /// The random seed that spreads the first attempts of the checks.
    pub(super) seed: u64,
    pub engine: Engine,
    pub monitor: Monitor,
    /// Present with `--share-drains`. It is dropped before the table's lock, for which a successor waits.
    pub(super) sharing: Option<Sharing>,
    /// The kernel's IPVS table, with `--ipvs`.
    pub table: Option<KernelTable>,
    /// The running table, with `--rules`.
    pub(super) rules: Option<Rules>,
    pub(super) rules_file: RulesFileReader,
    pub(super) name_retry: NameRetry,
    pub(super) checksums: ChecksumPublisher,
    pub(super) debounce: Debounce,
    pub(super) notify: Notifications,
    /// The control socket, metrics listener, signals and background reload.
    pub(super) runtime: DaemonRuntime<Reload>,
    /// The subscription to address changes, with `ha_suspend`, `--announce` or `--by-vip`.
    pub(super) addresses: Option<AddressMonitor>,
    /// The file from which vrrpd reads the served VIPs.
    pub(super) served: ServedFile,
    /// When to retry a failed write of the state file.
    pub(super) state_retry: Option<Time>,
    /// During an evacuation, when to test whether its command still runs.
    pub(super) evacuation_poll: Option<Time>,
    /// The VIPs that this host holds, with `--by-vip`.
    pub local_vips: Option<LocalVips>,
    /// Manages the VIPs on the `--announce` interface.
    pub announcer: Option<Announcer>,
    /// The kernel's connection sync daemons, with `--announce`.
    pub sync: SyncDaemons,
    /// Which virtual servers had their quorum when the table was last written.
    pub quorums: Vec<bool>,
    /// Limits the log lines about a shortage of descriptors.
    shortage_log: RateLimiter,
    /// Limits the log lines about checks that could not run.
    pub(super) inconclusive_log: RateLimiter,
    pub(super) excused_log: RateLimiter,
    /// Passive failure detection. `None` without `--ipvs`, or if it is disabled.
    pub(super) passive: Option<Detector>,
    pub(super) patient_checks: PatientChecks,
    /// Under the `keepalived` command, the pipe whose end stops this daemon.
    stop_pipe: Option<OwnedFd>,
    pub(super) programs: Arc<Programs>,
    pub(super) stop: bool,
}

impl Daemon {
    /// Creates the daemon without starting its checks. Fails if descriptors run out or the control socket cannot be created.
    pub(super) fn new(
        monitor: Monitor,
        table: Option<KernelTable>,
        mut rules: Option<Rules>,
        notify: Notifications,
        args: WatchArgs,
        seed: u64,
    ) -> io::Result<Self> {
        let engine = Self::engine_for(&monitor, &args)?;
        for scripts in notify.descriptors() {
            engine.watch(scripts, SCRIPTS, Interest::Read)?;
        }

        let socket = Self::socket_path(&args, table.as_ref())?;
        if let (Some(rules), Some(socket)) = (&mut rules, &socket) {
            rules.set_socket(std::path::absolute(socket)?);
        }
        let control = socket.map(|path| control::listen(&path, args.compatibility())).transpose()?.flatten();
        let mut runtime = DaemonRuntime::new(control, control::result, clock::now())?;
        if table.is_some() {
            runtime.watch_deletions(run_dir::LVS.path());
        }
        engine.watch(&runtime, RUNTIME_EVENTS, Interest::Read)?;

        let stop_pipe = Self::watch_stop_pipe(&engine)?;
        let announcer =
            args.announce.as_deref().map(Announcer::open).transpose().map_err(io::Error::other)?;
        let passive = table
            .as_ref()
            .filter(|_| args.uses_suspicion(std::env::var_os))
            .map(|_| Detector::new(announcer.is_some()));

        Ok(Self {
            checksums: ChecksumPublisher::new(&args),
            args,
            running_options: None,
            reload_scope: Scope::Config,
            loaded_config: None,
            known_findings: KnownFindings::default(),
            dump_files: DumpFiles::default(),
            seed,
            engine,
            monitor,
            sharing: None,
            table,
            rules,
            rules_file: RulesFileReader::default(),
            name_retry: NameRetry::Idle,
            debounce: Debounce::default(),
            notify,
            runtime,
            addresses: None,
            served: ServedFile::default(),
            state_retry: None,
            evacuation_poll: None,
            local_vips: None,
            announcer,
            sync: SyncDaemons::default(),
            quorums: Vec::new(),
            shortage_log: RateLimiter::default(),
            inconclusive_log: RateLimiter::default(),
            excused_log: RateLimiter::default(),
            passive,
            patient_checks: PatientChecks::default(),
            stop_pipe,
            programs: Arc::default(),
            stop: false,
        })
    }

    fn watch_stop_pipe(engine: &Engine) -> io::Result<Option<OwnedFd>> {
        let stop_pipe = pid1_init::take_stop_pipe();
        if let Some(pipe) = &stop_pipe {
            engine.watch(pipe, STOP_PIPE, Interest::Read)?;
            // The pipe also reports the parent's death. That signal would come too early, and can look like a stop request.
            nix::sys::prctl::set_pdeathsig(None)?;
        }
        Ok(stop_pipe)
    }

    fn socket_path(args: &WatchArgs, table: Option<&KernelTable>) -> io::Result<Option<PathBuf>> {
        Ok(match (&args.socket, table) {
            (Some(path), _) => Some(path.clone()),
            (None, Some(table)) => Some(run_file(table.owner.place, ".sock")?),
            (None, None) => None,
        })
    }

    fn engine_for(monitor: &Monitor, args: &WatchArgs) -> io::Result<Engine> {
        let mut engine = Engine::new(monitor.checks().count())?;
        engine.waits.set_limit(monitor.shortest_suspect_after());
        engine.set_vips(all_vips(monitor.config()));
        engine.set_files(&monitor.files(), args.compatibility());
        engine.set_bird_socket(args.bird_socket.as_deref());
        engine.set_bfd_sessions(&monitor.bfd_sessions());
        Ok(engine)
    }

    /// Sets the programs that checks and notifications may run.
    pub(crate) fn set_programs(&mut self, programs: Programs) {
        let programs = Arc::new(programs);
        self.engine.set_programs(Arc::clone(&programs));
        self.notify.set_programs(Arc::clone(&programs));
        self.programs = programs;
    }

    /// Starts and stops checks.
    pub(crate) fn execute(&mut self, commands: Vec<EngineCommand>) {
        for command in commands {
            match command {
                EngineCommand::Stop(check) => self.engine.stop(check),
                EngineCommand::Start(check, due) => {
                    if let Some(c) = self.monitor.check(check) {
                        self.engine.set_task(check, Arc::clone(&c.key.task), c.state.timeout());
                        self.engine.schedule(check, due);
                    }
                }
            }
        }
    }

    /// Returns the active configuration.
    pub(crate) fn config(&self) -> &Config {
        self.monitor.config()
    }

    /// Runs the event loop until the daemon is stopped, and returns the exit status. Fails only if epoll fails.
    pub(crate) fn run(&mut self) -> io::Result<u8> {
        self.watch_evacuation(clock::now());
        self.start_up();
        // The start may have requested a reload.
        self.handle_runtime_events();
        let (mut done, mut events) = (Vec::new(), Vec::new());
        while !self.stop {
            let until = [
                self.monitor.deadline(),
                self.changes_due(),
                self.rules.as_ref().and_then(Rules::edits_due),
                self.rules_file.deadline(),
                self.name_retry.deadline(),
                self.table.as_ref().map(|t| t.next_resync),
                self.notify.deadline(),
                self.local_vips.as_ref().and_then(LocalVips::deadline),
                self.runtime.deadline(),
                self.served.due,
                self.checksums.due,
                self.evacuation_poll,
                self.state_retry,
                self.passive.as_ref().map(|passive| passive.deadline(&self.engine)),
            ];
            self.engine.run_once(until.into_iter().flatten().min(), &mut done, &mut events)?;
            done.drain(..).for_each(|ended| self.handle_outcome(ended));
            events.drain(..).for_each(|event| self.handle_event(event));
            self.handle_timers(clock::now());
        }
        self.shut_down();
        Ok(0)
    }

    pub(super) fn reconcile_sync_daemons(&mut self) {
        self.sync
            .reconcile(sync_daemon_rules::wanted(self.monitor.config()).filter(|_| self.announcer.is_some()));
    }

    pub(super) fn set_timeouts(&mut self) {
        let wanted = self.monitor.config().global.timeouts.map(|t| *t);
        if let Some(table) = &mut self.table {
            table.set_timeouts(wanted);
        }
    }

    fn handle_timers(&mut self, now: Time) {
        self.monitor.tick(now);
        if self.changes_due().is_some_and(|due| due <= now) {
            self.adopt_edits_before_write(None, now);
            self.apply_changes(now);
        }
        if self.local_vips.as_mut().is_some_and(|local_vips| local_vips.tick(now)) {
            self.rewrite_table(now);
        }

        if self.runtime.deadline().is_some_and(|due| due <= now) {
            self.handle_runtime_events();
        }

        if self.served.due.is_some_and(|due| due <= now) {
            self.publish_served(now);
        }
        if self.checksums.due.is_some_and(|due| due <= now) {
            self.publish_checksums(now);
        }
        if self.evacuation_poll.is_some_and(|due| due <= now) {
            self.watch_evacuation(now);
        }
        if self.state_retry.is_some_and(|due| due <= now) {
            self.save_state(now);
        }

        if let Some(passive) = &mut self.passive {
            passive.tick(&mut self.monitor, &mut self.engine, now);
        }
        if self.notify.deadline().is_some_and(|due| due <= now) {
            self.notify.reap(now);
        }

        if self.rules.as_ref().and_then(Rules::edits_due).is_some_and(|due| due <= now) {
            self.apply_stored_edits(now);
        }
        if self.rules_file.deadline().is_some_and(|due| due <= now) {
            self.finish_file_comparison(now);
        }
        if self.name_retry.deadline().is_some_and(|due| due <= now) {
            self.retry_names(now);
        }
        if self.table.as_ref().is_some_and(|table| table.next_resync <= now) {
            match self.rules {
                Some(_) => self.resync_under_lock(now),
                None => self.resync(now),
            }
        }

        if self.engine.take_shortage() && self.shortage_log.pass(now).is_some() {
            let limit = self.engine.limit();
            log::warn!("checks wait for a descriptor: at most {limit} at once; raise LimitNOFILE");
        }
        // Without --ipvs, the daemon exits when the reader of its events closes the pipe.
        self.stop |= self.notify.is_closed() && self.table.is_none();
    }

    fn handle_event(&mut self, event: Event) {
        match event.token {
            ADDRESSES => self.addresses_changed(),
            SCRIPTS => self.notify.reap(clock::now()),
            RULES_FILE => self.finish_file_comparison(clock::now()),
            NAMES => self.finish_name_retry(clock::now()),
            RELAYS => self.receive_drains(clock::now()),
            STOP_PIPE => {
                log::info!("keepalived is shutting down: stopping");
                self.stop = true;
            }
            _ => self.handle_runtime_events(),
        }
    }

    /// Handles all pending signals, control requests and reload results.
    pub(super) fn handle_runtime_events(&mut self) {
        while let Some(call) = self.runtime.next(clock::now()) {
            match call {
                DaemonEvent::Signal(signal) => self.handle_signal(signal),
                DaemonEvent::Request(request) => self.serve(&request),
                DaemonEvent::Metrics => {
                    let text = self.metrics();
                    self.runtime.send_metrics(clock::now(), text);
                }
                DaemonEvent::Read => self.start_reload(),
                DaemonEvent::Config(read) => {
                    let result = self.reload(read, clock::now());
                    self.runtime.reloaded(&result);
                }
                DaemonEvent::Deleted => self.restore_files(),
            }
        }
        // The runtime discards a request whose client has timed out, but its connection still leads here.
        if let Some(rules) = &mut self.rules {
            rules.schedule_stored_edits(clock::now());
        }
    }

    fn handle_signal(&mut self, signal: ReceivedSignal) {
        match signal.command() {
            // vrrpd may have received the same signal, and needs the IPVS table until the VIPs have moved.
            SignalCommand::Stop if self.stop_pipe.is_some() && !signal.by_parent => {
                log::info!("{signal}: running until keepalived and its vrrpd have stopped");
            }
            SignalCommand::Stop => {
                log::info!("{signal}: stopping");
                self.stop = true;
            }
            SignalCommand::Reload => self.runtime.request_reload(None),
            SignalCommand::Data if self.table.is_some() => {
                self.dump_files.write(signal, Dump::CheckData, &dump::check_data(&self.monitor));
            }
            SignalCommand::Data
            | SignalCommand::Stats
            | SignalCommand::StatsClear
            | SignalCommand::Json
            | SignalCommand::Nothing => {
                log::info!("{signal}: nothing to do; 'tcpcheck status' shows the state of the servers");
            }
        }
    }
}
