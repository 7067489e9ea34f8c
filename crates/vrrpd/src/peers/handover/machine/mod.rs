//! The decisions of the handover, without sockets, threads or a clock. doc/architecture.md has a diagram of the states.
//!
//! The kernel has one connection table and one sync receiver, so each host has one [`Sender`] and one [`Receiver`] for
//! all of its instances. [`Machine::step`] passes an [`Input`] and the current [`Facts`] to both, and returns their actions.

mod event;
mod facts;
mod outcome;
mod peers;
mod preemption;
mod readiness;
mod receiver;
mod sender;
#[cfg(test)]
mod simulation;
mod takeover;

pub(in crate::peers) use event::{Action, Input};
pub use event::{Departure, HandoverEvent};
pub(in crate::peers) use facts::{DriverState, Facts};
use receiver::Receiver;
use sender::Sender;
pub(in crate::peers) use sender::{POLL_INTERVAL, RELAY_DURATION};
#[cfg(test)]
pub(in crate::peers) use takeover::SETTLE_TIME;

/// Both sides of the handover on one host.
#[derive(Default)]
pub(in crate::peers) struct Machine {
    pub(in crate::peers) sender: Sender,
    pub(in crate::peers) receiver: Receiver,
}

impl Machine {
    /// Processes one input. The actions must be performed in order.
    pub(in crate::peers) fn step(&mut self, input: Input<'_>, facts: &Facts<'_>) -> Vec<Action> {
        let mut actions = Vec::new();
        self.sender.step(input, facts, &mut actions);
        self.receiver.step(input, facts, &mut actions);
        if matches!(input, Input::Review) && self.sender.deadline().is_none() {
            actions.push(Action::CloseOtherChannels);
        }
        actions
    }
}
