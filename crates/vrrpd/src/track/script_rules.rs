//! The state machine of one `vrrp_script`: interval, timeout, `rise` and `fall`.
//!
//! Runs start at a fixed interval and never overlap. If a run is still going when the next is due, the next starts as soon as it
//! exits. The timeout defaults to the interval, so a hanging script fails once per interval and reaches `fall` as fast as in
//! keepalived. After a timeout, the process group gets SIGTERM and later SIGKILL. As in keepalived, the first result sets the
//! state regardless of `rise` and `fall`.

use std::fmt;
use std::time::Duration;

use lvs_core::conf::model::Script;
use lvs_core::runtime::scripts::runner::{RunResult, describe_errno};
use lvs_core::time::Time;
use serde::Serialize;

use super::TrackState;

/// The time between SIGTERM and SIGKILL.
const KILL_DELAY: Duration = Duration::from_secs(2);

/// The result of one run of a script.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// The script exited with this status.
    Status(i32),
    /// The script was killed by this signal.
    Signal(i32),
    /// The script exceeded its timeout.
    TimedOut,
    /// The script could not be started, for this reason. As in keepalived, this counts as a success if the script has
    /// never run: the cause is usually the same on all routers.
    NotStarted(String),
    /// The host lacked the resources to start the script, or its file is being written. This counts as neither success nor failure.
    NoResources(String),
    /// The script exited, but its status could not be read, for this reason.
    Unknown(String),
}

impl Outcome {
    /// Describes a failed run as keepalived's log does.
    pub(crate) fn in_keepalived_words(&self) -> String {
        match self {
            Self::Status(status) => format!("failed (exited with status {status})"),
            Self::Signal(number) => format!("failed (due to signal {number})"),
            Self::TimedOut => "timed_out".to_owned(),
            other => format!("failed ({other})"),
        }
    }
}

/// What `vrrpd status` shows of a script's runs.
#[derive(Clone, Debug)]
pub struct Runs {
    /// The outcome of the last run.
    pub last: Outcome,
    /// The same in words, possibly with a line of standard error.
    pub last_result: String,
    /// When the script last went down, and the outcome that caused it.
    pub last_failure: Option<(Time, Outcome)>,
}

impl From<RunResult> for Outcome {
    fn from(end: RunResult) -> Self {
        match end {
            RunResult::Status(status) => Self::Status(status),
            RunResult::Signal(number) => Self::Signal(number),
            RunResult::NotStarted(errno) if end.is_host_failure() || errno == nix::libc::ETXTBSY => {
                Self::NoResources(describe_errno(errno))
            }
            RunResult::NotStarted(errno) => Self::NotStarted(describe_errno(errno)),
            RunResult::Unknown(errno) => Self::Unknown(describe_errno(errno)),
        }
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Status(status) => write!(f, "exit status {status}"),
            Self::Signal(number) => write!(f, "ended by signal {number}"),
            Self::TimedOut => f.write_str("not done in time"),
            Self::NotStarted(why) => write!(f, "not started: {why}"),
            Self::NoResources(why) => write!(f, "this host cannot run it: {why}"),
            Self::Unknown(why) => write!(f, "ended, its status is not known: {why}"),
        }
    }
}

/// An action that [`ScriptCheck`] asks its caller to perform.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Run the script.
    Start,
    /// Send SIGTERM to the script's process group.
    Terminate,
    /// Send SIGKILL to the script's process group.
    Kill,
    /// Report this new state to the instances that track the script.
    Changed(TrackState),
}

/// The timing and thresholds of a script.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ScriptRules {
    /// The time from one start to the next.
    pub interval: Duration,
    /// The longest time that a run may take.
    pub timeout: Duration,
    /// The number of consecutive successes that change the state to up.
    pub rise: u32,
    /// The number of consecutive failures that change the state to down.
    pub fall: u32,
    /// Whether the script counts as failed until its first result.
    pub init_fail: bool,
    /// Whether the script is provisional: its failures are [`TrackState::Doubtful`] until it has been up.
    pub must_succeed_first: bool,
}

