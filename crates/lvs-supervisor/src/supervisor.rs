//! Supervises vrrpd and tcpcheck: starts those that the configuration needs, writes their pid files, forwards signals, and
//! restarts a child that exits or hangs.
//!
//! tcpcheck clears the IPVS table when it stops, so it must outlive vrrpd, which holds the VIPs until it has handed the
//! connections over. The order must also hold if this process is killed, or if all three are signaled together. tcpcheck
//! therefore stops at the end of a pipe that only this process and vrrpd keep open.

use std::io;
use std::path::PathBuf;
use std::process::ExitStatus;
use std::time::Duration;

use lvs_core::compatibility::Compatibility;
use lvs_core::conf::Diag;
use lvs_core::conf::schema::Tool;
use lvs_core::runtime::cli::BraceTolerance;
use lvs_core::runtime::config;
use lvs_core::runtime::daemon::control_socket::LineServer;
use lvs_core::runtime::daemon::systemd::Systemd;
use lvs_core::runtime::notify::startup_shutdown::LifecycleScripts;
use lvs_core::sys::clock;
use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::sys::signals::{ReceivedSignal, SignalCommand, Signals};
use lvs_core::time::Time;
use lvs_protocol::vrrpd::control_protocol::{self, Response};
use lvs_protocol::vrrpd::run_dir;
use nix::fcntl::OFlag;
use nix::unistd::pipe2;

use super::child_status::Load;
use super::options::Options;
use super::parent_socket;
use super::pending_loads::{PendingLoads, Waiter};
use super::pid_file::PidFile;
use super::supervised::{KILL, RELOAD, STOP, Supervised, tcpcheck, vrrpd};

/// The exit status of both daemons for errors that a restart cannot fix, such as an invalid configuration.
const EXIT_PERMANENT_ERROR: i32 = 2;

