//! One child of the `keepalived` command: when it is needed, how it is started, and its watchdog.

use std::env;
use std::ffi::OsString;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixDatagram;
use std::path::PathBuf;
use std::process::{Child, Command};
use std::time::Duration;

use lvs_core::compatibility::Compatibility;
use lvs_core::conf::schema::Tool;
use lvs_core::conf::{Config, Diag};
use lvs_core::runtime::config;
use lvs_core::sys::clock;
use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::sys::process::{child, sibling};
use lvs_core::sys::run_dir::Fallback;
use lvs_core::sys::signals::ReceivedSignal;
use lvs_core::time::Time;
use nix::libc;

use super::child_arguments;
use super::child_status::ChildStatus;
use super::options::Options;
use super::pending_loads::PendingLoads;
use super::pid_file::{PidFile, has_live_supervisor, has_orphan, is_locked, running};

pub(super) const STOP: ReceivedSignal = ReceivedSignal::new(libc::SIGTERM);
pub(super) const RELOAD: ReceivedSignal = ReceivedSignal::new(libc::SIGHUP);
pub(super) const KILL: ReceivedSignal = ReceivedSignal::new(libc::SIGKILL);

/// The shortest time between two starts of a child.
const RESTART_DELAY: Duration = Duration::from_secs(1);
/// How long a daemon whose keepalived parent was killed may take to exit before it gets SIGTERM. SIGKILL follows after
/// the same time again.
const ORPHAN_TIMEOUT: Duration = Duration::from_secs(5);
/// The time between warnings that another keepalived runs the same child.
const CONFLICT_LOG_INTERVAL: Duration = Duration::from_secs(60);
/// How long a child may be silent before it is killed, as in the separate units. `WatchdogSec=` in the unit overrides it.
const WATCHDOG_TIMEOUT: Duration = Duration::from_secs(30);
const MAX_NOTIFICATION_BYTES: usize = 32 << 10;

/// Returns the pid file of a child that the configuration needs, if another running keepalived owns that file.
pub(super) fn pid_file_in_use(options: &Options) -> Option<PathBuf> {
    for child in [vrrpd(options), tcpcheck(options)].into_iter().filter(Supervised::is_taken) {
        let parsed =
            config::load(Compatibility::Keepalived, options.file.to_str()?, child.tool, None).ok()?;
        if child.is_needed(&parsed.config, &parsed.findings) {
            return Some(child.pid_file);
        }
    }
    None
}

/// A running child process.
pub(super) struct Process {
    pub(super) child: Child,
    pub(super) pid_file: Option<PidFile>,
    /// Becomes readable when the process exits.
    _exit: OwnedFd,
    notifications: UnixDatagram,
    pub(super) status: ChildStatus,
}

/// A child daemon, which may or may not be running.
pub(super) struct Supervised {
    pub(super) name: &'static str,
    pub(super) tool: Tool,
    pub(super) args: Vec<OsString>,
    /// The arguments to use instead if another daemon has the default control socket.
    pub(super) spare_args: Option<Vec<OsString>>,
    /// True if `VRRPD_OPTIONS` or `TCPCHECK_OPTIONS` adds to `args`.
    pub(super) has_extra_options: bool,
    file: PathBuf,
    pid_file: PathBuf,
    /// The keyword of the blocks that this child handles.
    block: &'static str,
    has_work: Box<dyn Fn(&Config) -> bool>,
    /// False if `--vrrp` or `--check` excludes this child.
    pub(super) allowed: bool,
    pub(super) wanted: bool,
    pub(super) running: Option<Process>,
    /// This child's end of the pipe that orders the stop. Closed here when shutdown begins.
    pub(super) stop_pipe: Option<OwnedFd>,
    /// The earliest time of the next start.
    pub(super) not_before: Time,
    /// When to send which signal to a copy of this daemon that is left over from a killed keepalived parent.
    orphan: Option<(Time, ReceivedSignal)>,
    /// When the first start of this child was due.
    first_due: Option<Time>,
    /// When to warn next that another keepalived runs this child.
    next_warning: Option<Time>,
}

impl Supervised {
    pub(super) fn with_stop_pipe(self, end: OwnedFd) -> Self {
        Self { stop_pipe: Some(end), ..self }
    }

    /// Returns true if the configuration needs this child. Invalid blocks count too, so that the child reports them.
    pub(super) fn is_needed(&self, config: &Config, findings: &[Diag]) -> bool {
        let left_out = config.left_out.iter().any(|left| left.block == self.block);
        // The parser drops a virtual server without real servers, but monitors still expect the pid file.
        let has_empty_service =
            self.tool == Tool::Tcpcheck && findings.iter().any(|f| f.code == "no-real-server");
        self.allowed && (left_out || has_empty_service || (self.has_work)(config))
    }

    /// Returns when the child must be started, or when its watchdog acts.
    pub(super) fn deadline(&self) -> Option<Time> {
        self.running
            .as_ref()
            .map_or(self.wanted.then_some(self.not_before), |process| process.status.deadline())
    }

    /// Handles the child's notifications, and kills it if it hangs.
    pub(super) fn watch(&mut self, pending: &mut PendingLoads) {
        let Some(process) = &mut self.running else { return };
        let (now, mut buffer) = (clock::now(), vec![0; MAX_NOTIFICATION_BYTES]);
        while let Ok(length) = process.notifications.recv(&mut buffer) {
            if let Some(load) = process.status.handle(&String::from_utf8_lossy(&buffer[..length]), now) {
                pending.record(self.name, &load);
            }
        }
        if process.status.take_hang(now) {
            log::error!(
                "{} hangs: it has not responded for {:?}, and is killed",
                self.name,
                watchdog_timeout()
            );
            self.send(KILL);
        }
    }

