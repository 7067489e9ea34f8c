//! Draining real servers: the weights to set, the connections to wait for, and the progress display.

use std::fmt::{self, Display, Formatter, Write};
use std::ops::AddAssign;
use std::time::Duration;

use crate::ipvs::ServerState;
use crate::time::Time;

#[doc(hidden)]
#[deprecated]
pub use self::RemainingConnections as Left;

// The remaining connections of a drain, and their progress display.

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
    pub fn total(&self) -> u64 {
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

// Keeps the hash slots of an `sh` service stable while servers are drained.

/// The kernel stores a weight as a signed integer.
const MAX_WEIGHT: u32 = i32::MAX.unsigned_abs();

/// Returns the weights that drain servers of an `sh` service without moving the clients of its other servers.
///
/// `servers` has each server's usual weight and whether it is drained, in the order in which the kernel lists them.
///
/// The scheduler fills its hash table by cycling through that list, with as many consecutive slots per server as its weight and
/// at least one. Weight 0 alone would shorten the cycle and shift nearly every slot. The nearest servers in service on both sides
/// therefore borrow the slots that a drained server gives up.
pub fn sh_weights(servers: &[(u32, bool)]) -> Vec<u32> {
    let mut weights: Vec<u32> =
        servers.iter().map(|&(weight, drained)| if drained { 0 } else { weight }).collect();
    let in_service = |index: &usize| matches!(servers[*index], (1.., false));
    for (index, (weight, _)) in servers.iter().enumerate().filter(|(_, (_, drained))| *drained) {
        let (before, after) = ((0..index).rfind(in_service), (index..servers.len()).find(in_service));
        let freed = weight.saturating_sub(1);
        for (neighbor, slots) in [(before.or(after), freed / 2), (after.or(before), freed.div_ceil(2))] {
            if let Some(neighbor) = neighbor {
                weights[neighbor] = weights[neighbor].saturating_add(slots).min(MAX_WEIGHT);
            }
        }
    }
    weights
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

    /// The owner of each slot of the kernel's `sh` table.
    fn slots(weights: impl Iterator<Item = u32> + Clone) -> Vec<usize> {
        let cycle = weights.enumerate().flat_map(|(index, weight)| (0..weight.max(1)).map(move |_| index));
        cycle.cycle().take(256).collect()
    }

    proptest! {
        #[test]
        fn servers_in_service_keep_their_sh_slots(servers in prop::collection::vec((0u32..120, any::<bool>()), 1..9)) {
            let weights = sh_weights(&servers);
            let (before, after) = (slots(servers.iter().map(|s| s.0)), slots(weights.iter().copied()));
            for (before, after) in before.into_iter().zip(after) {
                match servers[before] {
                    (1.., false) => prop_assert_eq!(before, after),
                    _ => prop_assert_eq!(weights[before], 0),
                }
            }
        }
    }
}
