//! The daemon's state and main loop. It dispatches check outcomes, timers, signals and control requests.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::anyhow;
use lvs_core::conf::Config;
use lvs_core::conf::findings::report::pluralize;
use lvs_core::conf::model::FlushOnStop;
use lvs_core::ipvs::sysctl_advice::{self, Setting};
use lvs_core::ipvs::table::Table;
use lvs_core::rate_limit::RateLimiter;
use lvs_core::runtime::daemon::control_socket::Request;
use lvs_core::runtime::daemon::events::{DaemonEvent, DaemonRuntime};
use lvs_core::runtime::loaded_config::LoadedConfig;
use lvs_core::runtime::ownership::table_owner;
use lvs_core::sys::clock;
use lvs_core::sys::poll::{Event, Interest};
use lvs_core::sys::process::memory;
use lvs_core::sys::rtnl::Monitor as AddressMonitor;
use lvs_core::sys::signals::{ReceivedSignal, SignalCommand};
use lvs_core::sys::sysctl::{self, Key};
use lvs_core::time::Time;

use crate::allowed_scripts::Programs;
use crate::config::run_file;
use crate::config::via_vip::all_vips;
use crate::control::drain_request::DrainRequest;
use crate::control::{self, requests};
use crate::daemon::args::WatchArgs;
use crate::daemon::conn_sync::SyncDaemons;
use crate::daemon::hash_slots;
use crate::daemon::reload::PreparedReload;
use crate::daemon::served_vips_file::ServedFile;
use crate::drain::drain_list::DrainList;
use crate::engine::{Engine, FIRST_CALLER_TOKEN};
use crate::log_lines::LogLines;
use crate::monitor::{EngineCommand, Monitor};
use crate::notify::Notifications;
use crate::passive::detector::Detector;
use crate::scale_out::announce_interface::Announcer;
use crate::scale_out::by_vip::LocalVips;
use crate::scale_out::conn_sync;
use crate::table::debounce::Debounce;
use crate::table::{KernelTable, state_file};

const RUNTIME_EVENTS: u64 = FIRST_CALLER_TOKEN;
pub(super) const ADDRESSES: u64 = FIRST_CALLER_TOKEN + 1;
const SCRIPTS: u64 = FIRST_CALLER_TOKEN + 2;

/// The delay before a failed write of a state file is retried. A full disk may have space again by then.
pub(super) const RETRY_DELAY: Duration = Duration::from_secs(1);

/// The running daemon.
pub(crate) struct Daemon {
    pub args: WatchArgs,
    pub(super) loaded_config: Option<LoadedConfig>,
    /// The random seed that spreads the first attempts of the checks.
    pub(super) seed: u64,
    pub engine: Engine,
    pub monitor: Monitor,
    /// The kernel's IPVS table, with `--ipvs`.
    pub table: Option<KernelTable>,
    pub(super) debounce: Debounce,
    pub(super) notify: Notifications,
    /// The control socket, metrics listener, signals and background reload.
    pub(super) runtime: DaemonRuntime<PreparedReload>,
    /// The subscription to address changes, with `ha_suspend`, `--announce` or `--by-vip`.
    pub(super) addresses: Option<AddressMonitor>,
    /// The file from which vrrpd reads the served VIPs.
    pub(super) served: ServedFile,
    /// When to retry a failed write of the state file.
    state_retry: Option<Time>,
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
    /// Passive failure detection. `None` without `--ipvs`, or if it is disabled.
    pub(super) passive: Option<Detector>,
    pub(super) stop: bool,
}

