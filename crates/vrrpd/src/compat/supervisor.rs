//! Supervises vrrpd and tcpcheck: starts those that the configuration needs, writes their pid files, forwards signals, and
//! restarts a child that exits.
//!
//! tcpcheck clears the IPVS table when it stops, so it must outlive vrrpd, which holds the VIPs until it has handed the
//! connections over. The order must also hold if this process is killed, or if all three are signaled together. tcpcheck
//! therefore stops at the end of a pipe that only this process and vrrpd keep open.

use std::env;
use std::ffi::OsString;
use std::io;
use std::os::fd::OwnedFd;
use std::path::PathBuf;
use std::process::{Child, Command};
use std::time::Duration;

use lvs_core::conf::Config;
use lvs_core::conf::schema::Tool;
use lvs_core::runtime::cli::BraceTolerance;
use lvs_core::runtime::config;
use lvs_core::runtime::daemon::systemd::Systemd;
use lvs_core::runtime::notify::startup_shutdown::LifecycleScripts;
use lvs_core::sys::clock;
use lvs_core::sys::file;
use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::sys::process::child;
use lvs_core::sys::run_dir::Fallback;
use lvs_core::sys::signals::{ReceivedSignal, SignalCommand, Signals};
use lvs_core::time::Time;
use nix::fcntl::OFlag;
use nix::libc;
use nix::unistd::pipe2;

use super::options::Options;
use super::pid_file::{has_live_supervisor, running, write_pid};

/// The shortest time between two starts of a child.
const RESTART_DELAY: Duration = Duration::from_secs(1);
/// The exit status of both daemons for errors that a restart cannot fix, such as an invalid configuration.
const EXIT_PERMANENT_ERROR: i32 = 2;

const STOP: ReceivedSignal = ReceivedSignal::new(libc::SIGTERM);
const KILL: ReceivedSignal = ReceivedSignal::new(libc::SIGKILL);
/// How long a daemon whose keepalived parent was killed may take to exit before it gets SIGTERM. SIGKILL follows after
/// the same time again.
const ORPHAN_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a child may take to exit after a stop request before it is killed. systemd signals only the parent, and
/// kills the parent after 90 s.
const STOP_TIMEOUT: Duration = Duration::from_secs(85);
/// The time between warnings that another keepalived runs the same child.
const CONFLICT_LOG_INTERVAL: Duration = Duration::from_secs(60);

/// Returns the path of `name` in this executable's directory if it exists there, or else `name` for a PATH search.
pub(super) fn program(name: &str) -> PathBuf {
    let sibling = env::current_exe().ok().and_then(|own| Some(own.parent()?.join(name)));
    sibling.filter(|path| path.is_file()).unwrap_or_else(|| name.into())
}

/// Returns the pid file of a child that another running keepalived has started with the same configuration.
pub(super) fn pid_file_in_use(options: &Options) -> Option<PathBuf> {
    let mut wanted = [vrrpd(options), tcpcheck(options)].into_iter().filter(|child| child.allowed);
    let is_taken = |child: &Supervised| child.earlier_pid().is_some_and(has_live_supervisor);
    wanted.find(is_taken).map(|child| child.pid_file)
}

/// The parent process, which other programs see as keepalived.
pub(super) struct Supervisor {
    file: PathBuf,
    braces: BraceTolerance,
    children: Vec<Supervised>,
    signals: Signals,
    poll: Poll,
    systemd: Systemd,
    lifecycle_scripts: LifecycleScripts,
    /// The status to exit with once the children have exited. Set when shutdown begins.
    status: Option<u8>,
    /// When the children are killed if they have not stopped.
    kill_at: Option<Time>,
}

/// A child daemon, which may or may not be running.
struct Supervised {
    name: &'static str,
    args: Vec<OsString>,
    file: PathBuf,
    pid_file: PathBuf,
    /// The keyword of the blocks that this child handles. `blocks` counts them in a configuration.
    block: &'static str,
    blocks: fn(&Config) -> usize,
    /// False if `--vrrp` or `--check` excludes this child.
    allowed: bool,
    wanted: bool,
    running: Option<(Child, OwnedFd)>,
    /// This child's end of the pipe that orders the stop. Closed here when shutdown begins.
    stop_pipe: Option<OwnedFd>,
    /// The earliest time of the next start.
    not_before: Time,
    /// When to send which signal to a copy of this daemon that is left over from a killed keepalived parent.
    orphan: Option<(Time, ReceivedSignal)>,
    /// When to warn next that another keepalived runs this child.
    next_warning: Option<Time>,
}

impl Supervisor {
    /// Installs the signal handling. No child is started yet.
    ///
    /// # Errors
    /// The process is out of file descriptors.
    pub(super) fn new(options: &Options) -> io::Result<Self> {
        let (signals, poll) = (Signals::take()?, Poll::new()?);
        poll.add(&signals, 0, Interest::Read)?;
        let (read, write) = pipe2(OFlag::O_CLOEXEC)?;
        let children = vec![
            Supervised { stop_pipe: Some(write), ..vrrpd(options) },
            Supervised { stop_pipe: Some(read), ..tcpcheck(options) },
        ];
        let systemd = Systemd::from_env(clock::now());
        Ok(Self {
            file: options.file.clone(),
            braces: BraceTolerance::enabled(),
            children,
            signals,
            poll,
            systemd,
            lifecycle_scripts: LifecycleScripts::default(),
            status: None,
            kill_at: None,
        })
    }

