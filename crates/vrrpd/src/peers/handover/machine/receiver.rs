//! The new master's state machine. It runs the kernel's receiver while any instance expects connections, and suppresses
//! resets until they have arrived.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::time::Time;

use super::event::send;
use super::peers::Peers;
use super::preemption::Preemptions;
use super::takeover::{Predecessor, Takeover};
use super::{Action, Facts, HandoverEvent, Input};
use crate::instance::{Instance, OwnerId};
use crate::peers::control::{Envelope, Kind, MAX_ENDPOINTS, Message};
use crate::peers::handover::send::addresses;
use crate::peers::sync_target::SyncTarget;
use crate::protocol::event::{self as router, State};
use crate::protocol::transition_reason::Cause;

/// The messages that show a master with a handover.
const FROM_MASTER: [Kind; 4] = [Kind::Offer, Kind::Copying, Kind::CopyingUrgently, Kind::Copied];

/// The receiving side of the handover.
#[derive(Default)]
pub(in crate::peers) struct Receiver {
    peers: Peers,
    takeovers: BTreeMap<OwnerId, Takeover>,
    pub(in crate::peers) preemptions: Preemptions,
    /// Where the kernel receives, from the first takeover until the last has ended.
    channel: Option<SyncTarget>,
    /// The answers, with one VIP per instance. They wait for the next tick, when the receiver has started.
    answers: BTreeMap<(SyncTarget, Kind), BTreeSet<IpAddr>>,
    needs_tick: bool,
}

impl Receiver {
    pub(super) fn step(&mut self, input: Input<'_>, facts: &Facts<'_>, out: &mut Vec<Action>) {
        match input {
            Input::Instance(at, HandoverEvent::TakeoverExpected(wait)) => {
                self.prepare(&facts.instances[at], wait, facts, out);
            }
            Input::Instance(at, HandoverEvent::AddingVips) => self.take_over(at, facts, out),
            Input::Instance(at, HandoverEvent::Transition(_, to)) => {
                self.preemptions.on_transition(&facts.instances[at], to);
                self.needs_tick = true;
            }
            Input::Message(envelope) => {
                self.needs_tick = true;
                for (at, instance) in facts.named(&envelope.message) {
                    self.peers.note(instance.id, envelope, facts.now);
                    self.on_message(at, envelope, facts, out);
                }
            }
            Input::Review => {
                self.peers.expire(facts.now);
                for Instance { id, spec, router, .. } in facts.instances {
                    let may_receive = router.state() != State::Master && facts.may_serve(spec);
                    let has_master = self.peers.has_recent(*id, &FROM_MASTER, facts.now);
                    if may_receive
                        || has_master
                        || facts.is_configured(spec)
                        || self.takeovers.contains_key(id)
                    {
                        out.push(Action::Listen(facts.target(spec)));
                    }
                }
            }
            Input::Tick => self.tick(facts, out),
            Input::End => self.end_takeovers(|_| true, out),
            Input::Instance(..) | Input::Depart(..) => {}
        }
    }

    /// Returns the time at which [`Input::Tick`] is due.
    pub(in crate::peers) fn deadline(&self) -> Option<Time> {
        if self.needs_tick { Some(Time::ZERO) } else { self.takeovers.values().map(|t| t.until).min() }
    }

    /// Returns true if a takeover of this instance is expected or still receiving connections.
    pub(in crate::peers) fn is_taking_over(&self, instance: &Instance) -> bool {
        self.takeovers.contains_key(&instance.id)
    }

    pub(in crate::peers) fn is_idle(&self) -> bool {
        self.takeovers.is_empty()
    }

    /// Prepares to take over from a live master within `wait`, and requests a copy from one that will be preempted.
    fn prepare(&mut self, instance: &Instance, wait: Duration, facts: &Facts<'_>, out: &mut Vec<Action>) {
        let Instance { id, spec, router, .. } = instance;
        if facts.obstacle(spec).is_some() {
            return;
        }
        out.push(Action::Listen(facts.target(spec)));
        // Services that may be another program's are left alone until the old master offers them.
        if facts.is_configured(spec) || self.peers.has_recent(*id, &FROM_MASTER, facts.now) {
            self.expect(instance, wait, facts, out);
        }
        if router.master().is_some() {
            send(out, &facts.target(spec), Message::new(Kind::Request, &addresses([spec])));
        }
    }

    fn expect(&mut self, instance: &Instance, wait: Duration, facts: &Facts<'_>, out: &mut Vec<Action>) {
        if facts.services.has_ftp(&addresses([&instance.spec])) {
            out.push(Action::AcceptFtp(wait));
        }
        // With `backup_only`, the kernel forwards nothing while its receiver runs. That of `lvs_sync_daemon` must stop
        // when the VIPs are added.
        if facts.services.is_backup_only {
            return;
        }
        if self.takeovers.entry(instance.id).or_default().expect(facts.now + wait) {
            out.push(Action::Unmute(instance.id));
        }
        if self.channel.is_none() {
            let channel = facts.target(&instance.spec).channel();
            self.channel = Some(channel.clone());
            out.push(Action::StartReceiver(channel));
        }
    }