impl Daemon {
    /// Creates the daemon without starting its checks. Fails if descriptors run out or the control socket cannot be created.
    pub(crate) fn new(
        monitor: Monitor,
        table: Option<KernelTable>,
        notify: Notifications,
        args: WatchArgs,
        seed: u64,
    ) -> io::Result<Self> {
        let mut engine = Engine::new(monitor.checks().count())?;
        engine.set_vips(all_vips(monitor.config()));
        engine.set_files(&monitor.files());
        engine.set_bird_socket(args.bird_socket.as_deref());
        engine.set_bfd_sessions(&monitor.bfd_sessions());
        for scripts in notify.descriptors() {
            engine.watch(scripts, SCRIPTS, Interest::Read)?;
        }
        let socket = match (&args.socket, &table) {
            (Some(path), _) => Some(path.clone()),
            (None, Some(table)) => Some(run_file(table.owner.place, ".sock")?),
            (None, None) => None,
        };
        let control = socket.map(|path| control::listen(&path)).transpose()?;
        let mut runtime = DaemonRuntime::new(control, control::result, clock::now())?;
        if table.is_some() {
            runtime.watch_deletions(Path::new(table_owner::RUN_DIR));
        }
        engine.watch(&runtime, RUNTIME_EVENTS, Interest::Read)?;
        let announcer =
            args.announce.as_deref().map(Announcer::open).transpose().map_err(io::Error::other)?;
        let passive =
            table.as_ref().filter(|_| args.uses_suspicion(std::env::var_os)).map(|_| Detector::new());
        Ok(Self {
            args,
            loaded_config: None,
            seed,
            engine,
            monitor,
            table,
            debounce: Debounce::default(),
            notify,
            runtime,
            addresses: None,
            served: ServedFile::default(),
            state_retry: None,
            local_vips: None,
            announcer,
            sync: SyncDaemons::default(),
            quorums: Vec::new(),
            shortage_log: RateLimiter::default(),
            inconclusive_log: RateLimiter::default(),
            passive,
            stop: false,
        })
    }

    /// Sets the programs that checks and notifications may run.
    pub(crate) fn set_programs(&mut self, programs: Programs) {
        let programs = Arc::new(programs);
        self.engine.set_programs(Arc::clone(&programs));
        self.notify.set_programs(programs);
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
        self.start_up();
        let (mut done, mut events) = (Vec::new(), Vec::new());
        while !self.stop {
            let until = [
                self.monitor.deadline(),
                self.changes_due(),
                self.table.as_ref().map(|t| t.next_resync),
                self.notify.deadline(),
                self.local_vips.as_ref().and_then(LocalVips::deadline),
                self.runtime.deadline(),
                self.served.due,
                self.state_retry,
                self.passive.as_ref().map(Detector::deadline),
            ];
            self.engine.run_once(until.into_iter().flatten().min(), &mut done, &mut events)?;
            done.drain(..).for_each(|ended| self.handle_outcome(ended));
            events.drain(..).for_each(|event| self.handle_event(event));
            self.handle_timers(clock::now());
        }
        self.shut_down();
        Ok(0)
    }

    pub(super) fn start_up(&mut self) {
        let now = clock::now();
        self.notify.configure(self.monitor.config());
        self.args.metrics_listen.into_iter().for_each(|address| self.runtime.listen_for_metrics(address));
        self.set_timeouts();
        self.watch_addresses(now);
        self.begin_announcing();
        self.defer_new_mh_services(now);
        self.reconcile_sync_daemons();
        self.log_removed_services();
        self.apply_changes(now);
        if let Some(table) = &mut self.table {
            table.next_resync = now + table.interval;
        }
        self.save_state(now);
        self.warn_about_sysctls();
        memory::trim();
        memory::drop_code_pages();
        let (checks, services) = (self.monitor.checks().count(), self.monitor.all_keys().count());
        log::info!(
            "watching {} with {}, {} at once",
            pluralize(services, "service"),
            pluralize(checks, "check"),
            self.engine.limit()
        );
        self.runtime.systemd.ready();
        self.update_systemd();
    }

