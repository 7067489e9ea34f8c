//! The old master's state machine. It copies the connections while this host still serves, and sends the rest when the
//! VIPs have moved.
//!
//! Listing a large table can take minutes. The kernel reports the connections that begin or have traffic meanwhile, so
//! the table need not be listed again. A small table is simply listed once more.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use lvs_core::addr::Family;
use lvs_core::time::Time;
use lvs_protocol::vrrpd::{CopyProgress, LastHandover};

use super::event::send;
use super::outcome::Outcome;
use super::peers::{PEER_TIMEOUT, PeerMessage, Peers};
use super::{Action, Departure, Facts, HandoverEvent, Input};
use crate::instance::{Instance, OwnerId};
use crate::peers::control::{Kind, Message};
use crate::peers::handover::send::{FLUSH_TIME, Pass, Selection, addresses};
use crate::peers::services::Services;
use crate::peers::sync_target::SyncTarget;
use crate::protocol::event::State;

/// The longest that a copy delays a release or a failback.
pub(super) const MAX_COPY_TIME: Duration = Duration::from_secs(30 * 60);
/// The longest that a copy delays a stop. With the handover itself, this stays below the ten seconds after which
/// container runtimes kill a process.
const MAX_STOP_DELAY: Duration = Duration::from_secs(4);
/// How long to wait for a backup to start its receiver, and how long if one has recently accepted an offer.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(500);
const KNOWN_PEER_TIMEOUT: Duration = Duration::from_secs(2);
/// How often the state of the copy is sent to the backups.
const NOTICE_INTERVAL: Duration = Duration::from_millis(100);
/// How often short phases are checked for completion. This also gives a second backup time to start its receiver.
pub(in crate::peers) const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// The time in which a successor starts its receiver after the first notice.
const FIRST_PASS_DELAY: Duration = Duration::from_millis(50);
/// How long relayed packets are still forwarded after the final notice.
pub(in crate::peers) const RELAY_DURATION: Duration = Duration::from_millis(400);

/// The state of the work on the host's connection table.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Phase {
    /// No pass is running.
    #[default]
    Idle,
    /// Waits for a backup's receiver. `waited` does not count stalls of this process.
    Asking { since: Time, waited: Duration },
    /// A pass has been running since this time.
    Listing(Pass, Time),
}

/// How far an instance has moved.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// It is still master, and drops out at this time unless the copy is requested again.
    Serving(Time),
    /// It is no longer master, but still has its VIPs.
    Leaving,
    /// It removed its VIPs at this time, and the last connections are being sent.
    Flushing(Time),
    /// The final notice is sent.
    Done { is_confirmed: bool },
}

/// An instance that takes part in the handover.
struct Member {
    stage: Stage,
    target: SyncTarget,
    vips: BTreeSet<IpAddr>,
}

/// The time during which the VIPs of all instances stay for the copy.
#[derive(Clone, Copy)]
struct Wait {
    since: Time,
    until: Time,
    /// The number of masters that had a failed check at the start.
    degraded: usize,
}

/// The sending side of the handover.
#[derive(Default)]
pub(in crate::peers) struct Sender {
    pub(super) peers: Peers,
    phase: Phase,
    members: BTreeMap<OwnerId, Member>,
    wait: Option<Wait>,
    /// The services when the first member left, until the outcome is known.
    services_before: Option<Arc<Services>>,
    /// When the table is listed again for the members that have left.
    next_pass: Option<Time>,
    relay_until: Option<Time>,
    next_notice: Time,
    next_tick: Time,
    last: Option<(Outcome, Time)>,
}

impl Sender {
    pub(super) fn step(&mut self, input: Input<'_>, facts: &Facts<'_>, out: &mut Vec<Action>) {
        match input {
            Input::Instance(at, HandoverEvent::Transition(_, State::Master)) => {
                if self.members.remove(&facts.instances[at].id).is_some() {
                    self.conclude(facts, out);
                }
            }
            Input::Instance(at, HandoverEvent::Transition(State::Master, to)) => {
                self.leave(at, to, facts, out);
            }
            Input::Instance(at, HandoverEvent::VipsRemoved) => self.flush(&facts.instances[at], facts),
            Input::Depart(departure, masters) => self.copy(masters, Some(departure), facts),
            Input::Message(envelope) => {
                for (at, instance) in facts.named(&envelope.message) {
                    self.peers.note(instance.id, envelope, facts.now);
                    if envelope.message.kind == Kind::Request && instance.router.state() == State::Master {
                        self.copy(&[at], None, facts);
                    }
                }
            }
            Input::Review => {
                self.peers.expire(facts.now);
                for Instance { spec, .. } in facts.masters().filter(|i| facts.hands_over(&i.spec)) {
                    send(out, &facts.target(spec), with_ports(Kind::Offer, &addresses([spec]), facts));
                }
            }
            Input::Tick if self.deadline().is_some_and(|due| due <= facts.now) => self.tick(facts, out),
            Input::End => {
                *self = Self::default();
                out.extend([Action::StopSending, Action::CloseRelays]);
            }
            Input::Instance(..) | Input::Tick => {}
        }
    }

