//! Runs split-brain detection for all instances.

use std::io;
use std::net::IpAddr;
use std::os::fd::{AsFd, BorrowedFd};
use std::time::Duration;

use lvs_core::addr::Family;
use lvs_core::time::{Time, earliest};

use super::advert_evidence::{AdvertOutcome, MAX_DELIVERY_DELAY};
use super::capture_sockets::{CapturedAdvert, Observation, Sockets};
use super::conflict_state::ConflictState;
use super::diagnosis::{Conflict, log_conflict};
use super::gateway_check::{GatewayCheck, check_gateway, find_gateway, observe_gateway};
use super::instance_view::{Monitored, States};
use super::probe_schedule::Claim;
use super::probes;
use crate::config::Spec;
use crate::config::split_brain_mode::Mode;
use crate::host::sockets::network_io::NetworkIo;
use crate::instance::Instance;
use crate::protocol::auth_hmac::without_trailer;
use crate::protocol::event::State;
use crate::protocol::foreign_routers::Overlap;
use crate::protocol::packet::Packet;
use crate::protocol::transition_reason::Cause;
use crate::protocol::validate::Reject;

/// Minimum duration of a capture that a suspicious event starts.
const CAPTURE_DURATION: Duration = Duration::from_secs(4);
/// An announcement from the virtual MAC address this soon after our own may be a reflection of it.
const REFLECTION_WINDOW: Duration = Duration::from_millis(500);

/// What the daemon must do for an instance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Validate and process an advertisement that the firewall dropped.
    DroppedAdvert(CapturedAdvert),
    /// Advertise now, because there is a new [direct target](ConflictState::direct_targets).
    Advertise,
    /// Send gratuitous ARP, because another host has stopped answering for a VIP.
    Announce,
}

/// The sockets and the timer that all instances share, and the state of each instance.
pub struct Detector {
    mode: Mode,
    sockets: Sockets,
    states: States,
    next: Option<Time>,
}

impl Detector {
    /// Creates an idle detector.
    ///
    /// # Errors
    /// Fails when no file descriptor is available.
    pub fn new(mode: Mode) -> io::Result<Self> {
        Ok(Self { mode, sockets: Sockets::new()?, states: States::default(), next: None })
    }

    /// Returns the split-brain state of an instance, if it has any yet.
    pub fn state(&self, instance: &Instance) -> Option<&ConflictState> {
        self.states.get(instance)
    }

    /// Returns true if another host answers for an address of this instance.
    pub fn has_conflict(&self, instance: &Instance) -> bool {
        self.state(instance).is_some_and(|state| state.conflicts().next().is_some())
    }

    /// Returns true if a master has heard neither the gateway nor another router since it lost its predecessor. One that
    /// never had any may only have a silent gateway.
    pub fn is_isolated(&self, instance: &Instance) -> bool {
        self.state(instance)
            .is_some_and(|state| state.has_lost_master && matches!(state.gateway, GatewayCheck::Isolated(_)))
    }

    /// The time at which [`Self::tick`] must be called. It is never due in [`Mode::Off`], so no socket is opened.
    pub fn deadline(&self) -> Option<Time> {
        self.next.filter(|_| self.mode != Mode::Off)
    }

    /// Makes [`Self::tick`] due no later than `due`.
    pub fn wake_by(&mut self, due: Time) {
        self.next = earliest([self.next, Some(due)]);
    }

    /// Starts or stops probing after a state transition.
    pub fn state_changed(&mut self, instance: &Instance, to: State, cause: Cause, now: Time) {
        let instance = &mut self.states.pair(instance);
        let state = &mut instance.split_brain;
        state.reset();
        if to != State::Backup {
            state.dropped_peer = None;
        }
        if to == State::Master {
            if matches!(cause, Cause::Silence { .. } | Cause::MasterLost { .. }) {
                state.gateway = GatewayCheck::Due;
            }
            state.has_lost_master = matches!(cause, Cause::MasterLost { .. });
            state.since = now;
            state.schedule.start(now);
        }
        let due = match instance.split_brain.schedule.deadline() {
            // Opening a socket must not delay the takeover.
            Some(_) if always_captures(instance) => now + instance.spec.params.advert_interval,
            Some(first_round) => first_round,
            None => now,
        };
        self.wake_by(due);
    }

