//! One run of a daemon, from its start to its exit.

use std::fs;
use std::time::Duration;

use lvs_core::sys::clock;

use super::control::{self, Reply};
use super::journal::Journal;
use crate::storm::check::{ExitContext, Invariant, Outcome, Usage, check_exit, check_growth};
use crate::storm::plan::Program;
use crate::{Daemon, Host, Line, Signal, pause};

/// The time that a daemon has to start, answer or exit. It allows for an overloaded machine.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);
/// How long to wait for a frozen daemon, which cannot answer.
const FROZEN_TIMEOUT: Duration = Duration::from_millis(200);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// What is known about the configuration that a daemon runs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Loaded {
    Current,
    /// The daemon got SIGHUP for the current file, but may not have read it yet.
    Signaled,
    Outdated,
}

/// Dropping a process kills it and moves its log to the journal.
pub(super) struct Process {
    name: String,
    host: Host,
    /// The daemons whose control sockets are used. The `keepalived` command has them as its children.
    programs: &'static [Program],
    /// The pid files of those children.
    children: &'static [&'static str],
    daemon: Daemon,
    journal: Journal,
    journaled_lines: usize,
    last_usage: Option<Usage>,
    /// True once the daemon has answered, which shows that it handles signals.
    pub(super) is_ready: bool,
    pub(super) is_frozen: bool,
    pub(super) loaded: Loaded,
    /// True if the file has changed since the last start or confirmed reload, even in parts that this daemon ignores.
    pub(super) has_unread_config: bool,
    pub(super) exit: ExitContext,
}

