//! The Fault state, and changes of the effective priority.

use lvs_core::time::Time;

use super::Router;
use crate::protocol::event::{Action, State, Tracked};
use crate::protocol::transition_reason::Cause;

impl Router {
    pub(super) fn track(&mut self, tracked: Tracked, now: Time, out: &mut Vec<Action>) {
        let before = std::mem::replace(&mut self.tracked, tracked);
        match self.state {
            State::Backup | State::Master if tracked.faults != 0 => self.fail(now, out),
            State::Fault if tracked.faults == 0 => self.elect(Cause::Recovered, now, out),
            // Without its interface, a leaving router can neither receive its successor's advertisement nor serve.
            State::Leaving if tracked.faults != 0 => self.handed_over(None, now, out),
            State::Backup if tracked.priority != before.priority => self.shift_down_timer(before.priority),
            State::Master => self.begin_recovery(before, now),
            _ => (),
        }
        self.observe_own_checks(before, now);
    }

    fn fail(&mut self, now: Time, out: &mut Vec<Action>) {
        if self.state == State::Master {
            // If the interface is still up, this saves the backup from waiting for its master down timer.
            self.resign(out);
            out.push(Action::DropVips);
        }
        self.enter(State::Fault, Cause::Failed { faults: self.tracked.faults }, now, out);
    }
}