    /// Records the verdict on an advertisement that reached the VRRP socket.
    pub fn advert_delivered(
        &mut self,
        instance: &Instance,
        from: IpAddr,
        verdict: Result<(), Reject>,
        now: Time,
    ) {
        let state = self.states.pair(instance).split_brain;
        state.senders.delivered(from, verdict, now);
        let is_gone = |peer| {
            state.senders.last_seen(peer).is_none_or(|at| now - at > instance.spec.params.advert_interval * 4)
        };
        state.dropped_peer = state.dropped_peer.filter(|peer| *peer != from && !is_gone(*peer));
        if verdict.is_ok() && state.schedule.deadline().is_some() {
            // Another master exists. If it does not receive our advertisements, a probe finds its MAC address.
            state.schedule.expedite(now);
            self.next = earliest([self.next, state.schedule.deadline()]);
        }
    }

    /// Opens and closes sockets, and runs the probe rounds that are due. Returns effects by instance index.
    pub fn tick(
        &mut self,
        instances: &[Instance],
        network: &mut NetworkIo,
        now: Time,
    ) -> Vec<(usize, Effect)> {
        let mut effects = Vec::new();
        let mut states = std::mem::take(&mut self.states);
        let instances = &mut states.pair_all(instances);
        for (at, instance) in instances.iter_mut().enumerate() {
            let is_due = instance.split_brain.schedule.deadline().is_some_and(|due| due <= now);
            if is_due {
                effects.extend(self.run_round(instance, network, now).into_iter().map(|effect| (at, effect)));
            }
        }
        // The probes are only queued so far, so these sockets are open before any reply arrives.
        self.sockets.watch_claims(&probes::watched_addresses(instances, &network.host));
        let capturing = instances.iter().filter(|i| always_captures(i));
        self.sockets.capture_on(&capturing.filter_map(|i| Some((i.rx_link?, i.spec.family))).collect());
        self.sockets.close_expired(now);
        self.next = self.next_round(instances);
        self.states = states;
        effects
    }

    /// Reads the packet sockets.
    pub fn receive(&self) -> Vec<Observation> {
        self.sockets.receive()
    }

    /// Processes one result of [`Self::receive`]. The caller must drain the VRRP sockets first, or a captured advertisement would
    /// appear to have been dropped.
    pub fn observe(
        &mut self,
        observation: &Observation,
        instances: &[Instance],
        network: &NetworkIo,
        now: Time,
    ) -> Vec<(usize, Effect)> {
        let mut effects = Vec::new();
        let mut states = std::mem::take(&mut self.states);
        let instances = &mut states.pair_all(instances);
        for (at, instance) in instances.iter_mut().enumerate() {
            match observation {
                Observation::Claim { link, claim, is_announcement } => {
                    observe_gateway(instance, *claim);
                    if is_competing(instance, *link, *claim, network) {
                        self.observe_claim(instance, *claim, *is_announcement, network, now);
                    }
                }
                // The kernel drops a packet for an address that this host has lost, whatever the firewall does.
                Observation::Advert(CapturedAdvert { header, .. })
                    if !header.dst.is_multicast() && !network.host.owns(header.dst) => {}
                Observation::Advert(advert) => {
                    if observe_advert(instance, advert, now) && self.mode == Mode::Repair {
                        effects.push((at, Effect::DroppedAdvert(advert.clone())));
                    }
                }
            }
        }
        self.next = earliest([self.next, self.next_round(instances)]);
        self.states = states;
        effects
    }

