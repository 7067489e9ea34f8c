//! A simulated director: real routers and state machines, with a model of the daemon, the driver and the kernel.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;

use lvs_core::addr::Prefix;
use lvs_core::sys::rtnl::{Change, Link};
use lvs_core::time::Time;

use super::{Event, OLD, SECOND, Scenario};
use crate::config::tests::plain;
use crate::config::{Balanced, Vip};
use crate::host::snapshot::HostSnapshot;
use crate::instance::{Instance, OwnerId};
use crate::peers::control::Envelope;
use crate::peers::handover::machine::{Action, Departure, DriverState, Facts, HandoverEvent, Input, Machine};
use crate::peers::handover::send::{Pass, Selection, Tally};
use crate::peers::services::Services;
use crate::peers::sync_target::SyncTarget;
use crate::protocol::event::{self as router, State, Tracked};
use crate::protocol::sync_group::{self, GroupCommand, GroupMembers, Member};
use crate::protocol::validate::Advert;

#[derive(Clone)]
pub(super) enum Packet {
    Advert(usize, Advert),
    Control(Rc<Envelope>),
    /// All records of a complete pass that began at this time.
    Table(Selection, Time),
}

/// What the actions have set up.
#[derive(Default)]
struct Resources {
    state: DriverState,
    /// When each channel was last used.
    channels: BTreeMap<SyncTarget, Time>,
    pass: Option<(Pass, Selection, Time)>,
    /// The only interface on which the kernel receives, and since when.
    receiver: Option<(String, Time)>,
    rules: BTreeSet<OwnerId>,
    has_relay: bool,
}

#[derive(Default)]
pub(super) struct Director {
    index: usize,
    scenario: Scenario,
    has_handover: bool,
    host: HostSnapshot,
    balanced: Arc<Balanced>,
    services: Arc<Services>,
    /// Empty while the host is down.
    instances: Vec<Instance>,
    group_changes: VecDeque<(usize, State, State)>,
    machine: Machine,
    resources: Resources,
    delayed: Option<Departure>,
    next_review: Time,
    now: Time,
    sent: Vec<Packet>,
    /// The VIPs whose connections have arrived.
    received: BTreeSet<IpAddr>,
    pub(super) reported_losses: u32,
}

pub(super) fn vip(at: usize) -> [u8; 4] {
    [192, 0, 2, at as u8]
}

fn interface(link: u8) -> String {
    format!("eth{link}")
}

fn prefix(address: [u8; 4]) -> Prefix {
    format!("{}/32", IpAddr::from(address)).parse().unwrap()
}

impl Director {
    pub(super) fn new(index: usize, scenario: &Scenario, has_handover: bool) -> Self {
        let mut new = Self { index, scenario: scenario.clone(), has_handover, ..Self::default() };
        for link in 0..3 {
            let link = Link { index: link.into(), name: interface(link), running: true, ..Link::default() };
            new.host.apply(&Change::Link(link));
        }
        let vips: Vec<_> = (0..scenario.served).map(vip).collect();
        new.services = Services::with_nat(&vips).into();
        new.balanced =
            Balanced { addresses: vips.into_iter().map(IpAddr::from).collect(), ..Balanced::default() }
                .into();
        new
    }

    pub(super) fn on_event(&mut self, event: Event, now: Time) {
        self.now = now;
        match event {
            Event::Boot => self.boot(),
            Event::Crash => *self = Self::new(self.index, &self.scenario, self.has_handover),
            Event::Depart(departure) => self.delayed = Some(departure),
            Event::Resume => {
                self.delayed.take_if(|departure| *departure != Departure::Stop);
                self.input_to_all(&router::Input::Resume);
            }
            Event::Fault(at) => {
                let fault =
                    router::Input::Track(Tracked { faults: 1, ..self.instances[at].router.tracked() });
                if self.scenario.has_sync_group { self.input_to_all(&fault) } else { self.input(at, fault) }
            }
            Event::FailedCheck(at) => {
                self.instances[at].highest_priority = 150;
                self.input(at, router::Input::Track(Tracked::new(140, 0)));
                self.instances[at].spec.params.priority = 140;
                self.instances[at].tracking = Instance::new(self.instances[at].spec.clone()).tracking;
            }
            Event::AddVip(at) => self.instances[at].spec.vips.push(Vip::plain("eth0", prefix(vip(9)))),
            Event::Remove(at) => {
                self.instances[at].retired = true;
                self.input(at, router::Input::Stop);
            }
        }
    }