    /// Supervises the children until shutdown, and returns the exit status.
    ///
    /// # Errors
    /// Polling fails.
    pub(super) fn run(&mut self) -> io::Result<u8> {
        self.select_children();
        self.lifecycle_scripts.run_startup_until_stop(&self.signals);
        self.handle_signals();
        self.systemd.ready();
        let mut events = Vec::new();
        loop {
            let now = clock::now();
            for child in &mut self.children {
                child.start_if_due(now, &self.poll);
            }
            let is_running = self.children.iter().any(|child| child.running.is_some());
            if let Some(status) = self.status.filter(|_| !is_running) {
                self.lifecycle_scripts.run_shutdown();
                return Ok(status);
            }
            let next = self.children.iter().filter(|c| c.wanted && c.running.is_none()).map(|c| c.not_before);
            self.poll.wait(next.chain(self.systemd.deadline()).chain(self.kill_at).min(), &mut events)?;
            if self.kill_at.take_if(|at| *at <= clock::now()).is_some() {
                log::error!("a child has not stopped within {STOP_TIMEOUT:?}: killing it");
                self.children.iter().for_each(|child| child.send(KILL));
            }
            self.systemd.tick(clock::now());
            self.handle_signals();
            self.reap();
        }
    }

    /// Reads the configuration and decides which children must run. An unreadable file changes nothing.
    fn select_children(&mut self) {
        let mut loaded = config::load(&self.file.to_string_lossy());
        loaded.iter_mut().for_each(|(config, findings)| self.braces.apply(config, findings));
        match loaded {
            // A top-level error may hide blocks. Running children report it and keep their configuration.
            Ok((_, findings))
                if self.children.iter().any(|child| child.running.is_some())
                    && findings
                        .iter()
                        .any(|f| f.stops(Tool::Vrrpd, false) && f.stops(Tool::Tcpcheck, false)) => {}
            Ok((config, _)) => {
                self.children.iter_mut().for_each(|child| child.wanted = child.is_needed(&config));
                self.lifecycle_scripts = LifecycleScripts::all(&config);
            }
            Err(why) => log::error!("{}: {why}", self.file.display()),
        }
        if !self.children.iter().any(|child| child.wanted) {
            log::warn!("{} has no work for vrrpd or tcpcheck: waiting for SIGHUP", self.file.display());
        }
    }

    fn handle_signals(&mut self) {
        while let Some(signal) = self.signals.next() {
            self.handle_signal(signal);
        }
    }

    fn handle_signal(&mut self, signal: ReceivedSignal) {
        match signal.command() {
            SignalCommand::Stop => self.stop(0),
            // Ignore reloads during shutdown.
            SignalCommand::Reload if self.status.is_some() => {}
            SignalCommand::Reload => {
                self.select_children();
                self.children.iter().for_each(|child| child.send(if child.wanted { signal } else { STOP }));
            }
            SignalCommand::Data => self.children.iter().for_each(|child| child.send(signal)),
            // Only vrrpd has these dump files.
            SignalCommand::Stats | SignalCommand::StatsClear | SignalCommand::Json => {
                self.children[0].send(signal);
            }
            SignalCommand::Nothing => log::info!("{signal}: nothing to do"),
        }
    }

    fn stop(&mut self, status: u8) {
        self.systemd.stopping();
        self.status = self.status.or(Some(status));
        self.kill_at.get_or_insert(clock::now() + STOP_TIMEOUT);
        for child in &mut self.children {
            (child.wanted, child.stop_pipe) = (false, None);
        }
        // tcpcheck follows when vrrpd has exited.
        self.children[0].send(STOP);
    }

    /// Reaps the children that have exited.
    fn reap(&mut self) {
        for at in 0..self.children.len() {
            let child = &mut self.children[at];
            let Some(status) = child.running.as_mut().and_then(|(process, _)| process.try_wait().ok()?)
            else {
                continue;
            };
            child.running = None;
            let _ = file::remove(&child.pid_file); // It may never have been written.
            if !child.wanted {
                continue;
            }
            if status.code() == Some(EXIT_PERMANENT_ERROR) {
                log::error!(
                    "{} cannot start (see its error above): fix the cause and send SIGHUP",
                    child.name
                );
                child.wanted = false;
                if self.children.iter().all(|child| !child.wanted) {
                    self.stop(2);
                }
            } else {
                log::warn!("{} ended ({status}): starting it again", child.name);
            }
        }
    }
}

