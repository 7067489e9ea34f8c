//! One run of a daemon, from its start to its exit.

use std::fs;
use std::time::Duration;

use lvs_core::sys::clock;

use super::control::{self, Reply};
use super::journal::Journal;
use crate::storm::check::{ExitContext, Invariant, Outcome, Usage, check_exit, check_growth};
use crate::storm::plan::Program;
use crate::{Daemon, Host, Signal, pause};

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
    program: Program,
    daemon: Daemon,
    journal: Journal,
    journaled_lines: usize,
    last_usage: Option<Usage>,
    /// True once the daemon has answered, which shows that it handles signals.
    pub(super) is_ready: bool,
    pub(super) is_frozen: bool,
    pub(super) loaded: Loaded,
    pub(super) exit: ExitContext,
}

impl Process {
    pub(super) fn start(host: &Host, program: Program, command: &str, journal: &Journal) -> Self {
        Self {
            name: format!("{} on {}", command.split(' ').next().unwrap_or_default(), host.name()),
            host: host.clone(),
            program,
            daemon: host.spawn(command),
            journal: journal.clone(),
            journaled_lines: 0,
            last_usage: None,
            is_ready: false,
            is_frozen: false,
            loaded: Loaded::Current,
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
            let answers = || self.send("status", None).outcome == Outcome::Accepted;
            self.is_ready = poll(|| !self.is_running() || answers());
        }
        self.is_ready && self.is_running()
    }

    /// Waits for a log line, for a daemon that has no control socket.
    pub(super) fn wait_until_logged(&mut self, part: &str) {
        self.is_ready = poll(|| !self.is_running() || self.daemon.log().contains(part));
    }

    pub(super) fn request(&mut self, command: &str, argument: Option<&str>) -> Outcome {
        if !self.wait_until_ready() {
            return Outcome::Refused;
        }
        let Reply { outcome, text } = self.send(command, argument);
        self.journal.note(format!(
            "{}: {command}: {outcome:?}: {}",
            self.name,
            text.trim().replace('\n', " ")
        ));
        outcome
    }

    fn send(&self, command: &str, argument: Option<&str>) -> Reply {
        let timeout = if self.is_frozen { FROZEN_TIMEOUT } else { RESPONSE_TIMEOUT };
        control::request(&self.host, self.program, command, argument, timeout)
    }

    pub(super) fn set_frozen(&mut self, is_frozen: bool) {
        self.is_frozen = is_frozen;
        self.daemon.signal(if is_frozen { Signal::SIGSTOP } else { Signal::SIGCONT });
    }

    pub(super) fn hang_up(&mut self) {
        if self.wait_until_ready() {
            self.daemon.signal(Signal::SIGHUP);
            self.loaded = Loaded::Signaled;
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
        let status = self.daemon.wait_for_exit(RESPONSE_TIMEOUT);
        self.journal.note(format!("{}: exit status {status}", self.name));
        self.journal.report(check_exit(&self.name, self.exit, status, &self.daemon.log()));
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

    pub(super) fn flush_log(&mut self) {
        for line in self.daemon.lines_after(self.journaled_lines) {
            self.journal.note_at(line.at, format!("  {}| {}", self.name, line.text));
            self.journaled_lines += 1;
        }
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
