//! Runs the `vrrp_script`s and logs their results.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};

use lvs_core::conf::model::Script;
use lvs_core::rate_limit::RateLimiter;
use lvs_core::runtime::scripts::job::Job;
use lvs_core::runtime::scripts::runner::Children;
use lvs_core::time::Time;
use nix::sys::signal::Signal;

use super::{TrackChange, TrackedBlocks};
use crate::keepalived_log;
use crate::track::script_rules::{Action, Outcome, Runs, ScriptCheck, ScriptRules};
use crate::track::{Kind, TrackState};

/// One tracked script.
struct Entry {
    script: Script,
    /// The program, or the reason why it was rejected.
    job: Result<Job, String>,
    check: ScriptCheck,
    /// The ID of the current run in [`Children`].
    run: Option<u64>,
    /// The last line of standard error of the last run, if that run failed.
    stderr: Option<String>,
    /// When the script last went down, and the run that caused it.
    last_failure: Option<(Time, Outcome)>,
    /// When a failure was last logged, and its text.
    logged: Option<(Time, String)>,
}

#[derive(Default)]
pub(super) struct ScriptRunner {
    entries: Vec<Entry>,
    /// Starts and reaps the script processes. Created when the first script is configured.
    children: Option<Children>,
    actions: Vec<Action>,
    is_stopped: bool,
}

impl ScriptRunner {
    pub(super) fn configure(
        &mut self,
        blocks: &TrackedBlocks,
        now: Time,
        watch: impl Fn(BorrowedFd<'_>) -> io::Result<()>,
    ) {
        let mut old = std::mem::take(&mut self.entries);
        if !blocks.scripts.is_empty() && self.children.is_none() {
            let children = Children::new().and_then(|c| watch(c.as_fd()).map(|()| c));
            self.children = children.map_err(|e| log::error!("cannot run tracked scripts: {e}")).ok();
        }
        for script in &blocks.scripts {
            // A script that was disabled starts afresh, because its earlier state may be stale.
            let at = old.iter().position(|e| e.script.name == script.name && e.job.is_ok());
            let mut entry = at.map(|i| old.swap_remove(i));
            if let Some(other) = entry.as_mut().filter(|e| e.script.command != script.command) {
                if let Some(run) = other.run.take() {
                    self.signal(run, Signal::SIGKILL);
                }
                other.check.restart(now);
            }
            self.entries.push(updated_entry(entry, script, prepare(script, blocks), now));
        }
        for run in old.iter().filter_map(|e| e.run) {
            self.signal(run, Signal::SIGKILL);
        }
    }

    fn signal(&mut self, run: u64, signal: Signal) {
        if let Some(children) = &mut self.children {
            children.signal(run, signal);
        }
    }

    /// Terminates the running scripts, ignores their results and starts no more.
    pub(super) fn stop(&mut self) {
        self.is_stopped = true;
        self.children.iter_mut().for_each(Children::terminate_all);
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        self.entries.iter().filter(|e| e.job.is_ok() && !self.is_stopped).map(|e| e.check.deadline()).min()
    }

    pub(super) fn process_events(&mut self, now: Time, changes: &mut Vec<TrackChange>) {
        let Some(children) = &mut self.children else { return };
        let exits = children.exits();
        if self.is_stopped {
            return;
        }
        for exit in exits {
            if let Some(entry) = self.entries.iter_mut().find(|e| e.run == Some(exit.number)) {
                entry.run = None;
                let outcome = Outcome::from(exit.end);
                if let (Some(Outcome::Status(before)), Outcome::Status(status)) =
                    (entry.check.last(), &outcome)
                {
                    if before != status {
                        keepalived_log::script_status(&entry.script.name, *status);
                    }
                }
                entry.check.ended(outcome, &mut self.actions);
                entry.stderr = exit.stderr.filter(|_| entry.has_failed());
                entry.perform(&mut self.actions, children, changes, now);
                entry.log_other_failure(now);
            }
        }
        for entry in self.entries.iter_mut().filter(|e| e.job.is_ok()) {
            entry.check.tick(now, &mut self.actions);
            entry.perform(&mut self.actions, children, changes, now);
        }
    }

    pub(super) fn all(&self) -> Vec<TrackChange> {
        self.entries.iter().map(Entry::change).collect()
    }

    pub(super) fn is_provisional(&self, name: &str) -> bool {
        self.entries
            .iter()
            .any(|e| *e.script.name == name && e.job.as_ref().is_ok_and(Job::must_succeed_first))
    }

    pub(super) fn runs(&self, name: &str, with_stderr: bool) -> Option<Runs> {
        let entry = self.entries.iter().find(|e| *e.script.name == name)?;
        let outcome = match &entry.job {
            Ok(_) => entry.check.last()?.clone(),
            Err(why) => Outcome::NotStarted(why.clone()),
        };
        let stderr = entry.stderr.as_ref().filter(|_| with_stderr);
        let text = stderr.map_or_else(|| outcome.to_string(), |line| format!("{outcome}: {line}"));
        Some(Runs { last_result: text, last: outcome, last_failure: entry.last_failure.clone() })
    }
}

/// Ends running scripts, so that none outlives the daemon.
impl Drop for ScriptRunner {
    fn drop(&mut self) {
        self.stop();
    }
}

/// Applies a `vrrp_script` block to the tracked script `entry`, which keeps its state, or creates a new one.
fn updated_entry(entry: Option<Entry>, script: &Script, job: Result<Job, String>, now: Time) -> Entry {
    let must_succeed_first = job.as_ref().is_ok_and(Job::must_succeed_first);
    let rules = ScriptRules { must_succeed_first, ..ScriptRules::from(script) };
    match entry {
        Some(mut entry) => {
            entry.check.reload(rules, now);
            Entry { script: script.clone(), job, ..entry }
        }
        None => Entry {
            script: script.clone(),
            job,
            check: ScriptCheck::new(rules, now),
            run: None,
            stderr: None,
            last_failure: None,
            logged: None,
        },
    }
}

fn prepare(script: &Script, blocks: &TrackedBlocks) -> Result<Job, String> {
    let name = &*script.name;
    match blocks.programs.get(&script.command, &blocks.global) {
        Ok((job, warning)) => {
            if let Some(warning) = warning {
                log::warn!("vrrp_script {name}: {warning}");
            }
            Ok(job)
        }
        Err(why) => {
            log::error!("vrrp_script {name} is switched off, the instances that track it ignore it: {why}");
            Err(why.to_string())
        }
    }
}

impl Entry {
    fn state(&self) -> TrackState {
        if self.job.is_ok() { self.check.state() } else { TrackState::Off }
    }

