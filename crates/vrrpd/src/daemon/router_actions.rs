//! Passes inputs to the state machines, and routes the resulting actions to the network, the host and the other features.

use std::time::Duration;

use lvs_core::sys::clock;
use lvs_core::time::Time;

use super::Daemon;
use crate::config::{ConfigSource, Spec};
use crate::instance::stats::Transition;
use crate::instance::step_queue::Step;
use crate::instance::{Instance, log_messages};
use crate::notify::Event;
use crate::peers::{Departure, HandoverEvent};
use crate::protocol::event::{Action, Input, State};
use crate::protocol::router::Router;
use crate::protocol::transition_reason::{Cause, Note};
use crate::split_brain::ConflictState;

/// The longest delay of a neighbor advertisement while a new IPv6 address becomes usable. The kernel activates it from a
/// work queue that needs the rtnl lock, which other tasks can hold for milliseconds.
const MAX_IPV6_READY_WAIT: Duration = Duration::from_millis(50);

/// The parts of a router's state whose changes the daemon must detect even if the router returns no action.
#[derive(Clone, Copy, PartialEq, Eq)]
struct RouterSnapshot {
    state: State,
    transmits: bool,
    /// What the sync group depends on besides the state: whether the router has won its election, whether it follows a
    /// master, and its fault bits.
    for_group: (bool, bool, u32),
}

impl RouterSnapshot {
    fn of(router: &Router) -> Self {
        let for_group = (router.has_won_election(), router.follows_master(), router.tracked().faults);
        Self { state: router.state(), transmits: router.may_transmit(), for_group }
    }
}

impl<S: ConfigSource> Daemon<S> {
    /// Passes an input to a router, performs its actions, and updates its sync group.
    pub(super) fn handle_input(&mut self, at: usize, input: Input, now: Time) {
        self.handle_one(at, input, now);
        if !self.groups.pending.is_empty() {
            self.propagate_groups(now);
        }
    }

    /// Passes an input to a router and performs its actions. The caller must update the sync groups.
    pub(super) fn handle_one(&mut self, at: usize, input: Input, now: Time) {
        let before = RouterSnapshot::of(&self.instances[at].router);
        let is_from_advert = matches!(input, Input::Advert(_));
        let recorded = self.recording.copy(&input);
        let mut actions = Vec::new();
        self.instances[at].router.handle(input, now, &mut actions);
        self.recording.handled(&self.instances[at], recorded, &actions, now);
        self.perform_all(at, &actions, before, is_from_advert, now);
    }

    /// Performs a router's actions. `is_from_advert` is true if they result from a received advertisement.
    fn perform_all(
        &mut self,
        at: usize,
        actions: &[Action],
        before: RouterSnapshot,
        is_from_advert: bool,
        now: Time,
    ) {
        let router = &self.instances[at].router;
        let (transmitted, transmits) = (before.transmits, router.may_transmit());
        if before.state == State::Master && router.state() != State::Master {
            self.instances[at].work.cancel();
        }

        // A previous master removes its VIPs soon after it receives the first advertisement. By then the VIPs must be
        // set and announced here.
        let waits = actions.contains(&Action::AwaitVips);
        let mut deferred = None;
        if transmits && !transmitted && !waits {
            self.allow_transmit(at, true);
        }
        for action in actions {
            match action {
                // With a VMAC the advertisement itself redirects traffic at the switches, so it precedes gratuitous ARP.
                Action::Advertise(priority) if waits && self.instances[at].spec.params.use_vmac => {
                    self.defer_advert(at, *priority, now);
                }
                Action::Advertise(priority) if waits => deferred = Some(*priority),
                action => self.perform(at, *action, now),
            }
        }
        if let Some(priority) = deferred {
            self.defer_advert(at, priority, now);
        }

        if transmitted && !transmits {
            // Only now, so that the last advertisement could still be sent.
            self.allow_transmit(at, false);
        }

        let instance = &self.instances[at];
        if let Some(wait) = instance.router.takes_over_in(now).filter(|_| is_from_advert) {
            self.hand_over(at, HandoverEvent::TakeoverExpected(wait), now);
        }
        let instance = &mut self.instances[at];
        instance.is_prepared = instance.router.is_takeover_near(now);
        self.reconciler.follow(instance, now);
        self.update_deadlines(at);

        let RouterSnapshot { state, for_group, .. } = RouterSnapshot::of(&self.instances[at].router);
        if self.instances[at].spec.sync_group.is_some() && for_group != before.for_group {
            self.groups.pending.push_back((at, state, state));
        }
    }