    fn boot(&mut self) {
        for (at, link) in self.scenario.links.iter().enumerate() {
            let name = interface(*link);
            let mut spec = plain(&name, 1 + at as u8, vec![Vip::plain(&name, prefix(vip(at)))]);
            spec.params.priority = match self.scenario.departure {
                _ if self.index == OLD => 150,
                Some(_) => 100,
                None => 200,
            };
            spec.params.in_sync_group = self.scenario.has_sync_group;
            if at < self.scenario.served {
                spec.params.preempt_delay = self.scenario.preempt_delay;
            }
            self.instances.push(Instance::new(spec));
        }
        self.input_to_all(&router::Input::Start);
    }

    pub(super) fn receive(&mut self, packet: &Packet, now: Time) {
        self.now = now;
        let blocked = self.scenario.blocked.map(interface).unwrap_or_default();
        match packet {
            _ if self.instances.is_empty() => {}
            Packet::Advert(at, advert) => {
                self.input(*at, router::Input::Advert(*advert));
                if let Some(wait) = self.instances[*at].router.takes_over_in(now) {
                    self.step(Input::Instance(*at, HandoverEvent::TakeoverExpected(wait)));
                }
                if self.machine.receiver.preemptions.is_held(&self.instances[*at]) {
                    self.input(*at, router::Input::DeferPreemption);
                }
            }
            Packet::Control(envelope) => {
                if self.resources.channels.contains_key(&envelope.channel)
                    && envelope.channel.interface != blocked
                {
                    self.step(Input::Message(envelope));
                }
            }
            Packet::Table(selection, began) => {
                let Some((interface, since)) = &self.resources.receiver else { return };
                for (target, vips) in &selection.vips {
                    if target.interface == *interface && *interface != blocked && since <= began {
                        self.received.extend(vips);
                    }
                }
            }
        }
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        let routers = self.instances.iter().map(|instance| instance.router.deadline());
        let machine =
            [self.machine.sender.deadline(), self.machine.receiver.deadline(), Some(self.next_review)];
        routers.chain(machine).flatten().min()
    }

    /// Runs the timers, and returns the packets that were sent since the last call.
    pub(super) fn tick(&mut self, now: Time) -> Vec<Packet> {
        self.now = now;
        self.advance_pass();
        self.input_to_all(&router::Input::Tick);
        if self.next_review <= now {
            self.next_review = now + 2 * SECOND;
            self.step(Input::Review);
        }
        self.step(Input::Tick);
        if let Some(departure) = self.delayed {
            let states = self.states();
            let masters: Vec<usize> = (0..states.len()).filter(|at| states[*at] == State::Master).collect();
            self.step(Input::Depart(departure, &masters));
            if !masters.iter().any(|at| self.machine.sender.delays(&self.instances[*at])) {
                self.delayed = None;
                let is_stop = departure == Departure::Stop;
                self.input_to_all(if is_stop { &router::Input::Stop } else { &router::Input::Release });
            }
        }
        while let Some((at, from, to)) = self.group_changes.pop_front() {
            let changed = self.group().iter().position(|member| *member == at);
            sync_group::follow(self, changed, from, to);
        }
        std::mem::take(&mut self.sent)
    }

    fn advance_pass(&mut self) {
        let Some((pass, selection, began)) = self.resources.pass.take() else { return };
        let needed = self.scenario.listing_time;
        if self.now - began < needed.min(pass.limit()) {
            self.resources.pass = Some((pass, selection, began));
            return;
        }
        let is_complete = needed <= pass.limit();
        self.resources.state.tally = Tally { is_finished: true, is_complete, ..Tally::default() };
        if is_complete {
            self.sent.push(Packet::Table(selection, began));
        }
    }

    fn input_to_all(&mut self, input: &router::Input) {
        for at in 0..self.instances.len() {
            self.input(at, input.clone());
        }
    }

    pub(super) fn input(&mut self, at: usize, input: router::Input) {
        let (mut actions, before) = (Vec::new(), self.member(at));
        self.instances[at].router.handle(input, self.now, &mut actions);
        // The daemon changes the addresses after it has reported the transition.
        actions.sort_by_key(|action| matches!(action, router::Action::TakeVips | router::Action::DropVips));
        for action in actions {
            match action {
                router::Action::Advertise(priority) => {
                    let src = self.address(&self.instances[at].spec.interface);
                    self.sent.push(Packet::Advert(at, Advert { src, priority, interval: SECOND }));
                }
                router::Action::Enter { from, to, .. } => {
                    self.step(Input::Instance(at, HandoverEvent::Transition(from, to)));
                }
                router::Action::TakeVips => self.step(Input::Instance(at, HandoverEvent::AddingVips)),
                router::Action::DropVips => self.step(Input::Instance(at, HandoverEvent::VipsRemoved)),
                _ => {}
            }
        }
        if self.scenario.has_sync_group && self.member(at) != before {
            self.group_changes.push_back((at, before.state, self.member(at).state));
        }
    }

