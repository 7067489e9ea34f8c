//! Holds back the preemptions of all instances together while a master copies its table.
//!
//! An instance without connections waits too, because it may be the gateway that another one's NAT servers use.

use std::collections::BTreeMap;

use lvs_core::time::Time;

use super::peers::Peers;
use super::sender::MAX_COPY_TIME;
use super::{Action, Facts};
use crate::instance::{Instance, OwnerId};
use crate::peers::control::Kind;
use crate::protocol::event::{Input, State};

/// The preemptions that wait for a copy.
#[derive(Default)]
pub(in crate::peers) struct Preemptions {
    /// When each waiting instance would have preempted.
    held: BTreeMap<OwnerId, Time>,
    /// An instance has moved or failed, so none waits for the rest of this copy.
    is_cancelled: bool,
}

impl Preemptions {
    /// Returns true if an advertisement of the master should restart this instance's master down timer.
    pub(in crate::peers) fn is_held(&self, instance: &Instance) -> bool {
        self.held.contains_key(&instance.id)
    }

    pub(super) fn on_transition(&mut self, instance: &Instance, to: State) {
        let has_moved = to == State::Master && instance.router.last_master().is_some();
        self.is_cancelled |=
            has_moved && !self.held.is_empty() || to == State::Fault && self.is_held(instance);
    }

    pub(super) fn update(&mut self, peers: &Peers, facts: &Facts<'_>, out: &mut Vec<Action>) {
        let now = facts.now;
        let (mut preempting, mut is_copying) = (Vec::new(), false);
        for (at, Instance { id, router, .. }) in facts.instances.iter().enumerate() {
            let (Some(_), Some(wait)) = (router.master(), router.takes_over_in(now)) else { continue };
            let is_named = peers.recent(*id, &[Kind::Copying], now).any(|m| now - m.first < MAX_COPY_TIME);
            is_copying |= is_named;
            self.is_cancelled |= peers.has_recent(*id, &[Kind::CopyingUrgently], now);
            preempting.push((at, *id, now + wait, is_named));
        }
        self.is_cancelled &= is_copying;
        let waits = is_copying && !self.is_cancelled;
        let before = std::mem::take(&mut self.held);
        // A preemption that begins after the others were due has another cause, such as a failed check.
        let is_together = before.values().all(|due| now < *due);
        for (at, id, due, is_named) in preempting {
            match before.get(&id) {
                Some(original) if waits => {
                    self.held.insert(id, *original);
                }
                Some(original) => out.push(Action::Router(at, Input::PreemptWithin(*original - now))),
                None if waits && (is_named || is_together) => {
                    self.held.insert(id, due);
                    out.push(Action::Router(at, Input::DeferPreemption));
                }
                None => {}
            }
        }
    }
}