    /// Performs a router's action. Advertisements are sent at once, and slower changes to the host are queued.
    fn perform(&mut self, at: usize, action: Action, now: Time) {
        let instance = &mut self.instances[at];
        match action {
            Action::Advertise(priority) => self.advertise(at, priority, now),
            Action::TakeVips => instance.work.take_vips(&instance.spec),
            Action::AwaitVips => instance.work.push(Step::AwaitVips(now + MAX_IPV6_READY_WAIT)),
            Action::DropVips => instance.work.drop_vips(),
            Action::Garp(count) => instance.work.push(Step::Garp(count)),
            Action::ExtraGarp => instance.work.push(Step::ExtraGarp),
            Action::SeekPeers => self.network.garp.seek_peers(&self.network.host, instance, now),
            Action::Enter { from, to, cause } => self.enter_state(at, from, to, cause, now),
            Action::Note(note) => {
                log_messages::note(instance, &note, now);
                if matches!(note, Note::LowerMaster { .. }) {
                    self.notify_queue.push(&self.instances[at], Event::LowerPriority);
                }
            }
        }
    }

    fn enter_state(&mut self, at: usize, from: State, to: State, cause: Cause, now: Time) {
        let detail = self.group_cause(at, to, cause);
        let instance = &mut self.instances[at];
        let mut transition = Transition { at: now, from, to, cause, detail };
        log_messages::entered(instance, &transition);
        if matches!(cause, Cause::Failed { .. }) {
            transition.detail.get_or_insert_with(|| instance.failures());
        }
        instance.stats.remember_transition(transition);
        instance.tracking.set_master(to == State::Master);
        self.process.state_changed = true;
        if instance.spec.sync_group.is_some() {
            self.groups.pending.push_back((at, from, to));
        }
        self.hand_over(at, HandoverEvent::Transition(from, to), now);
        self.split_brain.state_changed(&self.instances[at], to, cause, now);
        self.notify_queue.push_state(&self.instances, at, to);
    }

    /// Passes an event of an instance to the connection handover.
    pub(super) fn hand_over(&mut self, at: usize, event: HandoverEvent, now: Time) {
        self.handover.on_event(event, at, &self.instances, &mut self.network, now);
        self.update_sync_daemons();
    }

    /// Returns true if the masters for which `departs` returns true should wait until their connections are copied. The
    /// event loop then tries the departure again.
    pub(super) fn waits_for_copy(
        &mut self,
        departure: Departure,
        departs: impl Fn(&Spec) -> bool,
        now: Time,
    ) -> bool {
        let is_departing = |i: &Instance| i.router.state() == State::Master && departs(&i.spec);
        let masters: Vec<usize> =
            (0..self.instances.len()).filter(|at| is_departing(&self.instances[*at])).collect();
        let waits = self.handover.delays(departure, &masters, &self.instances, &mut self.network, now);
        if waits && self.process.delayed != Some(Departure::Stop) {
            self.process.delayed = Some(departure);
        }
        waits
    }

    /// Applies the handover's decision about the kernel's sync daemons.
    pub(super) fn update_sync_daemons(&mut self) {
        self.reconciler.set_sync_daemons(self.handover.desired_sync_daemons(), &self.network.host);
    }

    fn allow_transmit(&mut self, at: usize, allow: bool) {
        self.reconciler.allow_transmit(self.instances[at].id, allow, &mut self.network);
    }

    /// Receives handover messages from other directors.
    pub(super) fn receive_handover(&mut self, now: Time) {
        self.handover.receive(&self.instances, &mut self.network, now);
        self.apply_handover_inputs(now);
    }

    /// Passes the handover's decisions to the routers.
    pub(super) fn apply_handover_inputs(&mut self, now: Time) {
        for (at, input) in self.handover.take_router_inputs() {
            self.handle_input(at, input, now);
        }
    }

    /// Queues an advertisement behind the instance's pending host changes.
    fn defer_advert(&mut self, at: usize, priority: u8, now: Time) {
        let Instance { work, spec, .. } = &mut self.instances[at];
        work.advertise(priority, now, spec.params.advert_interval);
    }

    /// Sends the deferred advertisement, if there is one. With `no_later_than`, it is sent only if it is due by then.
    pub(super) fn send_deferred_advert(&mut self, at: usize, no_later_than: Option<Time>) {
        if let Some(priority) = self.instances[at].work.take_advert(no_later_than) {
            self.allow_transmit(at, true);
            self.advertise(at, priority, clock::now());
        }
    }

    fn advertise(&mut self, at: usize, priority: u8, now: Time) {
        let instance = &mut self.instances[at];
        if priority == 0 {
            instance.work.take_advert(None);
        } else if instance.work.has_deferred_advert() {
            return;
        }
        let direct_targets = self.split_brain.state(instance).map_or(&[][..], ConflictState::direct_targets);
        let result = self.network.advertise(instance, priority, direct_targets);
        log_messages::advertised(instance, priority, &result, now);
    }

    /// Drops the instances that a reload has removed, once they have stopped.
    pub(super) fn remove_stopped(&mut self) {
        let has_stopped = |i: &Instance| i.retired && i.router.state() == State::Stopped && i.work.is_empty();
        if self.instances.iter().any(has_stopped) {
            for instance in self.instances.iter().filter(|i| has_stopped(i)) {
                self.reconciler.remove(instance.id, clock::now());
            }
            self.instances.retain(|i| !has_stopped(i));
            self.vrid_locks.keep(self.instances.iter().map(|i| &i.spec));
            self.deadlines = self.instances.iter().map(Instance::deadlines).collect();
            self.index_vrids();
        }
    }
}
