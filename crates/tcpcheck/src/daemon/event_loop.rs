//! The daemon's parts and main loop. It dispatches check outcomes, timers, signals and control requests.

use std::io;
use std::os::fd::OwnedFd;
use std::path::PathBuf;
use std::time::Duration;

use lvs_core::runtime::daemon::dump_files::Dump;
use lvs_core::runtime::daemon::events::{DaemonEvent, DaemonRuntime};
use lvs_core::sys::clock;
use lvs_core::sys::poll::{Event, Interest};
use lvs_core::sys::process::pid1_init;
use lvs_core::sys::run_dir;
use lvs_core::sys::signals::{ReceivedSignal, SignalCommand};
use lvs_core::time::{Time, earliest};

use super::args::WatchArgs;
use super::checks::Checks;
use super::debounce::Debounce;
use super::drains::rolls::Rolls;
use super::drains::sharing::Sharing;
use super::local_addresses::LocalAddresses;
use super::reload::Reload;
use super::rules::checksums::ChecksumPublisher;
use super::rules::compare_rules_file::RulesFileReader;
use super::rules::retry_names::NameRetry;
use super::save_and_restore::StateFile;
use super::scale_out::announcement::Announcement;
use super::served_vips_file::ServedFile;
use super::source::Source;
use crate::compat::dump;
use crate::config::run_file;
use crate::control;
use crate::engine::{Engine, FIRST_CALLER_TOKEN};
use crate::kernel::Kernel;
use crate::monitor::Monitor;
use crate::notify::Notifications;
use crate::plan::Planner;
use crate::rules::Rules;

const RUNTIME_EVENTS: u64 = FIRST_CALLER_TOKEN;
pub(super) const ADDRESSES: u64 = FIRST_CALLER_TOKEN + 1;
const SCRIPTS: u64 = FIRST_CALLER_TOKEN + 2;
const STOP_PIPE: u64 = FIRST_CALLER_TOKEN + 3;
pub(super) const RULES_FILE: u64 = FIRST_CALLER_TOKEN + 4;
pub(super) const RELAYS: u64 = FIRST_CALLER_TOKEN + 5;
pub(super) const NAMES: u64 = FIRST_CALLER_TOKEN + 6;
pub(super) const ROLL: u64 = FIRST_CALLER_TOKEN + 7;

/// The delay before a failed write of a state file is retried. A full disk may have space again by then.
pub(super) const RETRY_DELAY: Duration = Duration::from_secs(1);

/// The running daemon. It only connects its parts, each of which owns its state and its timers.
pub(crate) struct Daemon {
    pub(super) source: Source,
    pub(super) checks: Checks,
    pub(super) monitor: Monitor,
    pub(super) planner: Planner,
    pub(super) debounce: Debounce,
    pub(super) rolls: Rolls,
    /// Present with shared drains. It is dropped before the table's lock, for which a successor waits.
    pub(super) sharing: Option<Sharing>,
    /// Present with `--ipvs`.
    pub(super) kernel: Option<Kernel>,
    /// The running table, with `--rules`.
    pub(super) rules: Option<Rules>,
    pub(super) rules_file: RulesFileReader,
    pub(super) name_retry: NameRetry,
    pub(super) checksums: ChecksumPublisher,
    pub(super) state_file: StateFile,
    pub(super) served: ServedFile,
    pub(super) addresses: LocalAddresses,
    /// Present with `--announce`.
    pub(super) announcement: Option<Announcement>,
    pub(super) notify: Notifications,
    /// The control socket, metrics listener, signals and background reload.
    pub(super) runtime: DaemonRuntime<Reload>,
    /// Under the `keepalived` command, the pipe whose end stops this daemon.
    stop_pipe: Option<OwnedFd>,
    pub(super) is_stopping: bool,
}

