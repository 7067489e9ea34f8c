//! Decides how long a failed server stays in the table with weight 0. No I/O.

use std::time::Duration;

use lvs_core::desired::ServerHealth;
use lvs_core::time::Time;

use crate::sysctls::demand::Removal;

/// The first removal of a parked server. The kernel needs a moment to drop its connections.
const FIRST_ABSENCE: Duration = Duration::from_millis(100);
/// Each further removal lasts this many times as long, because a backup may keep receiving entries for the server.
const ABSENCE_FACTOR: u32 = 4;

/// Whether a failed server is listed with weight 0, which keeps its connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GracePeriod {
    /// No timer runs: the server is up, kept or finishing its requests, or `--reset-after` is off.
    Unused,
    RunningSince(Time),
    /// The server would be removed, but its own weight is 0. It stays listed, so that the script which has set that
    /// weight can still edit it with ipvsadm.
    Parked {
        removals: u32,
    },
    /// A parked server is out of the table for a time, which frees its clients.
    Absent {
        until: Time,
        removals: u32,
    },
    /// The server stays out of the table until it is up or kept.
    Over,
}

/// What a failure of its checks means for a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OnFailure {
    /// Weight 0 would strand its clients, or no option asks for it.
    Remove,
    StartTimer,
    /// The server is drained, and may have closed its listener in order to finish its requests.
    LetFinish,
}

/// What [`GracePeriod::next`] needs to know about a server.
#[derive(Clone, Copy, Debug)]
pub(super) struct Facts {
    pub health: ServerHealth,
    pub on_failure: OnFailure,
    /// True if it is parked instead of removed.
    pub may_park: bool,
}

impl GracePeriod {
    /// Returns the state at `now`. `limit` is the time of `--reset-after`.
    pub(super) fn next(self, server: Facts, limit: Option<Duration>, now: Time) -> Self {
        if server.health.up || server.health.kept {
            return Self::Unused;
        }
        if server.health.removed {
            return Self::Over;
        }

        let expired = if server.may_park { Self::Parked { removals: self.removals() } } else { Self::Over };
        let timer = |since| match limit {
            Some(limit) if now.since(since) >= limit => expired,
            _ => Self::RunningSince(since),
        };

        match (self, server.on_failure) {
            (Self::Absent { until, .. }, _) if server.may_park && now < until => self,
            (_, OnFailure::Remove) => expired,
            _ if limit.is_none() => Self::Unused,
            (Self::Over | Self::Absent { .. }, _) if !server.may_park => Self::Over,
            (_, OnFailure::LetFinish) => Self::Unused,
            (Self::RunningSince(since), OnFailure::StartTimer) => timer(since),
            (Self::Unused, OnFailure::StartTimer) => timer(now),
            // A script has given the server a weight again before its checks pass.
            (Self::Parked { .. }, OnFailure::StartTimer) if !server.may_park => timer(now),
            (Self::Parked { .. } | Self::Absent { .. } | Self::Over, OnFailure::StartTimer) => expired,
        }
    }

    /// Returns the state of a server that leaves the table now, because its clients would stay with weight 0.
    /// `persistence` is the timeout of its sticky clients.
    pub(super) fn after_removal(self, removal: Removal, persistence: Duration, now: Time) -> Self {
        // The kernel revives the entries that have not expired when the server returns.
        let mut time = removal.lifetime + persistence;
        if removal.flushes {
            time = time.min(FIRST_ABSENCE.saturating_mul(ABSENCE_FACTOR.saturating_pow(self.removals())));
        }
        Self::Absent { until: now + time, removals: self.removals().saturating_add(1) }
    }

    fn removals(self) -> u32 {
        match self {
            Self::Parked { removals } | Self::Absent { removals, .. } => removals,
            Self::Unused | Self::RunningSince(_) | Self::Over => 0,
        }
    }

    pub(crate) fn is_parked(self) -> bool {
        matches!(self, Self::Parked { .. })
    }