/// How long a child may take to exit after a stop request before it is killed. systemd signals only the parent, and
/// kills the parent after 90 s.
const STOP_TIMEOUT: Duration = Duration::from_secs(85);
/// How long the report of readiness to systemd waits for the children. systemd would stop a service that never reports.
const READY_TIMEOUT: Duration = Duration::from_secs(10);
const SHUTTING_DOWN: &str = "keepalived is shutting down and cannot reload its configuration";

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
    /// When to report readiness at the latest. `None` once the startup is over.
    ready_by: Option<Time>,
    control: Option<LineServer>,
    pending: PendingLoads,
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
        let children = vec![vrrpd(options).with_stop_pipe(write), tcpcheck(options).with_stop_pipe(read)];
        let systemd = Systemd::from_env(clock::now());
        Ok(Self {
            file: options.file.clone(),
            braces: BraceTolerance::from(Compatibility::Keepalived),
            children,
            signals,
            poll,
            systemd,
            lifecycle_scripts: LifecycleScripts::default(),
            status: None,
            kill_at: None,
            ready_by: None,
            control: None,
            pending: PendingLoads::default(),
        })
    }

    /// Supervises the children until shutdown, and returns the exit status.
    ///
    /// # Errors
    /// Polling fails.
    pub(super) fn run(&mut self, pid_file: &mut PidFile) -> io::Result<u8> {
        self.select_children();
        self.lifecycle_scripts.run_startup_until_stop(&self.signals);
        self.handle_signals();

        if let Err(e) = self.listen() {
            log::warn!("cannot create the control socket: {e}: only SIGHUP can reload");
        }
        self.ready_by = Some(clock::now() + READY_TIMEOUT);
        self.wait_for_children(Waiter::Startup, Time::ZERO, Vec::new());

        let mut events = Vec::new();
        loop {
            let now = clock::now();
            for child in &mut self.children {
                if let Err(e) = child.start_if_due(now, &self.poll) {
                    log::error!("{} cannot be started: {e}", child.name);
                    self.pending.record(
                        child.name,
                        &Load { began: now, result: Err(format!("cannot be started: {e}")) },
                    );
                }
            }

            self.report_progress(now);
            let is_running = self.children.iter().any(|child| child.running.is_some());
            if let Some(status) = self.status.filter(|_| !is_running) {
                self.lifecycle_scripts.run_shutdown();
                return Ok(status);
            }

            let own = [self.systemd.deadline(), self.kill_at, self.ready_by];
            self.poll.wait(
                self.children.iter().map(Supervised::deadline).chain(own).flatten().min(),
                &mut events,
            )?;
            if self.kill_at.take_if(|at| *at <= clock::now()).is_some() {
                log::error!("a child has not stopped within {STOP_TIMEOUT:?}: killing it");
                self.children.iter().for_each(|child| child.send(KILL));
            }

            self.systemd.tick(clock::now());
            self.handle_signals();
            self.restore_pid_files(pid_file);
            self.serve_requests();
            self.children.iter_mut().for_each(|child| child.watch(&mut self.pending));
            self.reap();
        }
    }

    /// Writes deleted pid files again, before any request is answered. After a stop request, they are left to the next daemon.
    fn restore_pid_files(&mut self, own: &mut PidFile) {
        if self.status.is_none() {
            let children =
                self.children.iter_mut().filter_map(|child| child.running.as_mut()?.pid_file.as_mut());
            children.chain([own]).for_each(PidFile::restore);
        }
    }

    fn listen(&mut self) -> io::Result<()> {
        let control = parent_socket::listen()?;
        self.poll.add(&control, 0, Interest::Read)?;
        self.control = Some(control);
        Ok(())
    }

    fn serve_requests(&mut self) {
        if self.control.as_ref().is_some_and(|control| !control.exists() && control.is_idle()) {
            // Another process has deleted the socket. After a failure, the next wakeup tries again.
            let _ = self.listen();
        }
        for request in self.control.as_mut().map(LineServer::requests).unwrap_or_default() {
            match control_protocol::parse(&request) {
                Ok(control_protocol::Command::Reload) if self.status.is_none() => {
                    let since = clock::now();
                    let errors = self.reload();
                    self.wait_for_children(Waiter::Client(request.client), since, errors);
                }
                Ok(control_protocol::Command::Reload) => {
                    self.respond(request.client, Err(SHUTTING_DOWN.to_owned()));
                }
                _ => self.respond(request.client, Err("not understood".to_owned())),
            }
        }
    }

    fn respond(&mut self, client: u64, result: Result<(), String>) {
        let response = Response::of(&result.map(|()| format!("{} is reloaded", self.file.display())));
        if let Some(control) = &mut self.control {
            control.respond(client, response);
        }
    }

    /// Makes `waiter` wait until every child has started, reloaded or stopped.
    fn wait_for_children(&mut self, waiter: Waiter, since: Time, errors: Vec<String>) {
        let involved = self.children.iter().filter(|child| child.wanted || child.running.is_some());
        self.pending.add(waiter, since, involved.map(|child| child.name).collect(), errors);
    }

    /// Reports finished starts and reloads to their clients, and the state of the children to systemd.
    fn report_progress(&mut self, now: Time) {
        while let Some((waiter, result)) = self.pending.take_finished() {
            match waiter {
                Waiter::Startup => self.ready_by = self.ready_by.map(|_| now),
                Waiter::Client(client) => self.respond(client, result),
            }
        }
        // A start that has failed with an error is never reported as ready.
        if self.ready_by.take_if(|by| *by <= now).is_some() && self.status.is_none_or(|status| status == 0) {
            self.systemd.ready();
        }
        let summaries =
            self.children.iter().filter_map(|child| Some(child.running.as_ref()?.status.summary.as_str()));
        self.systemd.status(|| summaries.filter(|text| !text.is_empty()).collect::<Vec<_>>().join("; "));
    }

    /// Starts, reloads and stops children as the configuration requires. Returns the errors that no child will report.
    fn reload(&mut self) -> Vec<String> {
        let errors = self.select_children();
        self.children.iter().for_each(|child| child.send(if child.wanted { RELOAD } else { STOP }));
        errors
    }

    /// Reads the configuration and decides which children must run. An unreadable file changes nothing.
    ///
    /// Returns the errors that no running child will refuse: a starting child skips invalid blocks, and so does a reload that
    /// loses nothing by them.
    fn select_children(&mut self) -> Vec<String> {
        let mut errors = Vec::new();
        let file = self.file.to_string_lossy();
        let mut loaded = config::load(self.braces.compatibility(), &file, Tool::Tcpcheck, None)
            .map(|parsed| (parsed.config, parsed.findings));
        if let Ok((config, findings)) = &mut loaded {
            let accepted = self.braces.apply(config, findings);
            errors.extend(
                accepted.iter().map(|error| format!("{error}\nThis error does not prevent the reload.")),
            );
        }

        match loaded {
            // A top-level error may hide blocks. Running children report it and keep their configuration.
            Ok((_, findings))
                if self.children.iter().any(|child| child.running.is_some())
                    && findings
                        .iter()
                        .any(|f| f.stops(Tool::Vrrpd, false) && f.stops(Tool::Tcpcheck, false)) => {}
            Ok((config, findings)) => {
                self.children.iter_mut().for_each(|child| child.wanted = child.is_needed(&config, &findings));
                self.lifecycle_scripts = LifecycleScripts::all(&config);
                let is_unreported = |finding: &&Diag| {
                    let mut affected =
                        self.children.iter().filter(|c| c.allowed && finding.stops(c.tool, false)).peekable();
                    affected.peek().is_some()
                        && affected.all(|child| !child.wanted || child.running.is_none())
                };
                errors.extend(findings.iter().filter(is_unreported).map(ToString::to_string));
            }
            Err(why) => {
                log::error!("{}: {why}", self.file.display());
                let has_child = self.children.iter().any(|child| child.running.is_some());
                errors.extend((!has_child).then(|| format!("{}: {why}", self.file.display())));
            }
        }

        if !self.children.iter().any(|child| child.wanted) {
            log::warn!("{} has no work for vrrpd or tcpcheck: waiting for SIGHUP", self.file.display());
        }
        errors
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
            SignalCommand::Reload => drop(self.reload()),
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
        self.pending.cancel(SHUTTING_DOWN);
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
            let Some(process) = &mut child.running else { continue };
            let Ok(Some(status)) = process.child.try_wait() else { continue };
            let started = process.status.started;
            child.running = None;
            if child.wanted {
                self.handle_failure(at, status, started);
            } else {
                self.pending.record(child.name, &Load { began: clock::now(), result: Ok(()) });
            }
        }
    }

    /// Decides what follows the unrequested exit of a child that was `started` at this time.
    fn handle_failure(&mut self, at: usize, status: ExitStatus, started: Time) {
        let (child, result) =
            (&mut self.children[at], Err(format!("has ended ({status}); the log has the reason")));
        if status.code() != Some(EXIT_PERMANENT_ERROR) {
            log::warn!("{} ended ({status}): starting it again", child.name);
            return self.pending.record(child.name, &Load { began: started, result });
        }
        let is_socket_taken = || run_dir::is_taken(run_dir::shared(), control_protocol::NAME);
        if let Some(args) = child.spare_args.take_if(|_| is_socket_taken()) {
            log::info!(
                "starting {} again with a control socket that is named after its pid file",
                child.name
            );
            (child.args, child.not_before) = (args, Time::ZERO);
            return;
        }
        log::error!("{} cannot start (see its error above): fix the cause and send SIGHUP", child.name);
        child.wanted = false;
        self.pending.record(child.name, &Load { began: clock::now(), result });
        // Only a restart can fix a wrong option, and half a director must not take the VIPs from a whole one.
        let may_be_option = child.has_extra_options && self.ready_by.is_some();
        if may_be_option || self.children.iter().all(|child| !child.wanted) {
            self.stop(2);
        }
    }
}