impl Daemon {
    /// Creates the daemon without starting its checks. Fails if descriptors run out or the control socket cannot be created.
    pub(super) fn new(
        monitor: Monitor,
        kernel: Option<Kernel>,
        mut rules: Option<Rules>,
        notify: Notifications,
        source: Source,
        seed: u64,
    ) -> io::Result<Self> {
        let (args, now) = (&source.args, clock::now());
        let checks = Checks::new(&monitor, args, seed)?;
        for scripts in notify.descriptors() {
            checks.engine.watch(scripts, SCRIPTS, Interest::Read)?;
        }

        let place = kernel.as_ref().map(|kernel| kernel.owner.place);
        let socket = socket_path(args, place)?;
        if let (Some(rules), Some(socket)) = (&mut rules, &socket) {
            rules.set_socket(std::path::absolute(socket)?);
        }
        let control = socket.map(|path| control::listen(&path, args.compatibility())).transpose()?.flatten();
        let mut runtime = DaemonRuntime::new(control, control::result, now)?;
        if kernel.is_some() {
            runtime.watch_deletions(run_dir::LVS.path());
        }
        checks.engine.watch(&runtime, RUNTIME_EVENTS, Interest::Read)?;

        Ok(Self {
            stop_pipe: watch_stop_pipe(&checks.engine)?,
            announcement: args
                .announce
                .as_deref()
                .map(Announcement::open)
                .transpose()
                .map_err(io::Error::other)?,
            checksums: ChecksumPublisher::new(args),
            addresses: LocalAddresses::new(args),
            state_file: StateFile::new(place, args)?,
            served: ServedFile::new(place),
            source,
            checks,
            monitor,
            planner: Planner::default(),
            debounce: Debounce::default(),
            rolls: Rolls::new(now),
            sharing: None,
            kernel,
            rules,
            rules_file: RulesFileReader::default(),
            name_retry: NameRetry::Idle,
            notify,
            runtime,
            is_stopping: false,
        })
    }

    /// Runs the event loop until the daemon is stopped, and returns the exit status. Fails only if epoll fails.
    pub(super) fn run(&mut self) -> io::Result<u8> {
        self.start_up();
        // The start may have requested a reload.
        self.handle_runtime_events();
        let (mut done, mut events) = (Vec::new(), Vec::new());
        while !self.is_stopping {
            let until = earliest([
                self.checks.deadline(),
                self.monitor.deadline(),
                self.cycle_due(),
                self.rolls.deadline(),
                self.rules_file.deadline(),
                self.name_retry.deadline(),
                self.checksums.deadline(),
                self.state_file.deadline(),
                self.served.deadline(),
                self.addresses.deadline(),
                self.notify.deadline(),
                self.runtime.deadline(),
            ]);
            self.checks.engine.run_once(until, &mut done, &mut events)?;
            for ended in done.drain(..) {
                let (check, time) = (ended.check, ended.at);
                if let (true, Some(announcement)) =
                    (self.checks.handle(ended, &mut self.monitor), &mut self.announcement)
                {
                    announcement.record_outcome(check, &self.monitor, time);
                }
            }
            events.drain(..).for_each(|event| self.handle_event(event, clock::now()));
            self.handle_timers(clock::now());
        }
        self.shut_down();
        Ok(0)
    }

    fn handle_timers(&mut self, now: Time) {
        let is_due = |deadline: Option<Time>| deadline.is_some_and(|due| due <= now);
        self.monitor.advance_slow_starts(now);
        self.addresses.tick(&mut self.monitor, now);
        let has_new_moves =
            is_due(self.rolls.deadline()) && self.rolls.review(&self.monitor, self.sharing.as_ref(), now);
        if has_new_moves || is_due(self.cycle_due()) {
            self.cycle(now);
        }
        self.evacuate_after_roll(now);

        if is_due(self.runtime.deadline()) {
            self.handle_runtime_events();
        }
        if is_due(self.served.deadline()) {
            self.publish_served(now);
        }
        if is_due(self.checksums.deadline()) {
            self.publish_checksums(now);
        }
        if is_due(self.state_file.deadline()) {
            self.save_state(now);
        }
        self.checks.tick(&mut self.monitor, now);
        if is_due(self.notify.deadline()) {
            self.notify.reap(now);
        }
        if is_due(self.rules_file.deadline()) {
            self.finish_file_comparison(now);
        }
        if is_due(self.name_retry.deadline()) {
            self.name_retry.start(&self.source, self.kernel.as_ref(), &self.checks.engine, now);
        }

        // Without --ipvs, the daemon exits when the reader of its events closes the pipe.
        self.is_stopping |= self.notify.is_closed() && self.kernel.is_none();
    }