    fn on_message(&mut self, at: usize, envelope: &Envelope, facts: &Facts<'_>, out: &mut Vec<Action>) {
        let instance @ Instance { id, spec, router, .. } = &facts.instances[at];
        let (kind, state) = (envelope.message.kind, router.state());
        let answer = match (state, facts.obstacle(spec)) {
            (State::Backup, obstacle) if kind == Kind::Offer => obstacle.unwrap_or(Kind::Accept),
            (State::Backup, Some(obstacle)) if kind.announces_connections() => obstacle,
            (State::Backup, None) if kind.announces_connections() => {
                self.expect(instance, Duration::ZERO, facts, out);
                Kind::Receiving
            }
            (State::Master, _) if kind.announces_connections() && self.is_taking_over(instance) => {
                Kind::Receiving
            }
            _ if kind == Kind::GivenUp => return self.settle(at, facts, out),
            _ => return,
        };
        let mut channel = &envelope.channel;
        if let (Kind::Receiving, Some(takeover)) = (answer, self.takeovers.get_mut(id)) {
            takeover.extend(facts.now);
            // The master sends the connections where this answer arrives.
            channel = self.channel.as_ref().unwrap_or(channel);
        }
        let named = &addresses([spec]) & &envelope.message.vips;
        self.answers.entry((channel.clone(), answer)).or_default().extend(named.first());
    }

    /// Mutes the instance's service ports just before its VIPs are added, if connections may still arrive.
    fn take_over(&mut self, at: usize, facts: &Facts<'_>, out: &mut Vec<Action>) {
        let (Instance { id, spec, router, .. }, now) = (&facts.instances[at], facts.now);
        let Some(takeover) = self.takeovers.get_mut(id) else { return };
        let predecessor = match router.takeover_cause(now) {
            _ if self.peers.has_recent(*id, &[Kind::Offer], now) => Predecessor::Offering,
            Cause::Preempted { .. } => Predecessor::Preempted,
            _ => Predecessor::Silent,
        };
        let vips = addresses([spec]);
        let is_real_server = vips.iter().any(|vip| facts.host.serves(*vip));
        takeover.begin(predecessor, is_real_server, now);
        let keeps_replies = is_real_server && facts.syncs_always;
        if takeover.until <= now || facts.driver.has_receiver_failed || keeps_replies {
            return;
        }
        if !self.peers.has_recent(*id, &FROM_MASTER, now) {
            return out.push(Action::Mute(at, facts.services.ports(&vips)));
        }
        let mut ports: Vec<Endpoint> = facts.services.tcp_ports(&vips).collect();
        for message in self.peers.recent(*id, &FROM_MASTER, now) {
            ports.extend(message.endpoints.iter().filter(|port| vips.contains(&port.addr)));
        }
        out.push(Action::Mute(at, ports));
    }

    fn settle(&mut self, at: usize, facts: &Facts<'_>, out: &mut Vec<Action>) {
        let Instance { id, router, .. } = &facts.instances[at];
        let Some(takeover) = self.takeovers.get_mut(id) else { return };
        if takeover.settle(facts.now) && router.state() == State::Master {
            // The old master may have answered ARP requests after our last gratuitous ARP.
            out.extend([Action::Replay(*id), Action::Router(at, router::Input::Garp)]);
        }
    }

    fn tick(&mut self, facts: &Facts<'_>, out: &mut Vec<Action>) {
        self.needs_tick = false;
        for ((channel, kind), vips) in std::mem::take(&mut self.answers) {
            if kind != Kind::Receiving || !facts.driver.has_receiver_failed {
                send(out, &channel, Message { kind, vips, endpoints: known_servers(facts) });
            }
        }
        self.preemptions.update(&self.peers, facts, out);
        self.end_takeovers(|takeover| takeover.until <= facts.now, out);
    }

    fn end_takeovers(&mut self, is_over: impl Fn(&Takeover) -> bool, out: &mut Vec<Action>) {
        for (id, _) in self.takeovers.iter().filter(|(_, takeover)| is_over(takeover)) {
            out.push(Action::Unmute(*id));
        }
        self.takeovers.retain(|_, takeover| !is_over(takeover));
        if self.is_idle() && self.channel.take().is_some() {
            out.push(Action::StopReceiver);
        }
    }
}

fn known_servers(facts: &Facts<'_>) -> Vec<Endpoint> {
    let servers = facts.services.server_addresses();
    if servers.len() > MAX_ENDPOINTS {
        return Vec::new();
    }
    servers.into_iter().map(|addr| Endpoint { addr, port: 0 }).collect()
}