    pub(super) fn start_if_due(&mut self, now: Time, poll: &Poll) -> io::Result<()> {
        if !self.wanted || self.running.is_some() || self.not_before > now {
            return Ok(());
        }
        self.not_before = now + RESTART_DELAY / 10;
        if self.is_taken() {
            self.wait_for_other_keepalived(now);
            return Ok(());
        }
        if let Some(orphan) = self.earlier_pid() {
            self.wait_for_orphan(orphan, now);
            return Ok(());
        }
        // Restart scripts delete the pid files. Without one, the process may be a separate daemon, so it gets no signal.
        if now < *self.first_due.get_or_insert(now) + 2 * ORPHAN_TIMEOUT && has_orphan(self.name, &self.file)
        {
            return Ok(());
        }
        (self.orphan, self.next_warning) = (None, None);
        self.not_before = now + RESTART_DELAY;
        self.running = Some(self.start(poll, now)?);
        Ok(())
    }

    /// Returns the PID of a child that another keepalived has started.
    fn earlier_pid(&self) -> Option<u32> {
        running(&self.pid_file, self.name, &self.file)
    }

    /// Returns true if another running keepalived owns this child's pid file.
    fn is_taken(&self) -> bool {
        is_locked(&self.pid_file) || self.earlier_pid().is_some_and(has_live_supervisor)
    }

    fn wait_for_other_keepalived(&mut self, now: Time) {
        self.orphan = None;
        if *self.next_warning.get_or_insert(now + ORPHAN_TIMEOUT) <= now {
            let (name, file) = (self.name, self.pid_file.display());
            log::warn!("another keepalived runs {name} according to {file}: waiting for it to exit");
            self.next_warning = Some(now + CONFLICT_LOG_INTERVAL);
        }
    }

    /// Signals the child of a killed keepalived if it takes too long to exit.
    fn wait_for_orphan(&mut self, orphan: u32, now: Time) {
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

    fn start(&self, poll: &Poll, now: Time) -> io::Result<Process> {
        let mut command = Command::new(sibling::program(self.name));
        // Only the parent reports to systemd.
        command.args(&self.args).env_remove("NOTIFY_SOCKET");
        let (notifications, theirs) = UnixDatagram::pair()?;
        [&notifications, &theirs].into_iter().try_for_each(|socket| socket.set_nonblocking(true))?;
        poll.add(&notifications, 1, Interest::Read)?;
        child::pass_notify_socket(&mut command, theirs, watchdog_timeout());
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
        let pid_file = PidFile::create(&self.pid_file, process.id());
        if let Err(e) = &pid_file {
            log::error!("{}: {e}: {} runs without a pid file", self.pid_file.display(), self.name);
        }
        Ok(Process {
            child: process,
            pid_file: pid_file.ok(),
            _exit: watched?,
            notifications,
            status: ChildStatus::new(watchdog_timeout(), now),
        })
    }

    pub(super) fn send(&self, signal: ReceivedSignal) {
        if let Some(process) = &self.running {
            signal.forward_to(process.child.id());
        }
    }
}

fn watchdog_timeout() -> Duration {
    let micros = env::var("WATCHDOG_USEC").ok().and_then(|micros| micros.parse().ok());
    micros.filter(|micros| *micros > 0).map_or(WATCHDOG_TIMEOUT, Duration::from_micros)
}

pub(super) fn vrrpd(options: &Options) -> Supervised {
    // With --announce, tcpcheck runs the sync daemons.
    let runs_sync = options.tcpcheck.get("--announce").is_none();
    let has_work = move |config: &Config| {
        !config.instances.is_empty()
            || !config.static_addresses.is_empty()
            || !config.static_routes.is_empty()
            || !config.static_rules.is_empty()
            || runs_sync && config.global.sync_daemon.as_ref().is_some_and(|sync| sync.instance.is_empty())
    };
    Supervised {
        name: "vrrpd",
        tool: Tool::Vrrpd,
        args: child_arguments::vrrpd(options, &options.socket),
        spare_args: options.spare_socket().map(|socket| child_arguments::vrrpd(options, &socket)),
        has_extra_options: !options.vrrpd.is_empty(),
        file: options.file.clone(),
        pid_file: options.vrrp_pid_file.clone(),
        block: "vrrp_instance",
        has_work: Box::new(has_work),
        allowed: !options.check || options.vrrp,
        wanted: false,
        running: None,
        stop_pipe: None,
        not_before: Time::ZERO,
        orphan: None,
        first_due: None,
        next_warning: None,
    }
}

pub(super) fn tcpcheck(options: &Options) -> Supervised {
    Supervised {
        name: "tcpcheck",
        tool: Tool::Tcpcheck,
        args: child_arguments::tcpcheck(options),
        spare_args: None,
        has_extra_options: !options.tcpcheck.is_empty(),
        file: options.file.clone(),
        pid_file: options.checkers_pid_file.clone(),
        block: "virtual_server",
        has_work: Box::new(|config| !config.virtual_servers.is_empty()),
        allowed: !options.vrrp || options.check,
        wanted: false,
        running: None,
        stop_pipe: None,
        not_before: Time::ZERO,
        orphan: None,
        first_due: None,
        next_warning: None,
    }
}
