//! Decides from the remaining connections whether a drain is complete.

use std::time::Duration;

use lvs_core::draining::RemainingConnections;
use lvs_core::ipvs::ServerState;
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::time::Time;

use crate::commands::drain::targets::Target;

/// The options that end a drain early.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Limits {
    /// The maximum time to wait.
    pub timeout: Option<Duration>,
    /// Whether to ignore inactive connections.
    pub skip_inactive: bool,
    /// Whether to ignore persistence templates.
    pub skip_persistent: bool,
}

/// The state of a drain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Status {
    /// The drain is still in progress. Holds the remaining connections.
    Waiting(RemainingConnections),
    /// The drain is complete. Holds the connections that the limits ignore.
    Drained(RemainingConnections),
    /// The timeout expired with these connections remaining.
    TimedOut(RemainingConnections),
    /// Someone else changed the listed servers during the drain. Also holds the connections of the other servers.
    Interfered(Vec<(Target, Interference)>, RemainingConnections),
}

/// A change by another program or administrator to a server that is being drained.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Interference {
    /// The server was removed.
    Removed,
    /// The server was given this weight.
    Weight(u32),
}

/// A running drain.
#[derive(Clone, Debug)]
pub(super) struct Drain {
    targets: Vec<Target>,
    limits: Limits,
    begun: Time,
}

impl Drain {
    /// Starts tracking a drain whose weights were set to 0 at `now`.
    pub(super) fn new(targets: Vec<Target>, limits: Limits, now: Time) -> Self {
        Self { targets, limits, begun: now }
    }

    pub(super) fn targets(&self) -> &[Target] {
        &self.targets
    }

    pub(super) fn begun(&self) -> Time {
        self.begun
    }

    /// Returns when the drain times out, if it has a timeout.
    pub(super) fn deadline(&self) -> Option<Time> {
        self.limits.timeout.map(|t| self.begun + t)
    }

    /// Returns the distinct services of the drained servers.
    pub(super) fn keys(&self) -> Vec<ServiceKey> {
        let mut keys: Vec<_> = self.targets.iter().map(|t| t.key).collect();
        keys.dedup();
        keys
    }

    /// Evaluates the drain against the current servers of its services.
    pub(super) fn status(&self, servers: &[(ServiceKey, ServerState)], now: Time) -> Status {
        let (mut left, mut changed) = (RemainingConnections::default(), Vec::new());
        for target in &self.targets {
            let found = servers.iter().find(|(k, s)| *k == target.key && s.endpoint == target.endpoint);
            match found {
                None => changed.push((target.clone(), Interference::Removed)),
                Some((_, s)) if s.server.weight != 0 => {
                    changed.push((target.clone(), Interference::Weight(s.server.weight)));
                }
                Some((_, s)) => left += RemainingConnections::from(s),
            }
        }
        if !changed.is_empty() {
            Status::Interfered(changed, left)
        } else if self.done(left) {
            Status::Drained(left)
        } else if self.deadline().is_some_and(|d| now >= d) {
            Status::TimedOut(left)
        } else {
            Status::Waiting(left)
        }
    }

    fn done(&self, left: RemainingConnections) -> bool {
        left.active == 0
            && (left.persistent == 0 || self.limits.skip_persistent)
            && (left.inactive == 0 || self.limits.skip_inactive)
    }
}