    /// Logs a warning if an IPVS sysctl would harm the clients of the configured services.
    fn warn_about_sysctls(&self) {
        let all = &self.monitor.config().virtual_servers;
        let has_inhibit_on_failure =
            all.iter().flat_map(|vs| &vs.real_servers).any(|s| *s.inhibit_on_failure);
        let value = |name: &str| sysctl::read(&Key::path(&format!("net/ipv4/vs/{name}"))).ok().flatten();
        // Include only the servers that matter here. A full copy would double the memory of the table.
        let table = self.table.as_ref().map(|_| self.monitor.table_with(sysctl_advice::depends_on_servers));
        let settings = table.map(|table| sysctl_advice::evaluate(&table, has_inhibit_on_failure, value));
        if let Some(line) = settings.iter().flatten().find_map(Setting::warning) {
            log::warn!("{line}");
        }
    }

    pub(super) fn reconcile_sync_daemons(&mut self) {
        self.sync.reconcile(conn_sync::wanted(self.monitor.config()).filter(|_| self.announcer.is_some()));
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
        if self.state_retry.is_some_and(|due| due <= now) {
            self.save_state(now);
        }
        if let Some(passive) = &mut self.passive {
            passive.tick(&self.monitor, &mut self.engine, now);
        }
        if self.notify.deadline().is_some_and(|due| due <= now) {
            self.notify.reap(now);
        }
        if let Some(mut table) = self.table.take_if(|t| t.next_resync <= now) {
            if self.announcer.is_some() || !table.can_skip_resync(now) {
                let (mut want, mut gone) = (self.monitor.table(), BTreeSet::new());
                self.adapt_to_host(&mut want, &mut gone);
                if self.announcer.is_some() {
                    table.set_idle_weights(self.monitor.order_for_mh(&mut want));
                }
                table.resync(&want, &gone, now, &mut |changes| self.adopt_manual_edits(changes));
            }
            self.table = Some(table);
            self.announce(now);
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
            _ => self.handle_runtime_events(),
        }
    }

