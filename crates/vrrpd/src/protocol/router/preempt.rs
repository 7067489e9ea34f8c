//! Decides whether a backup preempts a master with a lower priority (`nopreempt`, `preempt_delay`).

use std::time::Duration;

use lvs_core::time::Time;

use super::{MasterStatus, Router};
use crate::protocol::event::{Action, State};
use crate::protocol::transition_reason::Note;
use crate::protocol::validate::Advert;

/// Recognizes a master that is the last choice. A healthy master may have the same low priority, and VRRP has no spare
/// field, so a last choice sends its advertisements in pairs. Other implementations are not affected by that.
#[derive(Clone, Debug, Default)]
pub(super) struct AdvertPairs {
    last_advert: Option<Time>,
    last_pair: Option<Time>,
}

impl AdvertPairs {
    /// Records an advertisement, and returns true while pairs arrive. One accidental pair expires before a takeover.
    fn observe(&mut self, interval: Duration, now: Time) -> bool {
        if self.last_advert.replace(now).is_some_and(|last| now - last < interval / 4) {
            self.last_pair = Some(now);
        }
        self.last_pair.is_some_and(|last| now - last < interval * 3 / 2)
    }
}

impl Router {
    /// Returns true while this backup is about to take over from a master with a lower priority.
    pub fn is_preempting(&self) -> bool {
        matches!((self.state, self.master_seen), (State::Backup, MasterStatus::Lower(..)))
    }

    pub(super) fn may_preempt(&mut self, advert: Advert, now: Time, out: &mut Vec<Action>) -> bool {
        if self.replaces_unable_master(advert) {
            return true;
        }
        let is_low = self.tracked.last_choice_limit.is_some_and(|limit| advert.priority <= limit);
        if is_low && self.advert_pairs.observe(self.master_interval, now) {
            return true;
        }
        let delay = self.params.preempt_delay;
        let known = matches!(self.master_seen, MasterStatus::Master(addr, _) if addr == advert.src);
        let wait = if !self.params.preempt {
            None
        } else if delay == Duration::ZERO {
            return true;
        } else {
            let until = *self.timers.preempt_delay.get_or_insert(now + delay);
            if now >= until {
                return true;
            }
            Some(until - now)
        };
        if !known {
            out.push(Action::Note(Note::Tolerated { master: advert.src, theirs: advert.priority, wait }));
        }
        false
    }

    pub(super) fn defer_preemption(&mut self, now: Time) {
        if let (State::Backup, MasterStatus::Lower(..)) = (self.state, self.master_seen) {
            self.restart_down_timer(now);
        }
    }

    pub(super) fn preempt_by(&mut self, time: Time) {
        if let (MasterStatus::Lower(..), Some(down)) = (self.master_seen, &mut self.timers.master_down) {
            *down = time.min(*down);
        }
    }

    /// Cancels a pending preemption if the reloaded parameters have `nopreempt` or a `preempt_delay`.
    pub(super) fn keep_lower_master(&mut self, now: Time) {
        let is_blocked = !self.params.preempt || self.params.preempt_delay > Duration::ZERO;
        if let (State::Backup, MasterStatus::Lower(master, _), true) =
            (self.state, self.master_seen, is_blocked)
        {
            self.master_seen = MasterStatus::Master(master, now);
            self.restart_down_timer(now);
        }
    }
}