    /// Returns the time at which [`Input::Tick`] is due, or `None` if the sender is idle.
    pub(in crate::peers) fn deadline(&self) -> Option<Time> {
        if self.members.is_empty() { self.relay_until } else { Some(self.next_tick) }
    }

    /// Returns true if this instance, and any that moves with it, should stay master for the copy.
    pub(in crate::peers) fn delays(&self, instance: &Instance) -> bool {
        self.wait.is_some() && self.members.contains_key(&instance.id)
    }

    /// Returns the state of the copy while the VIPs wait for it.
    pub(in crate::peers) fn progress(&self, facts: &Facts<'_>) -> Option<CopyProgress> {
        Some(CopyProgress::new(facts.driver.tally.percent, facts.now - self.wait?.since))
    }

    /// Returns true from the moment an instance leaves until the outcome is known.
    pub(in crate::peers) fn is_moving(&self) -> bool {
        self.services_before.is_some()
    }

    pub(in crate::peers) fn is_relaying(&self) -> bool {
        self.relay_until.is_some()
    }

    pub(super) fn last(&self, now: Time) -> Option<LastHandover> {
        let (Outcome { sent, lost, reasons }, at) = self.last.as_ref()?;
        Some(LastHandover::new(*sent, *lost, reasons, now - *at))
    }

    /// Adds or updates a member. Returns true if the copy does not cover its VIPs yet.
    fn enter(&mut self, instance: &Instance, stage: Stage, facts: &Facts<'_>) -> bool {
        let vips = addresses([&instance.spec]);
        let is_new = self.members.get(&instance.id).is_none_or(|old| old.vips != vips);
        self.members.insert(instance.id, Member { stage, target: facts.target(&instance.spec), vips });
        is_new
    }

    /// Starts or continues the copy for `masters`. Without a departure, a backup has requested it for a failback.
    fn copy(&mut self, masters: &[usize], departure: Option<Departure>, facts: &Facts<'_>) {
        let masters: Vec<&Instance> = masters.iter().map(|at| &facts.instances[*at]).collect();
        let load = facts.services.load(&addresses(masters.iter().map(|instance| &instance.spec)));
        if !load.has_entries && self.members.is_empty() {
            return;
        }
        let (now, mut has_grown) = (facts.now, false);
        for instance in masters.into_iter().filter(|instance| facts.hands_over(&instance.spec)) {
            let stage = Stage::Serving(now + PEER_TIMEOUT + instance.spec.params.advert_interval);
            has_grown |= self.enter(instance, stage, facts);
        }
        if has_grown {
            self.ask(now);
        }
        if has_grown && self.wait.is_none() {
            let is_outage = load.has_nat && facts.has_lost_gateway(departure.is_none());
            let until = if is_outage { now } else { now + MAX_COPY_TIME };
            self.wait = Some(Wait { since: now, until, degraded: count_degraded(facts) });
        }
        match (departure, self.wait) {
            (Some(Departure::Stop), _) => self.end_wait_by(now + MAX_STOP_DELAY),
            // The timeout is not stored in the wait, which outlasts a `resume` and may then serve a release without one.
            (Some(Departure::TimedRelease(timeout)), Some(wait)) if wait.since + timeout <= now => {
                self.end_wait_by(now);
            }
            _ => {}
        }
    }

    /// Starts the copy from the beginning. A pass for VIPs that are already moving finishes first.
    fn ask(&mut self, now: Time) {
        if !matches!(self.phase, Phase::Listing(Pass::Moving, _)) {
            self.phase = Phase::Asking { since: now, waited: Duration::ZERO };
        }
        (self.next_notice, self.next_tick) = (now, now);
    }

    fn end_wait_by(&mut self, time: Time) {
        if let Some(wait) = &mut self.wait {
            wait.until = wait.until.min(time);
            self.next_tick = self.next_tick.min(time);
        }
    }

