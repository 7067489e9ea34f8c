//! Plays the state machines and routers of two directors against each other. Each seed is a planned failover with one
//! disturbance, and is played twice: with the handover, and with plain VRRP for comparison.

mod director;
#[allow(dead_code, unreachable_pub)] // shared with other tests
#[path = "../../../../../lab/src/rng.rs"]
mod rng;

use std::time::Duration;

use lvs_core::time::Time;

use super::Departure;
use crate::peers::control::Kind;
use crate::protocol::event::{Input, State};
use crate::protocol::params::Params;
use crate::protocol::timers::{master_down, skew};
use director::{Director, Packet};
use rng::Rng;

const SEEDS: u64 = 200;
const SECOND: Duration = Duration::from_secs(1);
const LATENCY: Duration = Duration::from_millis(1);
/// Covers a few lost notices.
const TOLERANCE: Duration = Duration::from_millis(500);
/// When the planned failover begins.
const START: Time = Time::from_nanos(10_000_000_000);
/// The indices of the director that is master at first, and of its successor.
const OLD: usize = 0;
const NEW: usize = 1;

/// Something that happens to a director, or to its instance with the given index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Event {
    Boot,
    Depart(Departure),
    Crash,
    Resume,
    Fault(usize),
    FailedCheck(usize),
    /// A reload adds a VIP.
    AddVip(usize),
    /// A reload removes the instance.
    Remove(usize),
}

/// Returns what can happen during a failover, and to which director.
fn disturbances(at: usize) -> [(usize, Event); 10] {
    [
        (OLD, Event::Crash),
        (NEW, Event::Crash),
        (OLD, Event::Resume),
        (OLD, Event::Fault(at)),
        (NEW, Event::Fault(at)),
        (OLD, Event::FailedCheck(at)),
        (OLD, Event::AddVip(at)),
        (NEW, Event::AddVip(at)),
        (OLD, Event::Remove(at)),
        (NEW, Event::Remove(at)),
    ]
}

#[derive(Clone, Debug, Default)]
struct Scenario {
    seed: u64,
    /// The interface of each instance.
    links: Vec<u8>,
    /// The first this many instances have a NAT service. The others are gateways.
    served: usize,
    has_sync_group: bool,
    /// The `preempt_delay` of the instances with a service, which lets the gateways move first.
    preempt_delay: Duration,
    listing_time: Duration,
    /// The percentage of control messages that are lost, and of those that arrive again later.
    loss: u64,
    /// An interface on which a firewall drops the sync port.
    blocked: Option<u8>,
    /// `None` for a failback.
    departure: Option<Departure>,
    disturbance: Option<(Time, usize, Event)>,
}

impl Scenario {
    fn random(seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let count = 1 + rng.below(3);
        let at = rng.below(count);
        let (director, event) = rng.pick(&disturbances(at));
        let time = START + Duration::from_millis(rng.range(1, 15_000));
        Self {
            seed,
            links: (0..count).map(|_| rng.pick(&[0, 1, 2])).collect(),
            served: 1 + rng.below(count),
            has_sync_group: rng.one_in(3),
            preempt_delay: if rng.one_in(6) { 5 * SECOND } else { Duration::ZERO },
            listing_time: Duration::from_millis(rng.pick(&[20, 1000, 12_000, 12_000])),
            loss: rng.pick(&[0, 15]),
            blocked: if rng.one_in(8) { Some(0) } else { None },
            departure: rng.pick(&[None, None, Some(Departure::Release), Some(Departure::Stop)]),
            disturbance: if rng.one_in(3) { None } else { Some((time, director, event)) },
        }
    }

    fn events(&self) -> Vec<(Time, usize, Event)> {
        let mut events = vec![(Time::ZERO, OLD, Event::Boot)];
        match self.departure {
            Some(why) => events.extend([(Time::ZERO, NEW, Event::Boot), (START, OLD, Event::Depart(why))]),
            None => events.push((START, NEW, Event::Boot)),
        }
        events.extend(self.disturbance);
        if let Some((time, NEW, Event::Crash)) = self.disturbance {
            events.push((time + 6 * SECOND, NEW, Event::Boot));
        }
        events
    }

    /// Returns how long plain VRRP needs to replace a master after the disturbance. The comparison does not show that,
    /// because its VIPs have moved before.
    fn failover_time(&self) -> Duration {
        let params = Params::default();
        match self.disturbance {
            Some((_, OLD, Event::Crash)) => master_down(&params, 100, SECOND),
            Some((_, OLD, Event::Fault(_))) => skew(params.version, 100, SECOND),
            _ => Duration::ZERO,
        }
    }
}