    fn handle_event(&mut self, event: Event, now: Time) {
        match event.token {
            ADDRESSES => self.addresses_changed(now),
            SCRIPTS => self.notify.reap(now),
            RULES_FILE => self.finish_file_comparison(now),
            NAMES => self.finish_name_retry(now),
            RELAYS => self.receive_drains(now),
            ROLL => self.notice_end_of_roll(now),
            STOP_PIPE => {
                log::info!("keepalived is shutting down: stopping");
                self.is_stopping = true;
            }
            _ => self.handle_runtime_events(),
        }
    }

    fn addresses_changed(&mut self, now: Time) {
        let changes = self.addresses.changes();
        if let (Some(announcement), Some(kernel)) = (&mut self.announcement, &self.kernel) {
            announcement.handle_changes(&changes, &self.monitor, kernel, &mut self.checks.engine, now);
        }
        let commands = self.addresses.update(&mut self.monitor, now);
        self.checks.execute(commands, &self.monitor);
        // The VIP has moved, so this must not wait.
        if self.addresses.local_vips().is_some() {
            self.cycle(now);
        }
    }

    fn finish_name_retry(&mut self, now: Time) {
        if self.name_retry.finish(now) {
            log::info!("all host names of {} have resolved", self.source.args.config);
            if self.rules.is_none() {
                self.runtime.request_reload(None);
                self.handle_runtime_events();
            }
        }
        self.apply_stored_edits(now);
    }

    /// Handles all pending signals, control requests and reload results.
    fn handle_runtime_events(&mut self) {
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
                DaemonEvent::Deleted => self.restore_files(clock::now()),
            }
        }
        // The runtime discards a request whose client has timed out, but its connection still leads here.
        if let Some(rules) = &mut self.rules {
            rules.schedule_stored_edits(clock::now());
        }
    }

    /// Recreates deleted files in /run/lvs. Without the lock file, a second daemon could claim the same services.
    fn restore_files(&mut self, now: Time) {
        let Some(kernel) = &mut self.kernel else { return };
        if let Err(e) = kernel.owner.renew(self.monitor.services.all_keys().collect()) {
            log::error!("the daemon's lock file was deleted and cannot be recreated: {e}");
        }
        if let Some(rules) = &mut self.rules {
            rules.restore_files();
        }
        if let Some(sharing) = &mut self.sharing {
            sharing.listen();
        }
        if self.state_file.is_missing() {
            self.save_state(now);
        }
        self.served.forget_missing(now);
    }

    fn handle_signal(&mut self, signal: ReceivedSignal) {
        match signal.command() {
            // vrrpd may have received the same signal, and needs the IPVS table until the VIPs have moved.
            SignalCommand::Stop if self.stop_pipe.is_some() && !signal.by_parent => {
                log::info!("{signal}: running until keepalived and its vrrpd have stopped");
            }
            SignalCommand::Stop => {
                log::info!("{signal}: stopping");
                self.is_stopping = true;
            }
            SignalCommand::Reload => self.runtime.request_reload(None),
            SignalCommand::Data if self.kernel.is_some() => {
                self.source.dump_files.write(signal, Dump::CheckData, &dump::check_data(&self.monitor));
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

fn watch_stop_pipe(engine: &Engine) -> io::Result<Option<OwnedFd>> {
    let stop_pipe = pid1_init::take_stop_pipe();
    if let Some(pipe) = &stop_pipe {
        engine.watch(pipe, STOP_PIPE, Interest::Read)?;
        // The pipe also reports the parent's death. That signal would come too early, and can look like a stop request.
        nix::sys::prctl::set_pdeathsig(None)?;
    }
    Ok(stop_pipe)
}

/// `place` is the number that distinguishes the daemons of a network namespace, with `--ipvs`.
fn socket_path(args: &WatchArgs, place: Option<usize>) -> io::Result<Option<PathBuf>> {
    match &args.socket {
        Some(path) => Ok(Some(path.clone())),
        None => place.map(|place| run_file(place, ".sock")).transpose(),
    }
}