    fn leave(&mut self, at: usize, to: State, facts: &Facts<'_>, out: &mut Vec<Action>) {
        let (instance @ Instance { spec, .. }, now) = (&facts.instances[at], facts.now);
        if !instance.retired {
            // The other instances may be unable to serve without this one.
            self.end_wait_by(now);
        }
        if facts.hands_over(spec) {
            if self.enter(instance, Stage::Leaving, facts) && facts.driver.has_feed {
                self.ask(now);
            }
            send(out, &facts.target(spec), Message::new(Kind::Telling, &addresses([spec])));
            // A preempted master removes its VIPs so soon that one pass is enough.
            if to != State::Backup {
                self.next_pass.get_or_insert(now + FIRST_PASS_DELAY);
            }
            if matches!(to, State::Leaving | State::Backup) && spec.family == Family::Inet {
                self.relay_until = Some(now + RELAY_DURATION);
                out.push(Action::OpenRelay(at));
            }
        } else if facts.load(spec).stranded > 0 {
            self.enter(instance, Stage::Done { is_confirmed: true }, facts);
        } else {
            return;
        }
        self.services_before.get_or_insert(Arc::clone(&facts.services));
        self.next_tick = now;
    }

    fn flush(&mut self, instance: &Instance, facts: &Facts<'_>) {
        if self.members.get(&instance.id).is_some_and(|member| member.stage == Stage::Leaving) {
            self.enter(instance, Stage::Flushing(facts.now), facts);
            self.next_pass.get_or_insert(facts.now);
            self.next_tick = facts.now;
        }
    }

    fn tick(&mut self, facts: &Facts<'_>, out: &mut Vec<Action>) {
        let now = facts.now;
        if self.is_moving() && self.is_relaying() {
            self.relay_until = Some(now + RELAY_DURATION);
        } else if self.relay_until.take_if(|until| *until <= now).is_some() {
            out.push(Action::CloseRelays);
        }
        self.members.retain(|_, member| !matches!(member.stage, Stage::Serving(until) if until <= now));
        self.phase = self.next_phase(facts, out);
        if let Some(wait) = self.wait {
            if self.phase == Phase::Idle || wait.until <= now || count_degraded(facts) > wait.degraded {
                (self.wait, self.next_notice) = (None, now);
            }
        }
        self.send_final_notices(facts, out);
        self.conclude(facts, out);
        if self.next_notice <= now {
            self.next_notice = now + NOTICE_INTERVAL;
            self.send_state(facts, out);
        }
        let is_slow = matches!(self.phase, Phase::Idle | Phase::Listing(Pass::Long, _)) && !self.is_moving();
        self.next_tick = now + if is_slow { NOTICE_INTERVAL } else { POLL_INTERVAL };
    }

    fn next_phase(&mut self, facts: &Facts<'_>, out: &mut Vec<Action>) -> Phase {
        let (tally, has_feed, now) = (&facts.driver.tally, facts.driver.has_feed, facts.now);
        let receivers = self.answers(&[Kind::Receiving], now);
        let pass = match self.phase {
            Phase::Listing(Pass::Moving, _) if !tally.is_finished => return self.phase,
            _ if !has_feed && self.next_pass.is_some_and(|due| due <= now) => Pass::Moving,
            Phase::Listing(Pass::Moving, _) if self.wait.is_some() => {
                return Phase::Asking { since: now, waited: Duration::ZERO };
            }
            Phase::Asking { since, waited } => {
                let is_answered = receivers.iter().any(|answer| answer.last >= since);
                let is_known = !self.answers(&[Kind::Accept, Kind::Request], now).is_empty();
                let timeout = if is_known { KNOWN_PEER_TIMEOUT } else { ANSWER_TIMEOUT };
                if !is_answered && waited < timeout {
                    return Phase::Asking { since, waited: waited + POLL_INTERVAL };
                }
                // With `lvs_sync_daemon`, a backup's receiver runs even if it does not answer.
                if !is_answered && facts.sync_daemon.is_none() {
                    return Phase::Idle;
                }
                if has_feed { Pass::Long } else { Pass::Trial }
            }
            // Every backup has missed the start of the pass.
            Phase::Listing(Pass::Long, since) if receivers.iter().map(|r| r.first).min() > Some(since) => {
                Pass::Long
            }
            Phase::Listing(..) if !tally.is_finished => return self.phase,
            Phase::Listing(Pass::Trial, _) if !tally.is_complete && tally.error.is_none() => Pass::Long,
            Phase::Listing(..) | Phase::Idle => return Phase::Idle,
        };
        let selection = self.select(&receivers, facts);
        match pass {
            Pass::Trial => {}
            Pass::Long => out.push(Action::Feed(selection.clone())),
            Pass::Moving => self.next_pass = None,
        }
        out.push(Action::List(pass, selection));
        Phase::Listing(pass, now)
    }