/// A played scenario.
struct Play {
    directors: [Director; 2],
    /// How long any VIP was on neither director, and how long neither had all VIPs.
    unserved: Duration,
    separated: Duration,
    /// When the old master last had a VIP.
    moved_at: Time,
    was_ready: bool,
}

impl Play {
    fn run(scenario: &Scenario, has_handover: bool) -> Self {
        let mut play = Self {
            directors: [OLD, NEW].map(|index| Director::new(index, scenario, has_handover)),
            unserved: Duration::ZERO,
            separated: Duration::ZERO,
            moved_at: Time::ZERO,
            was_ready: false,
        };
        let (mut rng, events) = (Rng::new(scenario.seed), scenario.events());
        let (mut now, mut in_flight) = (Time::ZERO, Vec::<(Time, usize, Packet)>::new());
        let end = START + 50 * SECOND + scenario.listing_time;
        while now < end {
            for (_, index, event) in events.iter().filter(|(time, ..)| *time == now) {
                play.directors[*index].on_event(*event, now);
            }
            if now == START {
                play.was_ready = play.directors[OLD].is_ready();
            }
            for (_, to, packet) in in_flight.iter().filter(|(time, ..)| *time == now) {
                play.directors[*to].receive(packet, now);
            }
            in_flight.retain(|(time, ..)| *time > now);
            for (from, to) in [(OLD, NEW), (NEW, OLD)] {
                for packet in play.directors[from].tick(now) {
                    let loss = if matches!(packet, Packet::Control(_)) { scenario.loss } else { 0 };
                    if rng.percent(loss) {
                        in_flight.push((now + 50 * LATENCY, to, packet.clone()));
                    }
                    if !rng.percent(loss) {
                        in_flight.push((now + LATENCY, to, packet));
                    }
                }
            }
            let mut times: Vec<Time> = play.directors.iter().filter_map(Director::deadline).collect();
            times.extend(in_flight.iter().map(|(time, ..)| *time));
            times.extend(events.iter().map(|(time, ..)| *time).filter(|time| *time > now));
            let next = times.into_iter().fold(end, Time::min).max(now + Duration::from_nanos(1));
            if now >= START {
                play.measure(scenario, now, next);
            }
            now = next;
        }
        play
    }

    fn measure(&mut self, scenario: &Scenario, now: Time, next: Time) {
        let [old, new] = &self.directors;
        let is_kept =
            |at: &usize| !matches!(scenario.disturbance, Some((_, _, Event::Remove(gone))) if gone == *at);
        let kept: Vec<usize> = (0..scenario.links.len()).filter(is_kept).collect();
        if kept.iter().any(|at| !old.holds(*at) && !new.holds(*at)) {
            self.unserved += next - now;
        }
        if !kept.iter().all(|at| old.holds(*at)) && !kept.iter().all(|at| new.holds(*at)) {
            self.separated += next - now;
        }
        if kept.iter().any(|at| old.holds(*at)) {
            self.moved_at = next;
        }
    }
}

/// Plays a scenario, and asserts what must hold for all of them.
fn check(scenario: &Scenario) -> Play {
    let (ours, plain) = (Play::run(scenario, true), Play::run(scenario, false));
    let allowance = scenario.failover_time() + TOLERANCE;
    for (what, ours, plain) in
        [("unserved", ours.unserved, plain.unserved), ("separated", ours.separated, plain.separated)]
    {
        assert!(ours <= plain + allowance, "{what} for {ours:?} instead of {plain:?}: {scenario:?}");
    }
    for (director, reference) in ours.directors.iter().zip(&plain.directors) {
        assert_eq!(director.states(), reference.states(), "a wait has not ended: {scenario:?}");
        assert_eq!(director.leftovers(), [""; 0], "{scenario:?}");
    }
    match scenario.disturbance {
        None => check_connections(scenario, &ours),
        Some((time, OLD, Event::Fault(_) | Event::FailedCheck(_))) => {
            let limit = plain.moved_at.max(time + SECOND) + TOLERANCE;
            assert!(ours.moved_at <= limit, "the failure has not ended the wait: {scenario:?}");
        }
        Some(_) => {}
    }
    ours
}

