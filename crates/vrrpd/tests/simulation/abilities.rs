//! Directors with `--follow-checks`, whose ability to serve changes.

use std::time::Duration;

use vrrpd::protocol::event::Ability::{CanServe, NoServer, NoService};
use vrrpd::protocol::packet::Version;
use vrrpd::protocol::params::Params;

use crate::rng::Rng;
use crate::world::World;
use crate::{faults, run_without_faults, seeds};

const MILLISECOND: u64 = 1_000_000;
const SECOND: u64 = 1000 * MILLISECOND;

/// Mixes changes of the ability with all other faults, and checks the master that remains.
fn schedule(seed: u64) {
    let mut rng = Rng::new(seed);
    let mut params = faults::params(&mut rng);
    for host in &mut params {
        // Priority 1 means that a director cannot serve, and 255 is never lowered.
        host.priority = host.priority.clamp(2, 254);
    }
    let mut world = World::new(params, rng.pick(&[1, 1, 2]), seed);
    let hosts: Vec<usize> = (0..world.hosts.len()).collect();
    world.loss = rng.pick(&[0, 0, 5, 30]);
    for &i in &hosts {
        world.boot(i);
        world.set_ability(i, CanServe);
    }
    for _ in 0..rng.range(1, 25) {
        let longest_pause = rng.pick(&[5 * world.slowest().0, SECOND]);
        world.run(world.now + rng.range(0, longest_pause));
        if rng.percent(70) {
            world.set_ability(
                rng.pick(&hosts),
                rng.pick(&[CanServe, CanServe, NoServer, NoServer, NoService]),
            );
        } else {
            faults::fault(&mut world, &mut rng);
        }
    }
    faults::heal(&mut world, &mut rng);
    let (interval, down) = world.slowest();
    world.run(world.now + 2 * SECOND + 4 * down);
    assert_best_master(&world);
    let until = world.now + 10 * interval;
    run_without_faults(&mut world, &mut rng, until);
    assert_best_master(&world);
}

/// Asserts that there is one master, which can serve if any eligible router can.
fn assert_best_master(world: &World) {
    let masters = world.masters(0);
    assert_eq!(masters.len(), 1, "exactly one master must remain: {}", world.show());
    let any_can_serve = world.hosts.iter().any(|host| host.is_eligible(world.now) && host.can_serve());
    assert_eq!(world.hosts[masters[0]].can_serve(), any_can_serve, "{}", world.show());
}

#[test]
fn the_master_can_serve_if_any_router_can() {
    for seed in seeds() {
        let run = std::panic::catch_unwind(|| schedule(seed));
        run.unwrap_or_else(|_| panic!("schedule {seed} fails; VRRPD_SEED={seed} runs it alone"));
    }
}

/// Returns twins or a pair with priorities, at a random point of the advertisement interval. Host 0 is master.
fn serving_pair(rng: &mut Rng) -> World {
    let (version, interval) = rng.pick(&[(Version::V2, 1000), (Version::V2, 3000), (Version::V3, 200)]);
    let (preempt, backup_priority) = rng.pick(&[(false, 100), (true, 90)]);
    let advert_interval = Duration::from_millis(interval);
    let master = Params { version, advert_interval, preempt, ..Params::default() };
    let backup = Params { priority: backup_priority, ..master.clone() };
    let mut world = World::new(vec![master, backup], rng.pick(&[1, 2]), 1);
    let (interval, down) = world.slowest();
    for i in 0..2 {
        world.boot(i);
        world.set_ability(i, CanServe);
        world.run(world.now + down + rng.range(0, interval));
    }
    assert_eq!(world.masters(0), [0]);
    world
}

#[test]
fn an_outage_that_both_directors_see_causes_no_failover() {
    const MAX_LAG: u64 = 1700 * MILLISECOND;
    for seed in seeds() {
        let mut rng = Rng::new(seed);
        let mut world = serving_pair(&mut rng);
        let (before, length) = (world.transitions(), rng.range(0, 10 * SECOND));
        let mut changes = Vec::new();
        for i in 0..2 {
            let fails = world.now + rng.range(0, MAX_LAG);
            let recovers = world.now + length + rng.range(0, MAX_LAG);
            changes.extend([(fails, i, NoServer), (recovers.max(fails + 1), i, CanServe)]);
        }
        changes.sort_by_key(|(time, ..)| *time);
        for &(time, i, ability) in &changes {
            world.run(time);
            world.set_ability(i, ability);
        }
        world.run(world.now + 20 * SECOND);
        assert_eq!(world.transitions(), before, "seed {seed}: {changes:?} {}", world.show());
    }
}

#[test]
fn a_master_that_alone_cannot_serve_is_replaced_in_time() {
    const MAX_SKEW: u64 = 650 * MILLISECOND;
    for seed in 0..100 {
        for (ability, limit) in [(NoServer, 2 * SECOND + MAX_SKEW), (NoService, MAX_SKEW)] {
            let mut world = serving_pair(&mut Rng::new(seed));
            world.set_ability(0, ability);
            world.run(world.now + limit);
            assert_eq!(world.masters(0), [1], "seed {seed}: {}", world.show());
        }
    }
}

#[test]
fn a_stop_during_a_shared_outage_is_not_mistaken_for_an_offer() {
    for seed in 0..100 {
        let mut rng = Rng::new(seed);
        let mut world = serving_pair(&mut rng);
        for i in 0..2 {
            world.set_ability(i, NoServer);
        }
        // The stop comes before, during or after the offer, but not so close behind it that it looks like reordering.
        world.run(world.now + rng.pick(&[1, 1000, 2150, 3000, 9000]) * MILLISECOND);
        assert_prompt_takeover_after_stop(&mut world, seed);
    }
}

#[test]
fn a_stop_just_after_a_shared_outage_is_not_mistaken_for_an_offer() {
    for seed in 0..300 {
        let mut rng = Rng::new(seed);
        let mut world = serving_pair(&mut rng);
        for (ability, milliseconds) in [(NoServer, [100, 1000, 2150, 9000]), (CanServe, [1, 300, 1500, 3000])]
        {
            for i in 0..2 {
                world.set_ability(i, ability);
            }
            world.run(world.now + rng.pick(&milliseconds) * MILLISECOND);
        }
        assert_prompt_takeover_after_stop(&mut world, seed);
    }
}

fn assert_prompt_takeover_after_stop(world: &mut World, seed: u64) {
    // Without a delay, the network keeps the order of the packets.
    world.delay = 0;
    world.stop(0);
    let longest_skew = world.slowest().0.min(SECOND);
    world.run(world.now + longest_skew);
    assert_eq!(world.masters(0), [1], "seed {seed}: {}", world.show());
}