impl Process {
    pub(super) fn start(
        name: &str,
        host: &Host,
        programs: &'static [Program],
        children: &'static [&'static str],
        command: &str,
        journal: &Journal,
    ) -> Self {
        Self {
            name: format!("{name} on {}", host.name()),
            host: host.clone(),
            programs,
            children,
            daemon: host.spawn(command),
            journal: journal.clone(),
            journaled_lines: 0,
            last_usage: None,
            is_ready: false,
            is_frozen: false,
            loaded: Loaded::Current,
            has_unread_config: false,
            exit: ExitContext::default(),
        }
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    pub(super) fn is_running(&self) -> bool {
        self.daemon.running()
    }

    /// Returns false if the daemon has exited, or was frozen before it was known to be ready.
    pub(super) fn wait_until_ready(&mut self) -> bool {
        if !self.is_ready && !self.is_frozen {
            let answers =
                |program: &Program| self.send(*program, "status", None).outcome == Outcome::Accepted;
            self.is_ready = poll(|| !self.is_running() || self.programs.iter().all(answers));
        }
        self.is_ready && self.is_running()
    }

    /// Waits for a log line, for a daemon that has no control socket.
    pub(super) fn wait_until_logged(&mut self, part: &str) {
        self.is_ready = poll(|| !self.is_running() || self.daemon.log().contains(part));
    }

    /// Reloads each daemon through its control socket.
    pub(super) fn reload(&mut self, argument: Option<&str>) {
        let outcomes: Vec<_> =
            self.programs.iter().map(|program| self.request(*program, "reload", argument)).collect();
        if outcomes.iter().all(|outcome| *outcome == Outcome::Accepted) {
            (self.loaded, self.has_unread_config) = (Loaded::Current, false);
        }
    }

    pub(super) fn request(&mut self, program: Program, command: &str, argument: Option<&str>) -> Outcome {
        if !self.wait_until_ready() {
            return Outcome::Refused;
        }
        let Reply { outcome, text } = self.send(program, command, argument);
        self.journal.note(format!(
            "{}: {command}: {outcome:?}: {}",
            self.name,
            text.trim().replace('\n', " ")
        ));
        outcome
    }

    fn send(&self, program: Program, command: &str, argument: Option<&str>) -> Reply {
        let timeout = if self.is_frozen { FROZEN_TIMEOUT } else { RESPONSE_TIMEOUT };
        control::request(&self.host, program, command, argument, timeout)
    }

    pub(super) fn set_frozen(&mut self, is_frozen: bool) {
        let signal = if is_frozen { Signal::SIGSTOP } else { Signal::SIGCONT };
        if self.children.is_empty() {
            self.daemon.signal(signal);
        } else if self.is_frozen != is_frozen {
            self.signal_children(self.children, signal);
        }
        self.is_frozen = is_frozen;
    }

    /// Kills a child of the `keepalived` command, which then starts it again.
    pub(super) fn kill_child(&mut self, pid_file: &str) {
        self.set_frozen(false);
        if !self.exit.terminated && self.wait_until_ready() {
            self.signal_children(&[pid_file], Signal::SIGKILL);
            self.is_ready = false;
        }
    }

    fn signal_children(&self, pid_files: &[&str], signal: Signal) {
        if !self.host.is_on() {
            return;
        }
        // The numbers are valid only on the host. A child that is not running has no file.
        let pids: Vec<_> =
            pid_files.iter().filter_map(|file| fs::read_to_string(self.host.path(file)).ok()).collect();
        let pids: Vec<_> = pids.iter().map(|pid| pid.trim()).collect();
        self.host.sh(&format!("kill -{} {}", signal as i32, pids.join(" ")));
    }

    /// Asks the `keepalived` command for its state and statistics files.
    pub(super) fn request_dumps(&self) {
        self.daemon.signal(Signal::SIGUSR1);
        self.daemon.signal(Signal::SIGUSR2);
    }

    /// Sends SIGHUP, after which the configuration counts as `loaded`.
    pub(super) fn hang_up(&mut self, loaded: Loaded) {
        if self.wait_until_ready() {
            self.daemon.signal(Signal::SIGHUP);
            self.loaded = loaded;
        }
    }

    /// Sends SIGTERM and SIGCONT, as systemd does.
    pub(super) fn terminate(&mut self) {
        if !self.is_ready {
            self.set_frozen(false);
        }
        if self.wait_until_ready() {
            self.exit.terminated = true;
            self.daemon.signal(Signal::SIGTERM);
            self.set_frozen(false);
        }
    }

    pub(super) fn kill(&mut self) {
        self.exit.killed |= self.is_running();
        self.daemon.signal(Signal::SIGKILL);
    }

    /// Waits for the daemon to exit. Records a violation if it does not exit, or exits without a valid reason.
    pub(super) fn reap(mut self) {
        if self.is_frozen {
            self.set_frozen(false);
        }
        if !poll(|| !self.is_running()) {
            self.journal.report([Invariant::Daemon.violated(format!("{} does not exit", self.name))]);
            return;
        }
        let status = self.exit_status();
        self.journal.note(format!("{}: exit status {status}", self.name));
        self.journal.report(check_exit(&self.name, self.exit, status, &self.daemon.log()));
    }

    /// Waits for the daemon to exit and for the rest of its log.
    pub(super) fn exit_status(&self) -> i32 {
        self.daemon.wait_for_exit(RESPONSE_TIMEOUT)
    }

    /// Returns the current usage, and reports excessive growth since the previous call.
    pub(super) fn measure(&mut self) -> Option<Usage> {
        let directory = format!("/proc/{}", self.daemon.pid());
        let status = fs::read_to_string(format!("{directory}/status")).ok()?;
        let memory = status.lines().find_map(|line| line.strip_prefix("RssAnon:"))?;
        let memory_kib = memory.trim_end_matches("kB").trim().parse().ok()?;
        let descriptors = fs::read_dir(format!("{directory}/fd")).ok()?.count() as u64;
        let usage = Usage { memory_kib, descriptors };
        self.journal.report(check_growth(&self.name, self.last_usage.replace(usage).unwrap_or(usage), usage));
        Some(usage)
    }

    /// Copies the new log lines to the journal, and returns them.
    pub(super) fn flush_log(&mut self) -> Vec<Line> {
        let lines = self.daemon.lines_after(self.journaled_lines);
        for line in &lines {
            self.journal.note_at(line.at, format!("  {}| {}", self.name, line.text));
        }
        self.journaled_lines += lines.len();
        lines
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.flush_log();
    }
}

/// Returns false if the condition is still not met after [`RESPONSE_TIMEOUT`].
fn poll(mut condition: impl FnMut() -> bool) -> bool {
    let deadline = clock::now() + RESPONSE_TIMEOUT;
    while !condition() {
        if clock::now() > deadline {
            return false;
        }
        pause(POLL_INTERVAL);
    }
    true
}
