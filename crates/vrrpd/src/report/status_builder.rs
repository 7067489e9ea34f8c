//! Builds a report from the instances.

use lvs_core::time::Time;
use lvs_protocol::vrrpd::{
    Address, AddressConflict, Group, Peer, Report, Router, ScriptFailure, Signing, State, Tracker,
    TrackerEffect, TrackerState, Transition, round,
};

use crate::config::Vip;
use crate::instance::Instance;
use crate::instance::log_messages::checksum_advice;
use crate::instance::stats::{PeerStats, Stats};
use crate::protocol::packet::Version;
use crate::protocol::validate::Reject;
use crate::split_brain::{Conflict, ConflictState};
use crate::track::script_rules::{Outcome, Runs};
use crate::track::{Effect, Entry, Kind, TrackState};

/// The current time on the monotonic clock and on the wall clock.
#[derive(Clone, Copy, Debug)]
pub struct Moment {
    /// The monotonic clock.
    pub now: Time,
    /// The wall clock, in Unix seconds.
    pub unix: f64,
}

impl Moment {
    fn age(self, then: Time) -> f64 {
        round(self.now.since(then).as_secs_f64())
    }

    fn unix_at(self, then: Time) -> f64 {
        round(self.unix - self.now.since(then).as_secs_f64())
    }
}

/// Builds the status of these instances. `runs` describes a tracked script.
pub fn build<'a>(
    instances: impl Iterator<Item = (&'a Instance, Option<&'a ConflictState>)>,
    runs: impl Fn(&str) -> Option<Runs>,
    moment: Moment,
) -> Report {
    let instances: Vec<Router> = instances.map(|(i, state)| router(i, state, &runs, moment)).collect();
    Report {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        pid: std::process::id(),
        at: round(moment.unix),
        groups: groups(&instances),
        instances,
        ..Report::default()
    }
}

fn router(
    i: &Instance,
    split_brain: Option<&ConflictState>,
    runs: impl Fn(&str) -> Option<Runs>,
    moment: Moment,
) -> Router {
    let (spec, tracked, since) = (&i.spec, i.router.tracked(), i.router.since());
    let state = i.router.state().into();
    // The safeguards say why the checks have no effect.
    let is_shown = |entry: &&Entry| (entry.kind, entry.state()) != (Kind::Checks, TrackState::Off);
    let faulty = |k: &Kind| tracked.faults & k.bit() != 0;

    Router {
        name: spec.name.clone(),
        state,
        since: moment.unix_at(since),
        age: moment.age(since),
        priority: tracked.priority,
        base_priority: spec.params.priority,
        why: i.tracking.to_string(),
        faults: Kind::ALL.iter().copied().filter(faulty).collect(),
        tracked: i.tracking.entries().iter().filter(is_shown).map(|e| tracker(e, &runs, moment)).collect(),
        interface: spec.interface.clone(),
        vrid: spec.vrid,
        protocol: if spec.params.version == Version::V2 { 2 } else { 3 },
        interval: spec.params.advert_interval.as_secs_f64(),
        garp_delay: spec.params.garp.master_delay.as_secs_f64(),
        source: i.source,
        master: if state == State::Master { i.source } else { i.router.master() },
        preempting: i.router.is_preempting(),
        group: spec.sync_group.clone(),
        vips: spec.vips.iter().map(|v| v.prefix.to_string()).collect(),
        addresses: spec.vips.iter().map(|v| address(i, v)).collect(),
        unset: i.unset_vips.iter().map(|(vip, why)| format!("{vip}: {why}")).collect(),
        unset_routes: i.unset_ip_lines.clone(),
        rivals: conflicts(i, split_brain),
        trouble: split_brain.and_then(|state| state.trouble(spec)),
        multicast_missing: split_brain
            .zip(i.router.master())
            .is_some_and(|(state, master)| state.lacks_multicast_from(master)),
        auth_hmac: signing(i),
        peers: peers(i, moment),
        counters: i.stats.counters,
        rejected: Reject::KINDS.iter().map(|k| (*k).to_owned()).zip(i.stats.rejected).collect(),
        transitions: transitions(&i.stats, moment),
    }
}

