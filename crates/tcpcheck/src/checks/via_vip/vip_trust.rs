//! Decides whether a server normally accepts this director's probes of the VIP, so that a failure means a lost VIP.
//!
//! A firewall that admits the VIP only from clients is open for a moment while it restarts. A few passed probes therefore
//! prove nothing about a server that has blocked them before.

use std::time::Duration;

use lvs_core::time::Time;

/// How long the probes must pass if the first ones were blocked.
const PROBATION_TIME: Duration = Duration::from_secs(30);

/// What the probes of one VIP on one server have shown so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum VipTrust {
    /// The server has not responded yet.
    #[default]
    Unknown,
    /// The first probes failed while the server's own address responded.
    Blocked,
    /// The first probes were blocked, but all have passed since this time.
    PassingSince(Time),
    /// The server is known to accept the probes. This state is final.
    Trusted,
}

impl VipTrust {
    /// Records a passed probe that was sent at `time`.
    pub(crate) fn record_pass(&mut self, time: Time) {
        match *self {
            Self::Blocked => *self = Self::PassingSince(time),
            Self::PassingSince(first) if time.since(first) < PROBATION_TIME => {}
            _ => *self = Self::Trusted,
        }
    }

    /// Records a probe that failed while the server's own address responded.
    pub(crate) fn record_lone_failure(&mut self) {
        if *self != Self::Trusted {
            *self = Self::Blocked;
        }
    }

    /// Records any other attempt that has not reached the VIP.
    pub(crate) fn record_gap(&mut self) {
        if matches!(self, Self::PassingSince(_)) {
            *self = Self::Blocked;
        }
    }
}
