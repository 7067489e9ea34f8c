//! The remaining connections of a drain, and their progress display.

use std::fmt;
use std::fmt::{Display, Formatter, Write};
use std::ops::AddAssign;
use std::time::Duration;

use crate::ipvs::ServerState;
use crate::time::Time;

/// The usable width of a terminal. Some terminals wrap a line that fills the last column.
const MAX_LINE_WIDTH: usize = 79;
const MAX_BAR_WIDTH: usize = 20;

/// Without a terminal, a line is printed when the counts change, and at least this often as a sign of life.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(60);

/// The connections that remain on one or more real servers during a drain.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RemainingConnections {
    /// Established connections.
    pub active: u64,
    /// Connections that are opening or closing, and all UDP flows.
    pub inactive: u64,
    /// Persistence templates, each of which binds a client to the server.
    pub persistent: u64,
}

impl RemainingConnections {
    /// Returns the sum of active, inactive and persistent connections.
    pub(crate) fn total(&self) -> u64 {
        self.active + self.inactive + self.persistent
    }
}

impl From<&ServerState> for RemainingConnections {
    fn from(s: &ServerState) -> Self {
        Self { active: s.active.into(), inactive: s.inactive.into(), persistent: s.persistent.into() }
    }
}

impl AddAssign for RemainingConnections {
    fn add_assign(&mut self, other: Self) {
        self.active += other.active;
        self.inactive += other.inactive;
        self.persistent += other.persistent;
    }
}

impl Display for RemainingConnections {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} active, {} inactive, {} persistent", self.active, self.inactive, self.persistent)
    }
}

/// The progress display of a drain: a bar on a terminal, otherwise one line per change.
#[derive(Clone, Debug)]
pub struct Progress {
    terminal: bool,
    begun: Time,
    deadline: Option<Time>,
    peak: u64,
    last: Option<(RemainingConnections, Time)>,
}

impl Progress {
    /// Creates the display for a drain that started at `begun` and times out at `deadline`.
    pub fn new(terminal: bool, begun: Time, deadline: Option<Time>) -> Self {
        Self { terminal, begun, deadline, peak: 0, last: None }
    }

    /// Returns the text to print for the latest connection count, or `None` if no update is due.
    pub fn show(&mut self, left: RemainingConnections, now: Time) -> Option<String> {
        // Measured from the peak, not from the start: persistence brings clients back even at weight 0.
        self.peak = self.peak.max(left.total());
        let text = self.status(left, now);
        if self.terminal {
            return Some(format!("\r{}\x1b[K", bar(&text, left.total(), self.peak)));
        }
        let due = match self.last {
            None => true,
            Some((counts, when)) => counts != left || now.since(when) >= HEARTBEAT_INTERVAL,
        };
        due.then(|| {
            self.last = Some((left, now));
            format!("{text}\n")
        })
    }

    /// Returns the text that erases the progress bar. Print it before any other output.
    pub fn clear(&self) -> &'static str {
        if self.terminal { "\r\x1b[K" } else { "" }
    }

    /// Formats a line such as `12 left: 3 active, 5 inactive, 4 persistent; 0:42, gives up at 10:00`.
    fn status(&self, left: RemainingConnections, now: Time) -> String {
        let mut text = format!("{} left: {left}; {}", left.total(), clock(now.since(self.begun)));
        if let Some(deadline) = self.deadline {
            // Writing to a String cannot fail.
            let _ = write!(text, ", gives up at {}", clock(deadline.since(self.begun)));
        }
        text
    }
}

fn bar(text: &str, left: u64, peak: u64) -> String {
    let room = MAX_LINE_WIDTH.saturating_sub(text.len() + 3).min(MAX_BAR_WIDTH);
    if room < 5 {
        return text.chars().take(MAX_LINE_WIDTH).collect();
    }
    let gone = u128::from(peak - left);
    let done = usize::try_from(room as u128 * gone / u128::from(peak.max(1))).unwrap_or(room);
    format!("[{}{}] {text}", "#".repeat(done), ".".repeat(room - done))
}

/// Formats a duration as `0:42` or `1:02:03`.
pub fn clock(d: Duration) -> String {
    let seconds = d.as_secs();
    let (h, m, s) = (seconds / 3600, seconds / 60 % 60, seconds % 60);
    if h > 0 { format!("{h}:{m:02}:{s:02}") } else { format!("{m}:{s:02}") }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn active(active: u64) -> RemainingConnections {
        RemainingConnections { active, ..RemainingConnections::default() }
    }

    #[test]
    fn non_terminal_prints_changes_and_heartbeat() {
        let mut view = Progress::new(false, Time::ZERO, Some(Time::ZERO + SECOND * 600));
        let mut at = |seconds: u32, n| view.show(active(n), Time::ZERO + SECOND * seconds);
        assert_eq!(
            at(0, 3).as_deref(),
            Some("3 left: 3 active, 0 inactive, 0 persistent; 0:00, gives up at 10:00\n")
        );
        assert_eq!(at(1, 3), None);
        assert!(at(2, 2).is_some());
        assert_eq!(at(61, 2), None);
        assert!(at(62, 2).is_some());
    }

    #[test]
    fn a_terminal_gets_a_bar() {
        let mut view = Progress::new(true, Time::ZERO, None);
        let mut at = |n| view.show(active(n), Time::ZERO + SECOND).unwrap();
        let text = "4 left: 4 active, 0 inactive, 0 persistent; 0:01";
        assert_eq!(at(4), format!("\r[{}] {text}\x1b[K", ".".repeat(20)));
        assert!(at(2).contains(&format!("[{}{}]", "#".repeat(10), ".".repeat(10))));
        // Returning clients must not move the bar below zero.
        assert!(at(9).contains(&format!("[{}]", ".".repeat(20))));
    }

    proptest! {
        #[test]
        fn the_bar_fits_an_80_column_terminal(counts in any::<[u32; 3]>(), later in any::<[u32; 3]>(), s in 0u32..9_000_000) {
            let mut view = Progress::new(true, Time::ZERO, Some(Time::ZERO + SECOND * 9_000_000));
            for [active, inactive, persistent] in [counts, later] {
                let left = RemainingConnections { active: active.into(), inactive: inactive.into(), persistent: persistent.into() };
                let text = view.show(left, Time::ZERO + SECOND * s).unwrap();
                let line = text.trim_start_matches('\r').trim_end_matches("\x1b[K");
                prop_assert!(line.len() < 80, "{}", line);
            }
        }
    }
}
