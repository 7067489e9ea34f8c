//! Tests the safety of the VRRP election with thousands of random fault schedules, each reproducible from its seed.
//!
//! These invariants hold at every step:
//!
//! * A host holds the VIPs exactly when its router's state requires it.
//! * Either all members of a sync group are master, or none.
//! * A running master advertises on time, whatever it receives.
//! * Two masters that can reach each other resolve the conflict within one advertisement interval.
//! * No router preempts despite `nopreempt` or before `preempt_delay`, unless it replaces a director that cannot serve.
//! * A reload changes no state.
//!
//! After the last fault, there is a master within the master down interval, it stays without a new cause, and a handover has no gap.
//!
//! `VRRPD_SCHEDULES=1000000 cargo test --release -p vrrpd --test simulation` runs more schedules. `VRRPD_FIRST=N` sets the first
//! seed, and `VRRPD_SEED=17` runs a single one.

// Clippy allows unwrap and panic only inside #[test] functions, but this whole program is a test.
#![allow(clippy::unwrap_used, clippy::panic, clippy::print_stdout)]

use std::ops::Range;
use std::time::Duration;

use vrrpd::protocol::event::{Input, State};
use vrrpd::protocol::params::Params;

mod abilities;
mod faults;
mod host;
mod many_routers;
#[allow(dead_code, unreachable_pub)] // shared with other tests
#[path = "../../../lab/src/rng.rs"]
mod rng;
mod world;

use rng::Rng;
use world::{World, nanos, slack};

/// The totals of one or more simulation runs.
#[derive(Default)]
struct Totals {
    transitions: u64,
    packets: u64,
    seconds: f64,
}

fn schedule(seed: u64) -> Totals {
    let mut rng = Rng::new(seed);
    let params = faults::params(&mut rng);
    let legs = rng.pick(&[1, 1, 2, 3]);
    let mut world = World::new(params, legs, seed ^ 0x5eed);
    let (interval, _) = world.slowest();
    world.loss = rng.pick(&[0, 0, 5, 30]);
    world.duplicates = rng.pick(&[0, 10]);
    // Routers tolerate reordering around a priority-0 advertisement for a tenth of the interval.
    world.delay = rng.pick(&[1_000, interval / 50, interval / 10]);
    for i in 0..world.hosts.len() {
        world.boot(i);
    }
    for _ in 0..rng.range(1, 25) {
        let pause = rng.range(0, 5 * interval);
        world.run(world.now + pause);
        faults::fault(&mut world, &mut rng);
    }
    faults::heal(&mut world, &mut rng);
    settle(&mut world, &mut rng);
    Totals {
        transitions: world.transitions(),
        packets: world.received,
        seconds: Duration::from_nanos(world.now).as_secs_f64(),
    }
}

/// Asserts that a master appears within the master down interval after the last fault, and that exactly one remains.
fn settle(world: &mut World, rng: &mut Rng) {
    let healed = world.now;
    let (interval, down) = world.slowest();
    let slack = slack(world.delay, down);
    let bound = healed + down + slack;
    world.run(bound);
    for leg in 0..world.legs() {
        assert!(!world.masters(leg).is_empty(), "no master {} ns after the last fault", world.now - healed);
    }
    let first = world.masters(0);
    let delay = world.hosts.iter().map(|h| nanos(h.legs[0].params.preempt_delay)).max().unwrap();
    // With preempt_delay, each host in turn may wait that long before it preempts.
    let hops = if delay == 0 { 2 } else { world.hosts.len() as u64 };
    run_without_faults(world, rng, bound + 4 * interval + hops * (delay + interval + down));
    // A preemption may be in progress. Every step checks its duration.
    while world.masters(0).len() > 1 && world.step(world.now + interval) {}
    world.run(world.now + slack);
    let masters = world.masters(0);
    for leg in 0..world.legs() {
        assert_eq!(world.masters(leg), masters, "the same host must be master on every LAN");
        assert_eq!(masters.len(), 1, "exactly one master must remain");
    }
    let master = &world.hosts[masters[0]];
    let preempt = world.hosts.iter().any(|h| h.legs[0].params.preempt);
    assert!(preempt || first.contains(&masters[0]), "nopreempt: {first:?} was master, now {masters:?}");
    let best = world
        .hosts
        .iter()
        .filter(|h| h.is_eligible(world.now))
        .map(|h| h.legs[0].router.tracked().priority)
        .max();
    let all_preempt = world.hosts.iter().all(|h| h.legs[0].params.preempt);
    let highest = Some(master.legs[0].router.tracked().priority) == best;
    assert!(!all_preempt || highest, "the host with the highest priority must be master");
    check_handover(world, masters[0], interval, slack);
}

/// Runs without faults, except for occasional invalid packets, and asserts that there is always a master.
fn run_without_faults(world: &mut World, rng: &mut Rng, until: u64) {
    let (interval, _) = world.slowest();
    let noisy = rng.percent(30);
    while world.now < until {
        if noisy {
            faults::send_invalid_advert(world, rng);
        }
        let next = (world.now + interval / 8).min(until);
        while world.step(next) {
            for leg in 0..world.legs() {
                let masters = world.masters(leg);
                assert!(!masters.is_empty(), "the master was lost without a fault at {}", world.now);
            }
        }
    }
}