    fn next_round(&self, instances: &[Monitored<'_>]) -> Option<Time> {
        let rounds = instances.iter().filter_map(|i| i.split_brain.schedule.deadline());
        rounds.chain(self.sockets.deadline()).min()
    }

    fn start_capture(&mut self, instance: &Monitored<'_>, now: Time) {
        let Monitored { spec, rx_link: Some(link), .. } = instance else { return };
        let until = now + CAPTURE_DURATION.max(spec.params.advert_interval * 4);
        self.sockets.capture_until(*link, spec.family, until);
    }

    /// Evaluates the last probes and queues the next ones.
    fn run_round(&mut self, instance: &mut Monitored<'_>, network: &mut NetworkIo, now: Time) -> Vec<Effect> {
        if probes::are_queued(instance, network) {
            instance.split_brain.schedule.postpone(now);
            return Vec::new();
        }
        if instance.split_brain.gateway == GatewayCheck::Due {
            let gateway = find_gateway(instance, &mut network.rtnl);
            instance.split_brain.gateway =
                gateway.map_or(GatewayCheck::Done, |addr| GatewayCheck::Waiting(addr, 0));
            self.start_capture(instance, now);
        }
        let Monitored { spec, split_brain: state, router, .. } = instance;
        let vips: Vec<IpAddr> = spec.vips.iter().map(|v| v.prefix.addr).collect();
        let round = state.schedule.run_round(&vips, now);
        if let Some(advert) = router.deadline() {
            state.schedule.align(advert, spec.params.advert_interval);
        }
        // A reload may have removed an address.
        state.close(|claim| !vips.contains(&claim.vip));
        for claim in state.close(|claim| round.resolved.contains(&claim)) {
            log::info!("{}: {} is not at {} any more", spec.name, claim.vip, claim.mac);
        }
        let mut reported = state.review(spec, now);
        reported
            .extend(round.confirmed.iter().filter_map(|claim| open_conflict(instance, *claim, network, now)));
        if instance.split_brain.conflicts().next().is_some() {
            self.start_capture(instance, now);
        }
        probes::probe_vips(instance, &round.targets, network, now);
        check_gateway(instance, network, now);

        let may_repair = self.mode == Mode::Repair && instance.spec.advert_filter.peers.is_empty();
        let mut has_new_target = false;
        for conflict in &reported {
            log_conflict(instance, conflict);
            if may_repair && conflict.is_on_link {
                has_new_target |= instance.split_brain.start_repair(conflict.claim, instance.spec, now);
            }
        }
        let effects =
            [has_new_target.then_some(Effect::Advertise), round.announce.then_some(Effect::Announce)];
        effects.into_iter().flatten().collect()
    }

    fn observe_claim(
        &mut self,
        instance: &mut Monitored<'_>,
        claim: Claim,
        is_announcement: bool,
        network: &NetworkIo,
        now: Time,
    ) {
        let state = &mut instance.split_brain;
        if is_announcement && instance.spec.vmacs().any(|vmac| vmac.mac == claim.mac) {
            if network.garp.last_announcement().is_some_and(|at| now - at < REFLECTION_WINDOW) {
                return;
            }
            state.vmac_announced = Some(now);
        } else {
            state.end_failed_trial(claim, now);
        }
        let was_suspicious = state.schedule.has_unconfirmed_claim();
        state.schedule.record_claim(claim, now);
        if state.schedule.has_unconfirmed_claim() && !was_suspicious {
            self.start_capture(instance, now);
        }
    }
}

/// Readable when [`Detector::receive`] has data.
impl AsFd for Detector {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.sockets.as_fd()
    }
}

/// Returns true if an ARP or neighbor discovery message concerns an address of the instance and may come from another
/// host. Of this host's own MAC addresses, only the instance's virtual ones are shared with another master (RFC 5227,
/// 2.4).
fn is_competing(instance: &Monitored<'_>, link: u32, claim: Claim, network: &NetworkIo) -> bool {
    let (spec, host) = (&instance.spec, &network.host);
    let mut vips = spec.vips.iter().filter(|vip| vip.prefix.addr == claim.vip);
    vips.any(|vip| probes::claim_links(spec, vip, host).any(|index| index == link))
        && (spec.vmacs().any(|vmac| vmac.mac == claim.mac)
            || host.links().iter().all(|own| own.mac != Some(claim.mac)))
}