    /// Returns true if the server must not be in the table.
    pub(crate) fn has_run_out(self) -> bool {
        matches!(self, Self::Over | Self::Absent { .. })
    }
}

#[cfg(test)]
mod tests {
    use super::GracePeriod::{Absent, Over, Parked, RunningSince, Unused};
    use super::OnFailure::{LetFinish, Remove, StartTimer};
    use super::*;

    const LIMIT: Option<Duration> = Some(Duration::from_secs(30));

    fn at(second: u64) -> Time {
        Time::ZERO + Duration::from_secs(second)
    }

    #[test]
    fn each_transition_has_its_row() {
        let failed = |on_failure| Facts { health: ServerHealth::new(false), on_failure, may_park: false };
        let idle = |on_failure| Facts { may_park: true, ..failed(on_failure) };
        let with = |health| Facts { health, ..idle(StartTimer) };
        let down = ServerHealth::new(false);

        let (parked, returned) = (Parked { removals: 0 }, Parked { removals: 2 });
        let (absent, due) = (Absent { until: at(101), removals: 2 }, Absent { until: at(100), removals: 2 });

        // The time is 100.
        for (before, server, limit, expected) in [
            (Over, with(ServerHealth::new(true)), LIMIT, Unused),
            (absent, with(ServerHealth { kept: true, ..down }), LIMIT, Unused),
            (parked, with(ServerHealth { removed: true, ..down }), LIMIT, Over),
            // A server with a weight
            (Unused, failed(Remove), LIMIT, Over),
            (Unused, failed(Remove), None, Over),
            (Unused, failed(StartTimer), None, Unused),
            (Unused, failed(StartTimer), LIMIT, RunningSince(at(100))),
            (Unused, failed(StartTimer), Some(Duration::ZERO), Over),
            (RunningSince(at(71)), failed(StartTimer), LIMIT, RunningSince(at(71))),
            (RunningSince(at(70)), failed(StartTimer), LIMIT, Over),
            (RunningSince(at(70)), failed(LetFinish), LIMIT, Unused),
            (Over, failed(StartTimer), LIMIT, Over),
            (Over, failed(LetFinish), LIMIT, Over),
            // A server whose own weight is 0
            (Unused, idle(Remove), None, parked),
            (Unused, idle(Remove), LIMIT, parked),
            (Unused, idle(StartTimer), LIMIT, RunningSince(at(100))),
            (RunningSince(at(70)), idle(StartTimer), LIMIT, parked),
            (returned, idle(StartTimer), LIMIT, returned),
            (parked, idle(LetFinish), LIMIT, Unused),
            (absent, idle(Remove), None, absent),
            (absent, idle(LetFinish), LIMIT, absent),
            (due, idle(Remove), None, returned),
            (due, idle(StartTimer), LIMIT, returned),
            // A server whose weight changes while it is down
            (Over, idle(Remove), None, parked),
            (Over, idle(StartTimer), LIMIT, parked),
            (Over, idle(LetFinish), LIMIT, Unused),
            (parked, failed(Remove), None, Over),
            (parked, failed(StartTimer), LIMIT, RunningSince(at(100))),
            (absent, failed(StartTimer), LIMIT, Over),
        ] {
            assert_eq!(before.next(server, limit, at(100)), expected, "{before:?}, {server:?}, {limit:?}");
        }
    }

    #[test]
    fn absence_grows_up_to_the_time_in_which_all_entries_expire() {
        for (flushes, removals, milliseconds) in [
            (true, 0, 100),
            (true, 1, 400),
            (true, 7, 960_000),
            (true, u32::MAX, 960_000),
            (false, 0, 960_000),
        ] {
            let removal = Removal { resets: flushes, flushes, lifetime: Duration::from_secs(900) };
            let period = Parked { removals }.after_removal(removal, Duration::from_secs(60), Time::ZERO);

            let until = Time::ZERO + Duration::from_millis(milliseconds);
            assert_eq!(period, Absent { until, removals: removals.saturating_add(1) });
        }
    }
}
