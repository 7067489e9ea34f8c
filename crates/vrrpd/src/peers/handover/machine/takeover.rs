//! Decides how long a new master waits for the connection state of one instance.
//!
//! The wait may start before the VIPs move. It ends shortly after the old master's final notice rather than at a fixed
//! time, because either host may be busy. Timeouts cover an old master that sends nothing or never finishes.

use std::time::Duration;

use lvs_core::time::Time;

/// How long a takeover continues after the old master reports that it has sent all connections. The kernel needs time
/// to process the sync messages, and clients retransmit lost packets after 200 ms.
pub(in crate::peers) const SETTLE_TIME: Duration = Duration::from_millis(400);
/// How long to wait for the old master's first handover notice, which announces its connections. A busy vrrpd sends it
/// late.
const FIRST_NOTICE_TIMEOUT: Duration = Duration::from_secs(2);
/// The shorter wait for the old master's first handover notice on a host that is also a real server, whose TCP replies
/// are dropped meanwhile.
const REAL_SERVER_NOTICE_TIMEOUT: Duration = Duration::from_millis(400);
/// The wait for the first notice of a preempted master that has offered nothing.
const UNKNOWN_MASTER_TIMEOUT: Duration = Duration::from_millis(100);
/// How long to wait for each further handover notice from the old master.
const NEXT_NOTICE_TIMEOUT: Duration = Duration::from_secs(3);
/// The longest that handover notices from the old master can extend a takeover. No real handover takes this long.
const MAX_DURATION: Duration = Duration::from_secs(10);

/// What is known about the old master when the VIPs are added.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Predecessor {
    /// It has offered its connections, and the offer has arrived.
    Offering,
    /// It has offered nothing, and learns only now that it is preempted.
    Preempted,
    /// It has offered nothing, and has had time to send a notice.
    Silent,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Stage {
    /// The old master has not announced its connections yet.
    #[default]
    Expecting,
    Receiving,
    /// The VIPs were added at this time.
    TakingOver(Time),
    /// The final notice has arrived.
    Settling,
}

/// The takeover of one instance, from the moment it is expected until shortly after the VIPs have moved.
#[derive(Default)]
pub(super) struct Takeover {
    stage: Stage,
    /// When the takeover ends unless the old master sends a further handover notice.
    pub(super) until: Time,
}

impl Takeover {
    /// Waits for VIPs that are added at `begin`. Returns true if that replaces an earlier takeover.
    pub(super) fn expect(&mut self, begin: Time) -> bool {
        let is_replaced = matches!(self.stage, Stage::TakingOver(_) | Stage::Settling);
        if is_replaced {
            *self = Self::default();
        }
        self.until = self.until.max(begin + FIRST_NOTICE_TIMEOUT);
        is_replaced
    }

    /// Starts the timeouts when the VIPs are added. `is_real_server` is true if this host is also a real server.
    pub(super) fn begin(&mut self, predecessor: Predecessor, is_real_server: bool, now: Time) {
        let timeout = match (self.stage, predecessor) {
            (Stage::TakingOver(_) | Stage::Settling, _) => return,
            (Stage::Receiving, _) => NEXT_NOTICE_TIMEOUT,
            (_, Predecessor::Offering) if is_real_server => REAL_SERVER_NOTICE_TIMEOUT,
            (_, Predecessor::Offering) => FIRST_NOTICE_TIMEOUT,
            (_, Predecessor::Preempted) => UNKNOWN_MASTER_TIMEOUT,
            (_, Predecessor::Silent) => Duration::ZERO,
        };
        *self = Self { stage: Stage::TakingOver(now), until: now + timeout };
    }

    /// Handles a notice that announces connections.
    pub(super) fn extend(&mut self, now: Time) {
        let until = self.until.max(now + NEXT_NOTICE_TIMEOUT);
        match self.stage {
            Stage::Expecting | Stage::Receiving => *self = Self { stage: Stage::Receiving, until },
            Stage::TakingOver(since) => self.until = until.min(since + MAX_DURATION),
            Stage::Settling => {}
        }
    }

    /// Handles the final notice. Returns false if it is a duplicate.
    pub(super) fn settle(&mut self, now: Time) -> bool {
        if self.stage == Stage::Settling {
            return false;
        }
        *self = Self { stage: Stage::Settling, until: now + SETTLE_TIME };
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Time {
        Time::ZERO + Duration::from_millis(millis)
    }

    fn expected() -> Takeover {
        Takeover { stage: Stage::Expecting, until: at(600) }
    }

    #[test]
    fn takeover_ends_after_final_notice_or_timeout() {
        for (has_notice, is_real_server, until) in
            [(false, false, 2500), (false, true, 900), (true, true, 3500)]
        {
            let mut takeover = expected();
            if has_notice {
                takeover.extend(at(100));
            }
            takeover.begin(Predecessor::Offering, is_real_server, at(500));
            assert_eq!(takeover.until, at(until), "{has_notice} {is_real_server}");
            takeover.extend(at(900));
            assert_eq!(takeover.until, at(3900));
            assert!(takeover.settle(at(1000)), "the final notice is accepted");
            takeover.extend(at(1100));
            assert!(!takeover.settle(at(1100)), "later notices are ignored");
            assert_eq!(takeover.until, at(1400));
        }
        let mut endless = expected();
        endless.begin(Predecessor::Offering, false, at(0));
        for second in 0..100 {
            endless.extend(at(second * 1000));
        }
        assert_eq!(endless.until, at(10_000));
    }

    #[test]
    fn nothing_is_awaited_from_a_silent_master() {
        for (predecessor, until) in [(Predecessor::Silent, 500), (Predecessor::Preempted, 600)] {
            let mut takeover = expected();
            takeover.begin(predecessor, false, at(500));
            assert_eq!(takeover.until, at(until));
        }
    }
}
