//! Decides whether a server normally accepts this director's probes of the VIP, so that a failure means a lost VIP.
//!
//! A firewall that admits the VIP only from clients is open for a moment while it restarts. A few passed probes therefore
//! prove nothing about a server that has blocked them before.

use std::time::Duration;

use lvs_core::time::Time;

/// How long the probes must pass if the first ones were blocked.
const PROBATION_TIME: Duration = Duration::from_secs(30);
/// How long a failure counts without a pass. If the evidence was wrong, the server gets no client that could correct it.
const PRESUMPTION_TIME: Duration = Duration::from_secs(900);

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
    /// No probe has passed, but clients have failed too.
    PresumedUntil(Time),
    /// The server is known to accept the probes. This state is final.
    Trusted,
}

impl VipTrust {
    /// Returns true if a failure of the probe means that the server has failed.
    pub(crate) fn is_proven(self) -> bool {
        matches!(self, Self::Trusted | Self::PresumedUntil(_))
    }

    /// Returns a presumption that begins now.
    pub(crate) fn presumed(now: Time) -> Self {
        Self::PresumedUntil(now + PRESUMPTION_TIME)
    }

    /// Makes the failures count for a while, although no probe has passed.
    pub(crate) fn presume(&mut self, now: Time) {
        if !self.is_proven() {
            *self = Self::presumed(now);
        }
    }

    /// Ends a presumption whose time is over.
    pub(crate) fn expire(&mut self, now: Time) {
        if matches!(*self, Self::PresumedUntil(end) if end <= now) {
            *self = Self::Unknown;
        }
    }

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
        if !self.is_proven() {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn presumption_ends_unless_a_probe_passes() {
        let (mut failing, end) = (VipTrust::Blocked, Time::ZERO + PRESUMPTION_TIME);
        failing.presume(Time::ZERO);
        failing.record_lone_failure();
        assert!(failing.is_proven());

        let mut passing = failing;
        passing.record_pass(Time::ZERO);
        for trust in [&mut failing, &mut passing] {
            trust.expire(end);
        }
        assert_eq!((failing.is_proven(), passing.is_proven()), (false, true));
    }
}
