//! The Backup state (RFC 9568 6.4.2).

use std::time::Duration;

use lvs_core::time::Time;

use super::{MasterStatus, Router};
use crate::protocol::event::{Action, State};
use crate::protocol::packet::Version;
use crate::protocol::timers::skew;
use crate::protocol::transition_reason::Cause;
use crate::protocol::validate::Advert;

impl Router {
    pub(super) fn advert_as_backup(&mut self, advert: Advert, now: Time, out: &mut Vec<Action>) {
        self.observe_master_checks(advert, now);
        if advert.priority == 0 {
            self.master_seen = MasterStatus::Resigned(advert.src);
            (self.election_won, self.follows_master) = (false, false);
            self.timers.preempt_delay = None;
            let wait = self.wait_after_priority_zero(now);
            self.timers.master_down = Some(now.max(self.startup_until) + wait);
        } else if advert.priority >= self.tracked.priority
            || self.is_master_recovering(advert)
            || self.waits_for_master_checks(advert)
        {
            self.timers.preempt_delay = None;
            self.accept(advert, now);
        } else if !self.may_preempt(advert, now, out) {
            self.accept(advert, now);
        } else {
            // Discard the advertisement. The master down timer keeps running from the last accepted one.
            self.master_seen = MasterStatus::Lower(advert.src, advert.priority);
            self.master_priority = Some(advert.priority);
            self.follows_master = false;
        }
    }

    /// Sends ARP requests or neighbor solicitations for the unicast peers, which teaches them this host's MAC address.
    ///
    /// The peers drop that neighbor entry while this host is down, and Linux retries resolution only once per second.
    /// With a short advertisement interval, the master down timer would expire first.
    pub(super) fn seek_peers(&mut self, now: Time, out: &mut Vec<Action>) {
        let waits = self.timers.master_down.is_some() && matches!(self.master_seen, MasterStatus::Unknown(_));
        if self.params.unicast && waits {
            out.push(Action::SeekPeers);
            self.timers.seek_peers = Some(now + self.params.advert_interval);
        }
    }

    pub(super) fn accept(&mut self, advert: Advert, now: Time) {
        self.master_seen = MasterStatus::Master(advert.src, now);
        self.master_priority = Some(advert.priority);
        (self.election_won, self.follows_master) = (false, true);
        if self.params.version == Version::V3 && advert.interval > Duration::ZERO {
            self.master_interval = advert.interval;
        }
        self.timers.master_down = Some(self.master_down_at(now));
    }

    /// Returns the time at which a backup should prepare for a takeover: one interval before its master down timer
    /// expires. Returns `None` if a single late advertisement would be enough to reach that time.
    pub fn prepare_takeover_at(&self) -> Option<Time> {
        let is_sure = self.state == State::Backup && self.params.down_timer_adverts > 2;
        self.timers.master_down.filter(|_| is_sure).map(|down| down - self.master_interval)
    }

    /// Returns true if the time given by [`Self::prepare_takeover_at`] has been reached.
    pub fn is_takeover_near(&self, now: Time) -> bool {
        self.prepare_takeover_at().is_some_and(|nears| nears <= now)
    }

    /// Returns the reason that this backup would report if it became master now.
    pub fn takeover_cause(&self, now: Time) -> Cause {
        match self.master_seen {
            MasterStatus::Unknown(since) => Cause::Silence { silent: now - since },
            MasterStatus::Master(master, at) => Cause::MasterLost { master, silent: now - at },
            MasterStatus::Resigned(master) => Cause::MasterLeft { master },
            MasterStatus::Lower(master, theirs) => Cause::Preempted { master, theirs },
        }
    }

    /// Restarts a running master down timer, unless the master is known to have resigned.
    pub(super) fn restart_down_timer(&mut self, now: Time) {
        if !matches!(self.master_seen, MasterStatus::Resigned(_)) {
            self.timers.master_down = self.timers.master_down.map(|_| self.master_down_at(now));
        }
    }

    /// Adjusts the running master down timer to the new skew time after the priority has changed from `before`.
    pub(super) fn shift_down_timer(&mut self, before: u8) {
        let old = skew(self.params.version, before, self.master_interval);
        let new = skew(self.params.version, self.tracked.priority, self.master_interval);
        if let Some(down) = &mut self.timers.master_down {
            *down = *down + new - old;
        }
    }
}