/// Records a captured advertisement. Returns true if it is addressed to the instance and the firewall drops it.
fn observe_advert(instance: &mut Monitored<'_>, advert: &CapturedAdvert, now: Time) -> bool {
    let Monitored { spec, split_brain: state, rx_link, source, .. } = instance;
    let CapturedAdvert { link, mac, is_multicast_frame, header, ref payload } = *advert;
    let Some(&vrid) = payload.get(1).filter(|_| *rx_link == Some(link) && *source != Some(header.src)) else {
        return false;
    };
    // This only selects what to report. Validation decides what affects the election.
    let shares_address = || {
        Packet::parse(&without_trailer(payload, header.src, header.dst), header.src, header.dst)
            .is_ok_and(|packet| !packet.vips.is_empty() && spec.overlap(&packet) != Overlap::None)
    };
    if vrid != spec.vrid || !spec.is_recipient(header) {
        let is_diagnosing = state.schedule.deadline().is_some();
        if is_diagnosing && vrid != spec.vrid && shares_address() {
            state.senders.set_outcome(header.src, mac, AdvertOutcome::OtherVrid(vrid), now);
        } else if is_diagnosing && header.dst.is_multicast() && shares_address() {
            state.senders.set_outcome(header.src, mac, AdvertOutcome::OtherGroup(header.dst), now);
        }
        return false;
    }
    // The result of a temporary capture would remain after the network has been repaired.
    let is_copy = captures_as_backup(spec) && header.dst.is_multicast() && !is_multicast_frame;
    state.senders.count_copy(header.src, is_copy, now);
    // Only IP protocol 112 is captured, which an instance with AH does not use.
    if spec.ah_key.is_some() || !state.senders.captured(header.src, mac, now) {
        return false;
    }
    if shares_address() {
        state.senders.set_outcome(header.src, mac, AdvertOutcome::Dropped, now);
        if state.dropped_peer.is_none() {
            state.dropped_peer = Some(header.src);
            log::error!("{}: {}", spec.name, state.trouble(spec).unwrap_or_default());
        }
    }
    true
}

/// Records a confirmed address conflict and returns it for logging. Returns `None` if it is ambiguous and the same MAC
/// address already has a conflict for another VIP.
fn open_conflict(
    instance: &mut Monitored<'_>,
    claim: Claim,
    network: &mut NetworkIo,
    now: Time,
) -> Option<Conflict> {
    let Monitored { spec, split_brain: state, link, .. } = instance;
    let neighbors = network.rtnl.neighbours(Family::of(claim.vip)).unwrap_or_default();
    let host = neighbors.iter().find(|n| n.mac == claim.mac && !spec.has_vip(n.addr)).map(|n| n.addr);
    let mut vips = spec.vips.iter().filter(|vip| vip.prefix.addr == claim.vip);
    let is_on_link = vips.any(|vip| probes::probe_link(spec, vip, &network.host).map(|l| l.index) == *link);
    let conflict = state.open(claim, host, is_on_link, spec, now).clone();
    (!conflict.is_ambiguous() || state.count_with(claim.mac) == 1).then_some(conflict)
}

/// Returns true if the instance captures advertisements continuously. At very short intervals a backup could not detect a firewall
/// before it takes over, so the capture starts only after the takeover and continues only if a firewall was found.
fn always_captures(instance: &Monitored<'_>) -> bool {
    let Monitored { spec, split_brain: state, router, .. } = instance;
    let detects_in_time = captures_as_backup(spec);
    match router.state() {
        State::Backup => detects_in_time || state.dropped_peer.is_some(),
        State::Master => !detects_in_time && state.schedule.rounds() == 0,
        _ => false,
    }
}

fn captures_as_backup(spec: &Spec) -> bool {
    spec.params.advert_interval >= MAX_DELIVERY_DELAY
}