impl From<&Script> for ScriptRules {
    fn from(s: &Script) -> Self {
        Self {
            interval: s.interval.value,
            timeout: s.timeout.value,
            rise: s.rise.value,
            fall: s.fall.value,
            init_fail: s.init_fail.value,
            must_succeed_first: false,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Run {
    Idle,
    /// The script is running and times out at this time.
    Running(Time),
    /// SIGTERM was sent, and SIGKILL follows at this time.
    Ending(Time),
    /// SIGKILL was sent, and the process has not exited yet.
    Killed,
}

/// Schedules the runs of one script and derives its state from their results.
#[derive(Clone, Debug)]
pub struct ScriptCheck {
    rules: ScriptRules,
    next: Time,
    run: Run,
    /// A run must start as soon as the previous one has exited.
    due: bool,
    state: TrackState,
    /// The number of consecutive results that contradict `state`.
    opposing_results: u32,
    /// Whether the current command has had a result.
    has_result: bool,
    /// Whether the current command has ever started.
    has_started: bool,
    /// Whether the current command has ever brought the script up.
    has_passed: bool,
    last: Option<Outcome>,
}

impl ScriptCheck {
    /// Creates a check whose first run is due at `now`.
    pub fn new(rules: ScriptRules, now: Time) -> Self {
        let state = if rules.init_fail { TrackState::Presumed } else { TrackState::Unknown };
        Self {
            rules,
            next: now,
            run: Run::Idle,
            due: false,
            state,
            opposing_results: 0,
            has_result: false,
            has_started: false,
            has_passed: false,
            last: None,
        }
    }

    /// Returns the current state of the script.
    pub fn state(&self) -> TrackState {
        self.state
    }

    /// Returns the result of the last run.
    pub fn last(&self) -> Option<&Outcome> {
        self.last.as_ref()
    }

    /// Applies new rules after a reload and keeps the state.
    pub fn reload(&mut self, rules: ScriptRules, now: Time) {
        if self.rules.interval != rules.interval {
            self.next = self.next.min(now + rules.interval);
        }
        self.rules = rules;
    }

    /// Restarts the schedule at `now` after a reload has changed the command.
    ///
    /// The state is kept until the first result of the new command, which applies regardless of `rise` and `fall`.
    pub fn restart(&mut self, now: Time) {
        (self.run, self.due, self.next) = (Run::Idle, false, now);
        (self.opposing_results, self.has_result) = (0, false);
        (self.has_started, self.has_passed) = (false, false);
    }

    /// Returns when [`ScriptCheck::tick`] must next be called.
    pub fn deadline(&self) -> Time {
        match self.run {
            Run::Idle | Run::Killed => self.next,
            Run::Running(t) | Run::Ending(t) => t.min(self.next),
        }
    }

    /// Appends the actions that are due at `now` to `out`.
    pub fn tick(&mut self, now: Time, out: &mut Vec<Action>) {
        match self.run {
            Run::Running(limit) if now >= limit => {
                self.run = Run::Ending(now + KILL_DELAY);
                out.push(Action::Terminate);
                self.result(Outcome::TimedOut, out);
            }
            Run::Ending(limit) if now >= limit => {
                self.run = Run::Killed;
                out.push(Action::Kill);
            }
            _ => (),
        }
        if now >= self.next {
            self.schedule_next(now);
        }
        if self.due && self.run == Run::Idle {
            self.due = false;
            self.run = Run::Running(now + self.rules.timeout);
            out.push(Action::Start);
        }
    }

    fn schedule_next(&mut self, now: Time) {
        let late = now - self.next;
        let interval = self.rules.interval.max(Duration::from_millis(1));
        // Stay in phase with the first start, unless a whole interval was missed.
        self.next = if late < interval { self.next + interval } else { now + interval };
        self.due = true;
    }

    /// Records that the run has exited or failed to start. The next [`ScriptCheck::tick`] starts another run if one is due.
    pub fn ended(&mut self, outcome: Outcome, out: &mut Vec<Action>) {
        let counted = matches!(self.run, Run::Running(_));
        self.run = Run::Idle;
        if counted {
            self.result(outcome, out);
        }
    }

    fn result(&mut self, outcome: Outcome, out: &mut Vec<Action>) {
        if matches!(outcome, Outcome::NoResources(_)) {
            self.last = Some(outcome);
            // Instances must not wait for such a script. A lack of resources leaves a known state unchanged.
            if self.state == TrackState::Unknown {
                self.state = TrackState::Off;
                out.push(Action::Changed(TrackState::Off));
            }
            return;
        }
        let is_success = outcome == Outcome::Status(0);
        self.has_started |= !matches!(outcome, Outcome::NotStarted(_));
        let to = match outcome {
            _ if is_success || !self.has_started => TrackState::Up,
            Outcome::NotStarted(_) => TrackState::Doubtful,
            _ if self.rules.must_succeed_first && !self.has_passed => TrackState::Doubtful,
            _ => TrackState::Down,
        };
        self.last = Some(outcome);
        let needed = if to == TrackState::Up { self.rules.rise } else { self.rules.fall };
        self.opposing_results = if to == self.state { 0 } else { self.opposing_results + 1 };
        let enough = !self.has_result || self.opposing_results >= needed;
        self.has_result = true;
        if to != self.state && enough {
            self.state = to;
            self.opposing_results = 0;
            out.push(Action::Changed(to));
        }
        self.has_passed |= is_success && self.state == TrackState::Up;
    }
}

#[cfg(test)]
mod tests;