/// Stops the master, and asserts that some host holds the VIPs at every step and that a successor takes over.
fn check_handover(world: &mut World, master: usize, interval: u64, slack: u64) {
    if !world.hosts.iter().any(|h| h.is_eligible(world.now) && !h.is_master(0)) {
        return;
    }
    world.stop(master);
    let skew = interval.max(1_000_000_000);
    let until = world.now + skew + interval + slack;
    while world.step(until) {
        for leg in 0..world.legs() {
            let held = world.hosts.iter().any(|h| h.alive && h.legs[leg].holds);
            assert!(held, "no host holds the VIPs during a handover: {}", world.show());
        }
    }
    for leg in 0..world.legs() {
        assert_eq!(world.masters(leg).len(), 1, "exactly one successor must be master");
        let old = &world.hosts[master].legs[leg];
        assert!(old.state() == State::Stopped && !old.holds, "the old master still holds the addresses");
    }
}

fn number(name: &str) -> Option<u64> {
    std::env::var(name).ok().and_then(|v| v.parse().ok())
}

/// Returns the seeds that the environment selects.
fn seeds() -> Range<u64> {
    let first = number("VRRPD_FIRST").unwrap_or(0);
    match number("VRRPD_SEED") {
        Some(seed) => seed..seed + 1,
        None => first..first + number("VRRPD_SCHEDULES").unwrap_or(1_000),
    }
}

#[test]
fn fault_schedules_converge_to_one_master() {
    let seeds = seeds();
    let mut sum = Totals::default();
    for seed in seeds.clone() {
        let run = std::panic::catch_unwind(|| schedule(seed));
        let run = run.unwrap_or_else(|_| panic!("schedule {seed} fails; VRRPD_SEED={seed} runs it alone"));
        sum.transitions += run.transitions;
        sum.packets += run.packets;
        sum.seconds += run.seconds;
    }
    println!(
        "schedules {} to {}: {} changes of state, {} packets, {:.1} days",
        seeds.start,
        seeds.end - 1,
        sum.transitions,
        sum.packets,
        sum.seconds / 86_400.0
    );
}

/// Each director is master of one of two routers. A reload groups them, and exactly one router must fail over.
#[test]
fn new_sync_group_converges_on_one_director() {
    for (preempt, priority, winner) in [(false, 100, 0), (false, 150, 0), (true, 100, 0), (true, 150, 1)] {
        for (first, pause) in [(0, 0), (1, 0), (0, 10), (1, 10)] {
            let params = Params { preempt: false, ..Params::default() };
            let mut world = World::new(vec![params.clone(), params], 2, 1);
            let legs = world.hosts.iter_mut().flat_map(|h| &mut h.legs);
            legs.for_each(|leg| leg.params.in_sync_group = false);
            let (interval, down) = world.slowest();
            let wait = |world: &mut World, time| world.run(world.now + time);
            for i in 0..2 {
                world.boot(i);
                wait(&mut world, down + interval);
            }
            for input in [Input::Release, Input::Resume] {
                world.send_input(0, 1, input);
                wait(&mut world, down + interval);
            }
            assert_eq!([world.masters(0), world.masters(1)], [[0], [1]]);
            let before = world.transitions();
            for i in [first, 1 - first] {
                world.reload(i, |params| {
                    (params.in_sync_group, params.preempt) = (true, preempt);
                    params.priority = if i == 1 { priority } else { 100 };
                });
                wait(&mut world, pause * interval);
            }
            wait(&mut world, 20 * interval);
            assert_eq!([world.masters(0), world.masters(1)], [[winner], [winner]], "{}", world.show());
            assert_eq!(world.transitions() - before, 2, "exactly one router fails over, and only once");
        }
    }
}

/// Simulates one power failure per hour, with light packet loss in between. `VRRPD_HOURS` sets the duration.
#[test]
fn long_run_fails_over_only_on_faults() {
    let hours = number("VRRPD_HOURS").unwrap_or(24);
    let both = Params { advert_interval: Duration::from_secs(1), ..Params::default() };
    let mut world = World::new(vec![Params { priority: 150, ..both.clone() }, both], 1, 1);
    let mut rng = Rng::new(2);
    (0..2).for_each(|i| world.boot(i));
    let (interval, down) = world.slowest();
    for _ in 0..hours {
        let quiet = world.now + 3_600_000_000_000;
        world.power_off(0);
        world.run(world.now + down + interval);
        assert_eq!(world.masters(0), [1], "the backup takes over");
        world.boot(0);
        world.run(world.now + down + interval);
        assert_eq!(world.masters(0), [0], "the higher-priority host is master again");
        world.loss = rng.range(0, 1);
        world.run(quiet);
        assert_eq!(world.masters(0), [0], "light packet loss must not cause a failover");
    }
    println!("{hours} hours: {} changes of state, {} packets", world.transitions(), world.received);
}