impl Supervised {
    /// Returns true if the configuration needs this child. Invalid blocks count too, so that the child reports them.
    fn is_needed(&self, config: &Config) -> bool {
        let left_out = config.left_out.iter().any(|left| left.block == self.block);
        self.allowed && (left_out || (self.blocks)(config) > 0)
    }

    fn start_if_due(&mut self, now: Time, poll: &Poll) {
        if !self.wanted || self.running.is_some() || self.not_before > now {
            return;
        }
        if let Some(earlier_pid) = self.earlier_pid() {
            self.wait_for(earlier_pid, now);
            return;
        }
        (self.orphan, self.next_warning) = (None, None);
        self.not_before = now + RESTART_DELAY;
        match self.start(poll) {
            Ok(running) => self.running = Some(running),
            Err(e) => log::error!("{} cannot be started: {e}", self.name),
        }
    }

    /// Returns the PID of a child that another keepalived has started with the same configuration.
    fn earlier_pid(&self) -> Option<u32> {
        running(&self.pid_file, self.name, &self.file)
    }

    /// Postpones the start while a copy of this daemon from another keepalived is running as PID `orphan`. That process
    /// is signaled only if its parent is gone.
    fn wait_for(&mut self, orphan: u32, now: Time) {
        self.not_before = now + RESTART_DELAY / 10;
        if has_live_supervisor(orphan) {
            self.orphan = None;
            if *self.next_warning.get_or_insert(now + ORPHAN_TIMEOUT) <= now {
                log::warn!(
                    "another keepalived runs {} (process {orphan}): waiting for it to exit",
                    self.name
                );
                self.next_warning = Some(now + CONFLICT_LOG_INTERVAL);
            }
            return;
        }
        let (due, signal) = *self.orphan.get_or_insert((now + ORPHAN_TIMEOUT, STOP));
        if due <= now {
            log::warn!(
                "{} of an earlier keepalived (process {orphan}) has not exited: sending {signal}",
                self.name
            );
            signal.forward_to(orphan);
            self.orphan = Some((now + ORPHAN_TIMEOUT, KILL));
        }
    }

    fn start(&self, poll: &Poll) -> io::Result<(Child, OwnedFd)> {
        let mut command = Command::new(program(self.name));
        // Only the parent reports to systemd.
        command
            .args(&self.args)
            .arg(BraceTolerance::FLAG)
            .env_remove("NOTIFY_SOCKET")
            .env_remove("WATCHDOG_USEC");
        child::reset_sigmask_and_scheduler(&mut command);
        child::terminate_with_parent(&mut command);
        if let Some(end) = &self.stop_pipe {
            child::pass_stop_pipe(&mut command, end.try_clone()?);
        }
        Fallback::pass_to(&mut command);
        let mut process = command.spawn()?;
        let watched = child::exit_descriptor(process.id())
            .and_then(|end| poll.add(&end, 1, Interest::Read).map(|()| end));
        if watched.is_err() {
            // Its exit could not be detected.
            let _ = process.kill();
            let _ = process.wait();
        }
        if let Err(e) = write_pid(&self.pid_file, process.id()) {
            log::error!("{e}: {} runs without a pid file", self.name);
        }
        Ok((process, watched?))
    }

    fn send(&self, signal: ReceivedSignal) {
        if let Some((process, _)) = &self.running {
            signal.forward_to(process.id());
        }
    }
}

fn vrrpd(options: &Options) -> Supervised {
    let mut args: Vec<OsString> = vec!["--config".into(), options.file.clone().into()];
    args.extend(["--socket".into(), options.socket.clone().into()]);
    if options.log_detail {
        args.push("--verbose".into());
    }
    Supervised {
        name: "vrrpd",
        args: with_id(args, options),
        file: options.file.clone(),
        pid_file: options.vrrp_pid_file.clone(),
        block: "vrrp_instance",
        blocks: |config| {
            config.instances.len()
                + config.static_addresses.len()
                + config.static_routes.len()
                + config.static_rules.len()
        },
        allowed: !options.check || options.vrrp,
        wanted: false,
        running: None,
        stop_pipe: None,
        not_before: Time::ZERO,
        orphan: None,
        next_warning: None,
    }
}

fn tcpcheck(options: &Options) -> Supervised {
    let mut args: Vec<OsString> = ["watch", "--ipvs", "--config"].map(OsString::from).into();
    args.push(options.file.clone().into());
    if !options.dont_release_ipvs {
        args.push("--clear-on-exit".into());
    }
    Supervised {
        name: "tcpcheck",
        args: with_id(args, options),
        file: options.file.clone(),
        pid_file: options.checkers_pid_file.clone(),
        block: "virtual_server",
        blocks: |config| config.virtual_servers.len(),
        allowed: !options.vrrp || options.check,
        wanted: false,
        running: None,
        stop_pipe: None,
        not_before: Time::ZERO,
        orphan: None,
        next_warning: None,
    }
}

fn with_id(mut args: Vec<OsString>, options: &Options) -> Vec<OsString> {
    args.extend(options.config_id.iter().flat_map(|id| ["--config-id".into(), id.into()]));
    args
}
