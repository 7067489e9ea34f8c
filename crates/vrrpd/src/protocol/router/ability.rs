//! The election rules of `--follow-checks`, which keep the VIPs on a director that can serve them.
//!
//! A director that cannot serve has priority 1. Without an [`Ability`], no rule changes the election.

use std::time::Duration;

use lvs_core::time::Time;

use super::Router;
use crate::protocol::event::{Ability, Tracked};
use crate::protocol::timers::skew;
use crate::protocol::validate::Advert;

/// The priority of a director that cannot serve.
pub(super) const UNABLE: u8 = 1;
/// The priority that a master advertises just after it has lost its real servers, or has become able to serve. It beats
/// only a director that cannot serve.
pub(super) const UNSETTLED: u8 = 2;
/// For how many intervals a recovery lasts: one in which another master advertises, and one for a lost advertisement.
pub(super) const RECOVERY_INTERVALS: u32 = 2;
/// The time in which another master responds to an advertisement with a lower priority. It is short, because a port that
/// begins to forward within it lets only the gratuitous ARP through.
const OBJECTION_TIME: Duration = Duration::from_millis(5);
/// The time that `vrrpd release` gets to undo a release, once it has waited half an interval longer than
/// the skew time.
const UNDO_TIME: Duration = Duration::from_millis(400);

impl Router {
    /// Returns true if the director has priority 1 for this reason. The address owner never has.
    pub(super) fn is_unable(&self, reason: Ability) -> bool {
        self.tracked.ability == Some(reason) && self.tracked.priority == UNABLE
    }

    pub(super) fn can_serve(&self) -> bool {
        self.tracked.ability == Some(Ability::CanServe) && self.tracked.priority > UNABLE
    }

    /// Returns true if this backup takes over from the advertising master despite `nopreempt` and `preempt_delay`.
    pub(super) fn replaces_unable_master(&self, advert: Advert) -> bool {
        self.can_serve() && advert.priority == UNABLE
    }

    /// Starts the recovery of a master that has become able to serve, or reaches the network again.
    ///
    /// It may be master only because it was cut off from the LAN. If it won against the established master, which has the
    /// connections, they would break.
    pub(super) fn begin_recovery(&mut self, before: Tracked, now: Time) {
        if before.priority == UNABLE && self.can_serve() || before.is_cut_off && !self.tracked.is_cut_off {
            self.recovering_until = Some(now + self.params.advert_interval * RECOVERY_INTERVALS);
        }
    }

    /// Returns the priority that this router advertises, and with which it competes against another master.
    pub(super) fn advertised_priority(&self, now: Time) -> u8 {
        if self.timers.offer.is_some() {
            return UNSETTLED;
        }
        if self.tracked.is_cut_off || self.recovering_until.is_some_and(|until| now < until) {
            return self.tracked.priority.min(UNSETTLED);
        }
        self.tracked.priority
    }

    /// Returns how long after an advertisement the repeated gratuitous ARP of a new master is sent.
    ///
    /// A master that cannot serve may have been cut off until just now. If both went out together, it would take the clients of
    /// the established master, and reset their connections, before that master's response arrives.
    pub(super) fn time_for_objection(&self) -> Duration {
        if self.tracked.priority == UNABLE || self.tracked.is_cut_off {
            OBJECTION_TIME
        } else {
            Duration::ZERO
        }
    }

    /// Returns true if the master has just begun its recovery. A backup must not preempt it before that has ended, or an
    /// outage of all real servers would end with a needless failover.
    pub(super) fn is_master_recovering(&self, advert: Advert) -> bool {
        self.can_serve() && (self.master_priority, advert.priority) == (Some(UNABLE), UNSETTLED)
    }

    /// Returns how long after priority 0 this backup takes over. One that cannot serve gives the master time to return.
    ///
    /// It does not if the master could not serve either. The wait would then only interrupt the VIPs' other traffic.
    pub(super) fn wait_after_priority_zero(&self, now: Time) -> Duration {
        let skew = skew(self.params.version, self.tracked.priority, self.master_interval);
        if self.master_priority == Some(UNABLE) {
            skew
        } else if self.is_unable(Ability::NoService) || self.ignores_offer(now) {
            self.master_down_interval()
        } else if self.is_unable(Ability::NoServer) && !self.tracked.is_unchecked {
            // A sorry server or the last real server may still respond, so the wait is as short as possible.
            self.master_down_interval().min(skew + self.master_interval / 2 + UNDO_TIME)
        } else {
            skew
        }
    }
}
