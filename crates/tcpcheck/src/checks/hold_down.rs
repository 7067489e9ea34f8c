//! Flap damping (`--hold-down`, `--hold-down-max`).

use std::time::Duration;

/// The default of `--hold-down-max`.
const DEFAULT_MAX: Duration = Duration::from_secs(300);

/// Flap damping: how long a server that fails repeatedly stays out of the table although it passes again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct HoldDown {
    /// The hold-down after the second outage. It doubles with each further outage.
    pub base: Duration,
    /// The maximum hold-down. Staying up for longer than this resets the outage count.
    pub max: Duration,
}

impl HoldDown {
    /// Creates the settings from the flags. The default maximum is raised to `base` if it is shorter.
    pub(crate) fn new(base: Duration, max: Option<Duration>) -> Self {
        Self { base, max: max.unwrap_or(DEFAULT_MAX.max(base)) }
    }

    /// Returns how long a server must pass every attempt before it comes back up. The time is zero for the first outage
    /// and `base` for the second, and it doubles with each further outage.
    pub(super) fn after_outage(self, outages: u32) -> Duration {
        match outages {
            0 | 1 => Duration::ZERO,
            n => self.base.saturating_mul(1 << (n - 2).min(20)).min(self.max),
        }
    }

    /// Returns true if a server that was up for this long starts again with its first outage.
    pub(super) fn resets_after(self, uptime: Duration) -> bool {
        uptime > self.max
    }
}