fn signing(i: &Instance) -> Option<Signing> {
    let settings = i.spec.auth_hmac.as_ref()?;
    Some(Signing {
        mode: settings.mode.name().to_owned(),
        active_key: settings.active_key,
        key_ids: settings.keys.keys().copied().collect(),
        unsigned_accepted: i.auth.unsigned_accepted(),
    })
}

fn address(i: &Instance, vip: &Vip) -> Address {
    Address {
        address: vip.prefix.to_string(),
        interface: vip.dev.clone(),
        label: vip.label.clone(),
        advertised: i.spec.advert_filter.vips.contains(&vip.prefix.addr),
        set: i.router.holds_vips() && !i.is_unset(vip),
    }
}

fn tracker(e: &Entry, runs: impl Fn(&str) -> Option<Runs>, moment: Moment) -> Tracker {
    let runs = if e.kind == Kind::Script { runs(&e.name) } else { None };
    let status = |outcome: &Outcome| if let Outcome::Status(status) = outcome { Some(*status) } else { None };
    let not_started = runs.as_ref().is_some_and(|runs| matches!(runs.last, Outcome::NotStarted(_)));
    let failure = runs.as_ref().and_then(|runs| runs.last_failure.as_ref());
    Tracker {
        kind: e.kind,
        name: e.name.clone(),
        state: match e.state() {
            TrackState::Unknown | TrackState::Presumed => TrackerState::Unknown,
            TrackState::Off => TrackerState::Off,
            TrackState::Up => TrackerState::Up,
            TrackState::Down | TrackState::Doubtful => TrackerState::Down,
            TrackState::Value(n) => TrackerState::Value(n.to_string()),
        },
        effect: match e.effect() {
            Effect::None => TrackerEffect::None,
            Effect::Pending => TrackerEffect::Pending,
            Effect::Fault => TrackerEffect::Fault,
            Effect::Weight(w) => TrackerEffect::Weight(format!("{w:+}")),
            Effect::Last => TrackerEffect::Last,
        },
        exit_status: runs.as_ref().and_then(|runs| status(&runs.last)),
        not_started,
        never_passed: e.is_doubtful() && e.is_unproven() && !not_started,
        last_failure: failure.map(|(at, outcome)| ScriptFailure {
            age: moment.age(*at),
            result: outcome.to_string(),
            exit_status: status(outcome),
        }),
        last_result: runs.map(|runs| runs.last_result),
    }
}

fn conflicts(i: &Instance, split_brain: Option<&ConflictState>) -> Vec<AddressConflict> {
    let conflict = |r: &Conflict| AddressConflict {
        address: r.claim.vip,
        mac: r.claim.mac.to_string(),
        host: r.host,
        advice: r.advice(&i.spec, i.source),
        cause: r.cause().to_owned(),
    };
    split_brain.into_iter().flat_map(ConflictState::conflicts).map(conflict).collect()
}

fn peers(i: &Instance, moment: Moment) -> Vec<Peer> {
    let peer = |p: &PeerStats| Peer {
        address: p.addr,
        priority: p.priority,
        age: moment.age(p.at),
        adverts: p.adverts,
        checksum: p.other_checksum.then(|| checksum_advice(&i.spec).1.to_owned()),
    };
    i.stats.peers.iter().map(peer).collect()
}

fn transitions(stats: &Stats, moment: Moment) -> Vec<Transition> {
    let history = stats.history.iter();
    history
        .map(|t| Transition {
            at: moment.unix_at(t.at),
            age: moment.age(t.at),
            from: t.from.into(),
            to: t.to.into(),
            cause: t.why(),
        })
        .collect()
}

fn groups(instances: &[Router]) -> Vec<Group> {
    let mut groups: Vec<Group> = Vec::new();
    for i in instances {
        let Some(name) = &i.group else { continue };
        match groups.iter_mut().find(|g| g.name == *name) {
            Some(group) => {
                if group.state != i.state {
                    group.state = State::Mixed;
                }
                group.members.push(i.name.clone());
            }
            None => groups.push(Group { name: name.clone(), state: i.state, members: vec![i.name.clone()] }),
        }
    }
    groups
}
