//! The rules of `--follow-checks` that keep the VIPs in place when the real servers fail for all directors.
//!
//! Each director runs its own health checks, so one notices the outage or its end first, and for a moment seems worse or
//! better than the other. The routers wait for that difference to pass:
//!
//! * A master that loses its servers advertises priority 2 for the [`GRACE_TIME`], and only then offers its VIPs.
//! * A backup ignores that offer if it has no server either, or has only just regained one.
//! * A backup does not preempt a master that has just lost its servers, or whose checks may be about to pass.

use std::time::Duration;

use lvs_core::time::Time;

use super::ability::{RECOVERY_INTERVALS, UNABLE, UNSETTLED};
use super::{MasterStatus, Router};
use crate::protocol::event::{Ability, Action, State, Tracked};
use crate::protocol::validate::Advert;

/// The time by which the health checks of two directors may lag each other. It covers checks that run every second, and it
/// delays the failover from a master that alone has lost its servers.
const GRACE_TIME: Duration = Duration::from_millis(1800);

/// What a router remembers of an outage.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct OutageHistory {
    /// When this director last regained a real server.
    recovered_at: Option<Time>,
    /// When the master's priority dropped to 2, unless it has changed since.
    master_failed_at: Option<Time>,
    /// True from the start of this master's grace time until it advertises another priority than 2.
    is_offer_expected: bool,
}

impl Router {
    /// Offers the VIPs of a master that has been demoted, at once unless the cause may be a shared outage.
    pub(super) fn give_way(&mut self, now: Time, out: &mut Vec<Action>) {
        if self.is_unable(Ability::NoServer) {
            self.timers.offer = Some(now + GRACE_TIME);
            self.outage.is_offer_expected = true;
            self.advertise_at_once(now, out);
        } else {
            self.offer_takeover(now, out);
        }
    }

    /// Notes a priority that this master advertises, as its backups do in [`Self::observe_master_checks`].
    pub(super) fn observe_own_advert(&mut self, priority: u8) {
        self.outage.is_offer_expected &= priority == UNSETTLED;
    }

    /// Sends priority 0 for a master that leaves. During and just after an outage, its effective priority goes first, so
    /// that no backup mistakes the 0 for an offer.
    pub(super) fn resign(&self, out: &mut Vec<Action>) {
        if self.outage.is_offer_expected {
            out.push(Action::Advertise(self.tracked.priority));
        }
        out.push(Action::Advertise(0));
    }

    /// Handles the beginning or end of an outage on this director.
    pub(super) fn observe_own_checks(&mut self, before: Tracked, now: Time) {
        if self.tracked.priority > UNABLE {
            self.timers.offer = None;
        }
        if before.ability == Some(Ability::NoServer) && self.can_serve() {
            self.outage.recovered_at = Some(now);
        }
        let is_taking_over =
            self.state == State::Backup && matches!(self.master_seen, MasterStatus::Resigned(_));
        if is_taking_over && before.priority > UNABLE && self.ignores_offer(now) {
            self.timers.master_down = self.timers.master_down.map(|_| self.master_down_at(now));
        }
    }

    /// Notes whether an advertisement begins or ends the master's grace time.
    pub(super) fn observe_master_checks(&mut self, advert: Advert, now: Time) {
        let was_healthy = self.master() == Some(advert.src) && self.master_priority > Some(UNSETTLED);
        match advert.priority {
            UNSETTLED if was_healthy => self.outage.master_failed_at = Some(now),
            0 | UNSETTLED => (),
            _ => self.outage.master_failed_at = None,
        }
    }

    /// Returns true if priority 0 is the offer of a master whose outage this backup shares.
    pub(super) fn ignores_offer(&self, now: Time) -> bool {
        let is_within = |time, event: Option<Time>| event.is_some_and(|at| now < at + time);
        let is_offer = is_within(GRACE_TIME + self.master_down_interval(), self.outage.master_failed_at);
        is_offer && (self.is_unable(Ability::NoServer) || is_within(GRACE_TIME, self.outage.recovered_at))
    }

    /// Returns true if this backup would otherwise preempt before the master could show that it serves again.
    pub(super) fn waits_for_master_checks(&self, advert: Advert) -> bool {
        let Some(since) = self.outage.recovered_at.max(self.outage.master_failed_at) else { return false };
        let intervals = match advert.priority {
            UNABLE => 1,
            UNSETTLED => 1 + RECOVERY_INTERVALS,
            _ => return false,
        };
        let until = since + GRACE_TIME + self.master_interval * intervals;
        self.can_serve() && self.timers.master_down.is_some_and(|down| down < until)
    }
}