fn check_connections(scenario: &Scenario, play: &Play) {
    let [old, new] = &play.directors;
    let must_survive = match scenario.departure {
        Some(Departure::Release) => play.was_ready,
        Some(Departure::TimedRelease(timeout)) => play.was_ready && scenario.listing_time + SECOND < timeout,
        Some(Departure::Stop) => play.was_ready && scenario.listing_time < 3 * SECOND,
        None => scenario.loss == 0 && scenario.blocked.is_none() && scenario.preempt_delay.is_zero(),
    };
    if !(0..scenario.served).all(|at| new.has_connections(at)) {
        assert!(!must_survive, "connections are lost: {scenario:?}");
        assert!(old.reported_losses > 0, "a loss is not reported: {scenario:?}");
    } else if must_survive {
        assert_eq!(old.reported_losses, 0, "{scenario:?}");
    }
}

/// A failback of a large table with two instances on two interfaces.
fn two_interfaces(served: usize) -> Scenario {
    Scenario { links: vec![0, 1], served, listing_time: 20 * SECOND, ..Scenario::default() }
}

#[test]
fn random_failovers_are_never_worse_than_plain_vrrp() {
    for seed in 0..SEEDS {
        check(&Scenario::random(seed));
    }
}

#[test]
fn no_disturbance_in_the_middle_of_a_copy_is_worse_than_with_plain_vrrp() {
    for departure in [None, Some(Departure::Release), Some(Departure::TimedRelease(8 * SECOND))] {
        for (director, event) in [0, 1].into_iter().flat_map(disturbances) {
            check(&Scenario {
                departure,
                disturbance: Some((START + 6 * SECOND, director, event)),
                ..two_interfaces(1)
            });
        }
    }
}

#[test]
fn the_gateway_waits_with_the_vip() {
    let play = check(&two_interfaces(1));
    assert!(play.moved_at > START + 20 * SECOND && play.separated.is_zero());
}

#[test]
fn the_connections_of_both_interfaces_arrive() {
    assert!(check(&Scenario { departure: Some(Departure::Release), ..two_interfaces(2) }).was_ready);
}

#[test]
fn an_endless_copy_delays_the_vips_for_a_limited_time() {
    for (departure, limit) in [(None, 1800), (Some(Departure::Release), 1800), (Some(Departure::Stop), 4)] {
        let play = Play::run(&Scenario { departure, listing_time: 1900 * SECOND, ..two_interfaces(1) }, true);
        assert!((limit..limit + 2).contains(&(play.moved_at - START).as_secs()), "{departure:?}");
        assert_eq!(play.directors[OLD].reported_losses, 1);
    }
}

#[test]
fn a_copy_timeout_ends_only_a_longer_copy() {
    for (timeout, moves_after, losses) in [(0, 0, 1), (5, 5, 1), (60, 20, 0)] {
        let departure = Some(Departure::TimedRelease(timeout * SECOND));
        let play = check(&Scenario { departure, ..two_interfaces(1) });
        assert!((moves_after..moves_after + 2).contains(&(play.moved_at - START).as_secs()), "{timeout}");
        assert_eq!(play.directors[OLD].reported_losses, losses, "{timeout}");
    }
}

#[test]
fn a_copy_timeout_counts_from_the_start_of_a_running_copy() {
    let repeated = (START + 8 * SECOND, OLD, Event::Depart(Departure::TimedRelease(5 * SECOND)));
    let scenario =
        Scenario { departure: Some(Departure::Release), disturbance: Some(repeated), ..two_interfaces(1) };
    assert!((8..10).contains(&(Play::run(&scenario, true).moved_at - START).as_secs()));
}

#[test]
fn final_notice_covers_only_removed_vips() {
    let mut director =
        Director::new(OLD, &Scenario { links: vec![0, 0], served: 2, ..Scenario::default() }, true);
    director.on_event(Event::Boot, Time::ZERO);
    director.tick(START);
    director.input(0, Input::Release);
    director.input(1, Input::StopNow);
    let mut given_up = Vec::new();
    for packet in (0..1000).flat_map(|n| director.tick(START + n * LATENCY)) {
        match packet {
            Packet::Control(sent) if sent.message.kind == Kind::GivenUp => {
                given_up.extend(sent.message.vips.clone());
            }
            _ => {}
        }
    }
    assert_eq!((director.states()[0], given_up), (State::Leaving, vec![director::vip(1).into()]));
}
