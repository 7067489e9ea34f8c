//! Applies reloaded parameters to a running router.

use lvs_core::time::Time;

use super::{MasterStatus, Router};
use crate::protocol::event::State;
use crate::protocol::packet::Version;
use crate::protocol::params::Params;

impl Router {
    pub(super) fn reload(&mut self, params: Params, now: Time) {
        let before = std::mem::replace(&mut self.params, params);
        if self.election_won && !self.params.in_sync_group {
            // The router has left its sync group, so the election that it already won takes effect now.
            self.timers.master_down = Some(now);
        }
        self.keep_lower_master(now);
        self.follows_master = false;
        let (was, is) = (before.preempt_delay, self.params.preempt_delay);
        self.timers.preempt_delay = self.timers.preempt_delay.map(|t| t + is - was);
        self.reload_garp_timers(before.garp, now);
        if before.advert_interval == self.params.advert_interval {
            return;
        }
        let advert = now + self.params.advert_interval;
        self.timers.advert = self.timers.advert.map(|t| t.min(advert));
        let has_master = self.state == State::Backup && matches!(self.master_seen, MasterStatus::Master(..));
        if has_master && self.params.version == Version::V3 {
            // A VRRPv3 backup times out by the master's interval, not by its own.
            return;
        }
        self.master_interval = self.params.advert_interval;
        let down = self.master_down_at(now);
        self.timers.master_down = self.timers.master_down.map(|t| t.min(down));
    }
}