    /// Handles all pending signals, control requests and reload results.
    fn handle_runtime_events(&mut self) {
        while let Some(call) = self.runtime.next(clock::now()) {
            match call {
                DaemonEvent::Signal(signal) => self.handle_signal(signal),
                DaemonEvent::Request(request) => self.serve(&request),
                DaemonEvent::Metrics => {
                    let text = requests::metrics(&self.monitor, &self.engine, &self.notify);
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
    }

    /// Responds to a control request. The response to a reload is sent when the reload has finished.
    fn serve(&mut self, request: &Request) {
        if request.line == "reload" && request.trusted {
            return self.runtime.request_reload(Some(request.client));
        }
        let answer = self.execute_request(request);
        self.runtime.respond(request.client, answer);
    }

    /// Executes a control request and returns the response. A drain is saved first, so that it survives a restart, and is
    /// applied to the table before the client gets the response.
    fn execute_request(&mut self, Request { line, trusted, .. }: &Request) -> String {
        let config = self.loaded_config.as_ref().map(|config| config.for_client(*trusted));
        if let Some(answer) = requests::read(&self.monitor, &self.engine, &self.notify, config, line) {
            return answer;
        }
        if !trusted {
            return "only root and the daemon's user may run this command\n".to_owned();
        }
        if let Some(rule) = line.strip_prefix("typed ") {
            return self
                .handle_reported_edit(rule)
                .map_or_else(|why| format!("{why}\n"), |output| format!("ok\n{output}\n"));
        }
        let request = match DrainRequest::parse(&self.monitor, line) {
            Ok(request) => request,
            Err(why) => return format!("{why}\n"),
        };
        if let Err(why) = self.write_state(&request.drains) {
            log::error!("'{line}' is not done: {why}");
            return format!("'{line}' is not done: {why}\n");
        }
        let now = clock::now();
        self.monitor.replace_manual_edits(request.server);
        self.monitor.set_drains(request.drains.clone(), now);
        self.apply_changes(now);
        format!("ok\n{}", request.response(&self.monitor))
    }

    fn handle_signal(&mut self, signal: ReceivedSignal) {
        match signal.command() {
            SignalCommand::Stop => {
                log::info!("{signal}: stopping");
                self.stop = true;
            }
            SignalCommand::Reload => self.runtime.request_reload(None),
            SignalCommand::Data
            | SignalCommand::Stats
            | SignalCommand::StatsClear
            | SignalCommand::Json
            | SignalCommand::Nothing => {
                log::info!("{signal}: nothing to do; 'tcpcheck status' shows the state of the servers");
            }
        }
    }

    /// Writes the state file with this drain list. The error explains what a restart would lose.
    fn write_state(&self, drains: &DrainList) -> anyhow::Result<()> {
        let Some(table) = &self.table else { return Ok(()) };
        let announced = self.announcer.as_ref().map(|a| a.interface.as_str());
        let owned = self.monitor.owned();
        let edits = self.monitor.manual_edits();
        state_file::save(&table.state_file, &self.args.config, owned, drains, edits, announced).map_err(|e| {
            anyhow!(
                "{}: {e}; a restart would forget which services tcpcheck owns and which servers are drained",
                table.state_file.display()
            )
        })
    }

    /// Writes the state file and schedules a retry on failure. Only the first of consecutive errors is logged.
    pub(crate) fn save_state(&mut self, now: Time) {
        let result = self.write_state(self.monitor.drains());
        let failed = self.state_retry.take().is_some();
        match result {
            Ok(()) if failed => log::info!("the state file can be written again"),
            Ok(()) => {}
            Err(why) => {
                if !failed {
                    log::error!("{why}");
                }
                self.state_retry = Some(now + RETRY_DELAY);
            }
        }
    }

    /// Recreates deleted files in /run/lvs. Without the lock file, a second daemon could claim the same services.
    fn restore_files(&mut self) {
        let Some(table) = &mut self.table else { return };
        if let Err(e) = table.owner.renew(self.monitor.all_keys().collect()) {
            log::error!("the daemon's lock file was deleted and cannot be recreated: {e}");
        }
        let now = clock::now();
        // After a failure, wait for the scheduled retry. On a full disk each write deletes its temporary file, which leads here.
        if self.state_retry.is_none() && !table.state_file.exists() {
            self.save_state(now);
        }
        self.served.forget_missing(self.served_path(), now);
    }

    /// Shuts down. The table stays unless `--clear-on-exit` or `lvs_flush_on_stop` is set, in which case `omega` applies too.
    pub(super) fn shut_down(&mut self) {
        self.runtime.begin_shutdown("the daemon is shutting down and cannot reload");
        let flush = *self.monitor.config().global.flush_on_stop;
        let clear = self.args.clear_on_exit || flush != FlushOnStop::Nothing;
        self.end_announcing();
        self.sync.reconcile(None);
        if let (Some(local_vips), Some(table)) = (&self.local_vips, self.table.as_mut().filter(|_| !clear)) {
            let (mut want, mut gone) = (self.monitor.table(), BTreeSet::new());
            hash_slots::preserve(&self.monitor, &mut want);
            local_vips.restrict(&mut want, &mut gone);
            local_vips.prepare_shutdown(&mut want);
            table.apply(want, &gone, clock::now());
        }
        let config = self.monitor.config();
        if let Some(table) = self.table.as_mut().filter(|_| clear) {
            let services = self.monitor.all_keys().collect();
            match flush {
                FlushOnStop::All => table.clear(&services),
                _ => table.apply(Table::default(), &services, clock::now()),
            }
            self.notify.run_omega(config, self.monitor.health(), clock::now());
            // Save an empty list of owned services, so that the next start removes none.
            let (path, none) = (&table.state_file, std::iter::empty());
            let (drains, edits) = (self.monitor.drains(), self.monitor.manual_edits());
            if let Err(e) = state_file::save(path, &self.args.config, none, drains, edits, None) {
                log::error!("{}: {e}", path.display());
            }
            self.publish_nothing_served(clock::now());
        }
        self.notify.finish();
    }
}

pub(super) fn log_all(notes: &LogLines) {
    notes.iter().for_each(|(level, text)| log::log!(*level, "{text}"));
}