    fn change(&self) -> TrackChange {
        TrackChange { kind: Kind::Script, name: self.script.name.value.clone(), state: self.state() }
    }

    fn perform(
        &mut self,
        actions: &mut Vec<Action>,
        children: &mut Children,
        changes: &mut Vec<TrackChange>,
        now: Time,
    ) {
        for action in actions.drain(..) {
            match (action, self.run, &self.job) {
                (Action::Start, _, Ok(job)) => self.start(job.clone(), children),
                (Action::Terminate, Some(run), _) => {
                    self.stderr = children.stderr(run);
                    children.signal(run, Signal::SIGTERM);
                }
                (Action::Kill, Some(run), _) => children.signal(run, Signal::SIGKILL),
                (Action::Changed(state), ..) => {
                    if matches!(state, TrackState::Down | TrackState::Doubtful) {
                        self.last_failure = self.check.last().map(|outcome| (now, outcome.clone()));
                    }
                    self.log_state(state, now);
                    changes.push(self.change());
                }
                _ => (),
            }
        }
    }

    /// Starts a run. If it cannot be passed to the starter thread, it later counts as timed out.
    fn start(&mut self, job: Job, children: &mut Children) {
        let run = children.start_captured(job);
        self.run = run.map_err(|e| log::error!("vrrp_script {}: {e}", *self.script.name)).ok();
    }

    fn has_failed(&self) -> bool {
        self.check.last().is_some_and(|outcome| *outcome != Outcome::Status(0))
    }

    /// Describes the last run: `exit status 1 (/etc/check: connection refused)`.
    fn describe_run(&self) -> String {
        let outcome = self.check.last().map(ToString::to_string).unwrap_or_default();
        let program = self.job.as_ref().map_or("", Job::name);
        let stderr = self.stderr.as_ref().map(|line| format!(": {line}")).unwrap_or_default();
        format!("{outcome} ({program}{stderr})")
    }

    fn log_state(&mut self, state: TrackState, now: Time) {
        let (name, last) = (&*self.script.name, self.describe_run());
        if let Some(outcome) = self.check.last().filter(|_| state != TrackState::Off) {
            let result = if state == TrackState::Up { "succeeded" } else { &outcome.in_keepalived_words() };
            keepalived_log::script_state(name, result);
        }
        match state {
            TrackState::Up => return log::info!("vrrp_script {name} succeeds"),
            TrackState::Off => {
                log::error!(
                    "vrrp_script {name}: the instances that track it ignore it until it runs: {last}"
                );
            }
            _ => log::warn!("vrrp_script {name} fails: {last}"),
        }
        self.logged = Some((now, last));
    }

    /// Logs a failed run that has not changed the script's state: either `fall` is not reached yet, or the script is
    /// already down and now fails for a different reason.
    fn log_other_failure(&mut self, now: Time) {
        if !self.has_failed()
            || self.logged.as_ref().is_some_and(|(at, _)| now.since(*at) < RateLimiter::INTERVAL)
        {
            return;
        }
        let last = self.describe_run();
        if self.state() == TrackState::Up || self.logged.as_ref().is_none_or(|(_, text)| *text != last) {
            log::warn!("vrrp_script {}: a run failed: {last}", *self.script.name);
            self.logged = Some((now, last));
        }
    }
}
