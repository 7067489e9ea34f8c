//! `vrrp_track_process`: matches processes by name and arguments, and applies the quorum and its delays.

use std::time::Duration;

use lvs_core::conf::model::TrackProcess;
use lvs_core::time::Time;

use super::TrackState;

/// The kernel truncates process names to this length.
const MAX_COMM_BYTES: usize = 15;

/// Selects the processes that count towards a quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pattern {
    words: Vec<String>,
    parameters: Parameters,
    full_command: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Parameters {
    /// The arguments are ignored.
    Any,
    /// The arguments must be equal.
    Exact,
    /// The last argument only has to start with the configured one.
    Initial,
    /// Further arguments may follow the configured ones.
    Partial,
}

impl From<&TrackProcess> for Pattern {
    fn from(p: &TrackProcess) -> Self {
        let parameters = match p.param_match.as_ref().map(|m| m.as_str()) {
            Some("initial") => Parameters::Initial,
            Some("partial") => Parameters::Partial,
            // As keepalived.conf(5) specifies, `param_match` without parameters matches only processes that have none.
            Some(_) => Parameters::Exact,
            None if p.process.len() > 1 => Parameters::Exact,
            None => Parameters::Any,
        };
        Self { words: p.process.value.clone(), parameters, full_command: *p.full_command }
    }
}

impl Pattern {
    /// Returns true if matching needs the command line, and false if the kernel's short name is enough.
    pub fn needs_command_line(&self) -> bool {
        self.full_command || self.parameters != Parameters::Any
    }

    /// Returns true if a process with this short name and NUL-separated command line matches.
    pub fn matches(&self, name: &str, command_line: &[u8]) -> bool {
        let Some(wanted) = self.words.first() else { return false };
        if !self.needs_command_line() {
            return name == truncate_to_comm(wanted);
        }
        let text = command_line.strip_suffix(b"\0").unwrap_or(command_line);
        let mut words = text.split(|b| *b == 0);
        let program = words.next().unwrap_or_default();
        // `haproxy` must match /usr/sbin/haproxy. A script matches by its short name, because argv[0] is its interpreter.
        let file = program.rsplit(|b| *b == b'/').next().unwrap_or_default();
        let same = program == wanted.as_bytes() || file == wanted.as_bytes() || name == wanted;
        same && self.parameters_match(&words.collect::<Vec<_>>())
    }

    fn parameters_match(&self, given: &[&[u8]]) -> bool {
        let wanted: Vec<&[u8]> = self.words[1..].iter().map(String::as_bytes).collect();
        match self.parameters {
            Parameters::Any => true,
            Parameters::Exact => wanted == given,
            Parameters::Partial if wanted.is_empty() => given.is_empty(),
            Parameters::Partial => given.starts_with(&wanted),
            Parameters::Initial => match (wanted.split_last(), given.split_last()) {
                (None, None) => true,
                (Some((last, rest)), Some((given_last, given_rest))) => {
                    rest == given_rest && given_last.starts_with(last)
                }
                _ => false,
            },
        }
    }
}

fn truncate_to_comm(name: &str) -> &str {
    let end = (0..=MAX_COMM_BYTES.min(name.len())).rev().find(|i| name.is_char_boundary(*i)).unwrap_or(0);
    &name[..end]
}

/// Compares the number of matching processes with the quorum. `fork_delay` and `terminate_delay` debounce changes.
#[derive(Clone, Debug)]
pub struct ProcessCount {
    quorum: u32,
    quorum_max: u32,
    fork_delay: Duration,
    terminate_delay: Duration,
    state: TrackState,
    changing: Option<(TrackState, Time)>,
}

impl ProcessCount {
    /// Creates a counter whose state is unknown.
    pub fn new(p: &TrackProcess) -> Self {
        Self {
            quorum: *p.quorum,
            quorum_max: p.quorum_max.as_ref().map_or(u32::MAX, |m| **m),
            fork_delay: *p.fork_delay,
            terminate_delay: *p.terminate_delay,
            state: TrackState::Unknown,
            changing: None,
        }
    }

    /// Sets the initial state, to carry it over a reload.
    pub fn with_state(self, state: TrackState) -> Self {
        Self { state, ..self }
    }

    /// Returns the debounced result of comparing the number of processes with the quorum.
    pub fn state(&self) -> TrackState {
        self.state
    }

    /// Returns true if finding more than `known` processes could change the state.
    pub fn wants_more(&self, known: usize) -> bool {
        let known = u32::try_from(known).unwrap_or(u32::MAX);
        known < self.quorum || self.quorum_max != u32::MAX
    }

    /// Records the number of matching processes. Returns true if the state changed.
    pub fn count(&mut self, processes: usize, now: Time) -> bool {
        let n = u32::try_from(processes).unwrap_or(u32::MAX);
        let to = if n >= self.quorum && n <= self.quorum_max { TrackState::Up } else { TrackState::Down };
        if to == self.state {
            self.changing = None;
            return false;
        }
        let delay = if to == TrackState::Up { self.fork_delay } else { self.terminate_delay };
        // The first count takes effect without a delay.
        let at = if self.state == TrackState::Unknown { now } else { now + delay };
        match self.changing {
            Some((wanted, _)) if wanted == to => (),
            _ => self.changing = Some((to, at)),
        }
        self.tick(now)
    }

    /// Applies a pending change whose delay has expired. Returns true if the state changed.
    pub fn tick(&mut self, now: Time) -> bool {
        let due = self.changing.take_if(|(_, at)| *at <= now);
        if let Some((to, _)) = due {
            self.state = to;
        }
        due.is_some()
    }

    /// Returns when [`ProcessCount::tick`] must next be called.
    pub fn deadline(&self) -> Option<Time> {
        self.changing.map(|(_, at)| at)
    }
}

#[cfg(test)]
mod tests;