    /// Returns the recent messages of these kinds about any member.
    fn answers(&self, kinds: &[Kind], now: Time) -> Vec<&PeerMessage> {
        self.members.keys().flat_map(|id| self.peers.recent(*id, kinds, now)).collect()
    }

    /// Returns the members whose final notice is still to come.
    fn unfinished(&self) -> impl Iterator<Item = &Member> {
        self.members.values().filter(|member| !matches!(member.stage, Stage::Done { .. }))
    }

    /// A backup's kernel receives on one interface only, so all connections also go wherever a backup has answered.
    fn select(&self, receivers: &[&PeerMessage], facts: &Facts<'_>) -> Selection {
        let channels: BTreeSet<&SyncTarget> = receivers.iter().map(|answer| &answer.channel).collect();
        let mut selection = Selection::default();
        for Member { target, vips, .. } in self.unfinished() {
            selection.add(target, vips);
            for channel in channels.iter().filter(|channel| channel.interface != target.interface) {
                selection.add(channel, vips);
            }
        }
        // An error on one interface would end the pass for all.
        selection.vips.retain(|to, _| facts.host.link(&to.interface).is_some_and(|link| link.running));
        if receivers.iter().all(|answer| !answer.endpoints.is_empty()) {
            selection.servers =
                receivers.iter().flat_map(|r| &r.endpoints).map(|server| server.addr).collect();
        }
        selection
    }

    fn send_state(&self, facts: &Facts<'_>, out: &mut Vec<Action>) {
        let kind = match self.wait {
            Some(Wait { degraded: 0, .. }) => Kind::Copying,
            Some(_) => Kind::CopyingUrgently,
            None => Kind::Copied,
        };
        for Member { target, vips, .. } in self.unfinished() {
            send(out, target, with_ports(kind, vips, facts));
        }
        // Instances without services, such as a gateway, have no channel of their own, but must wait too.
        let channels: BTreeSet<_> = self.unfinished().map(|member| member.target.channel()).collect();
        for Instance { spec, .. } in facts.masters().filter(|instance| !facts.may_serve(&instance.spec)) {
            for channel in &channels {
                send(out, channel, Message::new(kind, &addresses([spec])));
            }
        }
    }

    fn send_final_notices(&mut self, facts: &Facts<'_>, out: &mut Vec<Action>) {
        let is_listed = self.next_pass.is_none() && !matches!(self.phase, Phase::Listing(Pass::Moving, _));
        for (id, member) in &mut self.members {
            let Stage::Flushing(since) = member.stage else { continue };
            let is_sent = if facts.driver.has_feed { since + FLUSH_TIME <= facts.now } else { is_listed };
            if is_sent {
                let is_confirmed = self.peers.has_recent(*id, &[Kind::Receiving], facts.now);
                member.stage = Stage::Done { is_confirmed };
                send(out, &member.target, Message::new(Kind::GivenUp, &member.vips));
            }
        }
    }

    /// Reports the outcome once no member is moving, and stops sending once none is left.
    fn conclude(&mut self, facts: &Facts<'_>, out: &mut Vec<Action>) {
        if self.unfinished().any(|member| !matches!(member.stage, Stage::Serving(_))) {
            return;
        }
        let services = self.services_before.take().unwrap_or_default();
        let has_answer = self.members.values().any(|m| m.stage == Stage::Done { is_confirmed: true });
        let (mut vips, mut silent) = (BTreeSet::new(), None);
        for member in self.members.values() {
            let Stage::Done { is_confirmed } = member.stage else { continue };
            vips.extend(&member.vips);
            let is_used = services.has_clients(&member.vips) && services.load(&member.vips).open > 0;
            if !is_confirmed && (is_used || !has_answer) {
                silent = Some(member.target.group);
            }
        }
        if !vips.is_empty() {
            let (load, has_sync) = (services.load(&vips), facts.sync_daemon.is_some());
            self.last = Some((Outcome::new(&load, &facts.driver.tally, silent, has_sync), facts.now));
            out.extend(self.last(facts.now).map(Action::Report));
        }
        self.members.retain(|_, member| matches!(member.stage, Stage::Serving(_)));
        if self.members.is_empty() {
            (self.phase, self.wait, self.next_pass) = (Phase::Idle, None, None);
            out.push(Action::StopSending);
        }
    }
}

fn count_degraded(facts: &Facts<'_>) -> usize {
    facts.masters().filter(|instance| instance.is_degraded()).count()
}

/// Returns a message with the ports in use that the successor cannot find in its own services.
fn with_ports(kind: Kind, vips: &BTreeSet<IpAddr>, facts: &Facts<'_>) -> Message {
    Message { endpoints: facts.services.unnamed_ports(vips).collect(), ..Message::new(kind, vips) }
}
