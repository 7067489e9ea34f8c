//! Handles changes of a router's tracked objects and configuration.

use lvs_core::time::Time;

use super::{MasterStatus, Router};
use crate::protocol::event::{Action, Cause, State, Tracked};
use crate::protocol::packet::Version;
use crate::protocol::params::Params;

impl Router {
    pub(super) fn track(&mut self, tracked: Tracked, now: Time, out: &mut Vec<Action>) {
        let before = std::mem::replace(&mut self.tracked, tracked);
        match self.state {
            State::Backup | State::Master if tracked.faults != 0 => self.fail(now, out),
            State::Fault if tracked.faults == 0 => self.elect(Cause::Recovered, now, out),
            // Without its interface, a leaving router can neither receive its successor's advertisement nor serve.
            State::Leaving if tracked.faults != 0 => self.handed_over(None, now, out),
            State::Backup if tracked.priority != before.priority => self.shift_down_timer(before.priority),
            _ => (),
        }
    }

    fn fail(&mut self, now: Time, out: &mut Vec<Action>) {
        if self.state == State::Master {
            // If the interface is still up, this saves the backup from waiting for its master down timer.
            out.push(Action::Advertise(0));
            out.push(Action::DropVips);
        }
        self.enter(State::Fault, Cause::Failed { faults: self.tracked.faults }, now, out);
    }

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
        let refresh = self.params.garp.refresh;
        if self.state == State::Master && before.garp.refresh != refresh {
            self.timers.garp_refresh = (!refresh.is_zero()).then(|| now + refresh);
        }
        let extra = self.params.garp.extra_if;
        if self.state == State::Master && before.garp.extra_if != extra {
            self.timers.extra_garp = (!extra.is_zero()).then(|| now + extra);
        }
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
