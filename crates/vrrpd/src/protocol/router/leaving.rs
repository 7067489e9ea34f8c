//! The Leaving state: a master has sent priority 0 and keeps its VIPs until a successor advertises.

use std::net::IpAddr;

use lvs_core::time::Time;

use super::{Router, VIP_LINGER_TIME};
use crate::protocol::event::{Action, State};
use crate::protocol::params::OWNER;
use crate::protocol::timers::{handover, skew};
use crate::protocol::transition_reason::Cause;
use crate::protocol::validate::Advert;

impl Router {
    pub(super) fn advert_as_leaving(&mut self, advert: Advert, now: Time) {
        if advert.priority > 0 && self.successor.is_none() && self.may_be_successor(now) {
            self.successor = Some(advert.src);
            self.timers.handover_end = self.timers.handover_end.map(|t| t.min(now + VIP_LINGER_TIME));
        }
    }

    pub(super) fn leave(&mut self, to: State, cause: Cause, now: Time, out: &mut Vec<Action>) {
        self.rejoin = false;
        match self.state {
            State::Master => {
                self.resign(out);
                self.enter(State::Leaving, cause, now, out);
                self.leave_to = to;
                self.successor = None;
                self.timers.handover_end = Some(now + handover(&self.params));
            }
            // A second stop request ends the wait.
            State::Leaving if (self.leave_to, to) == (State::Stopped, State::Stopped) => {
                self.handed_over(None, now, out);
            }
            // A pending stop overrides any later request.
            State::Leaving if self.leave_to != State::Stopped => self.leave_to = to,
            State::Leaving | State::Stopped => (),
            State::Init | State::Backup | State::Fault | State::Released => self.enter(to, cause, now, out),
        }
    }

    pub(super) fn stop_now(&mut self, now: Time, out: &mut Vec<Action>) {
        match self.state {
            State::Stopped => return,
            State::Master => {
                self.resign(out);
                out.push(Action::DropVips);
            }
            State::Leaving => out.push(Action::DropVips),
            State::Init | State::Backup | State::Fault | State::Released => (),
        }
        self.enter(State::Stopped, Cause::Stopping, now, out);
    }

    /// Returns true if an advertisement received now can be from a successor. One that arrives before the shortest
    /// possible skew time was already in flight when priority 0 was sent.
    fn may_be_successor(&self, now: Time) -> bool {
        now - self.since >= skew(self.params.version, OWNER - 1, self.params.advert_interval)
    }

    pub(super) fn handed_over(&mut self, to: Option<IpAddr>, now: Time, out: &mut Vec<Action>) {
        out.push(Action::DropVips);
        self.enter(self.leave_to, Cause::HandedOver { to }, now, out);
        if self.rejoin {
            self.elect(Cause::Resumed, now, out);
        }
    }
}