    fn address(&self, interface: &str) -> IpAddr {
        [198, 18, self.host.link(interface).unwrap().index as u8, self.index as u8].into()
    }

    fn facts(&self) -> Facts<'_> {
        Facts {
            instances: &self.instances,
            host: &self.host,
            balanced: Arc::clone(&self.balanced),
            services: Arc::clone(&self.services),
            sync_daemon: None,
            syncs_always: false,
            driver: self.resources.state.clone(),
            now: self.now,
        }
    }

    fn step(&mut self, input: Input<'_>) {
        if !self.has_handover {
            return;
        }
        let mut machine = std::mem::take(&mut self.machine);
        let actions = machine.step(input, &self.facts());
        self.machine = machine;
        for action in actions {
            self.perform(action);
        }
    }

    fn perform(&mut self, action: Action) {
        let (resources, now) = (&mut self.resources, self.now);
        match action {
            Action::Listen(target) => {
                resources.channels.insert(target.channel(), now);
            }
            Action::CloseOtherChannels => resources.channels.retain(|_, used| *used == now),
            Action::Send(channel, message) => {
                resources.channels.insert(channel.clone(), now);
                let from = self.address(&channel.interface);
                self.sent.push(Packet::Control(Rc::new(Envelope { channel, from, message })));
            }
            Action::List(pass, selection) => {
                (resources.pass, resources.state.tally) = (Some((pass, selection, now)), Tally::default());
            }
            Action::Feed(_) => resources.state.has_feed = true,
            Action::StopSending => (resources.pass, resources.state) = (None, DriverState::default()),
            Action::OpenRelay(_) => resources.has_relay = true,
            Action::CloseRelays => resources.has_relay = false,
            Action::Report(last) => self.reported_losses += last.lost,
            Action::StartReceiver(channel) => {
                resources.receiver.get_or_insert((channel.interface, now));
            }
            Action::StopReceiver => resources.receiver = None,
            Action::Mute(at, _) => {
                resources.rules.insert(self.instances[at].id);
            }
            Action::Unmute(id) => {
                resources.rules.remove(&id);
            }
            Action::Router(at, input) => self.input(at, input),
            Action::AcceptFtp(_) | Action::Replay(_) => {}
        }
    }

    pub(super) fn states(&self) -> Vec<State> {
        self.instances.iter().map(|instance| instance.router.state()).collect()
    }

    pub(super) fn holds(&self, at: usize) -> bool {
        self.instances.get(at).is_some_and(|instance| instance.router.holds_vips())
    }

    pub(super) fn has_connections(&self, at: usize) -> bool {
        self.received.contains(&IpAddr::from(vip(at)))
    }

    pub(super) fn is_ready(&self) -> bool {
        self.machine.status(false, &self.facts()).unwrap().state == lvs_protocol::vrrpd::HandoverState::Ready
    }

    /// Names everything that a handover has not undone.
    pub(super) fn leftovers(&self) -> Vec<&'static str> {
        let all = [
            ("policy rules", !self.resources.rules.is_empty()),
            ("sysctls and the kernel's sender", self.resources.state.has_feed),
            ("the kernel's receiver", self.resources.receiver.is_some()),
            ("a pass", self.resources.pass.is_some()),
            ("a relay", self.resources.has_relay),
            ("a timer", self.machine.sender.deadline().is_some() || !self.machine.receiver.is_idle()),
            ("an outcome", self.machine.sender.is_moving()),
        ];
        all.into_iter().filter(|(_, is_left)| *is_left).map(|(name, _)| name).collect()
    }

    fn group(&self) -> Vec<usize> {
        (0..self.instances.len()).filter(|at| !self.instances[*at].retired).collect()
    }

    fn member(&self, at: usize) -> Member {
        let router = &self.instances[at].router;
        let (election_won, follows_master) = (router.has_won_election(), router.follows_master());
        Member { state: router.state(), election_won, follows_master, faulty: false }
    }
}

impl GroupMembers for Director {
    fn members(&self) -> Vec<Member> {
        self.group().into_iter().map(|at| self.member(at)).collect()
    }

    /// Faults and releases need no command, because the scenario applies them to all members.
    fn execute(&mut self, member: usize, command: GroupCommand) {
        match command {
            GroupCommand::Master => self.input(self.group()[member], router::Input::GroupMaster),
            GroupCommand::Backup => self.input(self.group()[member], router::Input::GroupBackup),
            GroupCommand::Fault(_) | GroupCommand::Release | GroupCommand::Resume => {}
        }
    }
}
