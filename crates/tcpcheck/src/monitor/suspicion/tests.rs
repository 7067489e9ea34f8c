//! The looks at a busy server, whose clients come by chance.

use super::*;

/// Between two looks, how long a client is connected, and how long IPVS keeps a connection that has ended; in milliseconds.
const LOOK: u64 = 125;
const CONNECTED: u64 = 100;
const KEPT: u64 = 120_000;
const MINUTE: u64 = 60_000;

/// When it is checked early until five seconds after its death, with ten clients a second. Those that come then stay active.
/// So do 25 of a former death, until IPVS lets them go at the time `left`.
fn early_checks(death: u64, left: u64) -> Vec<u64> {
    let (mut signs, mut random) = (Signs::default(), death);
    let end = death + 5000;
    let came: Vec<u64> = (0..end)
        .filter(|_| {
            random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            random >> 32 < (1 << 32) / 100
        })
        .collect();
    let looks = (0..end).step_by(LOOK as usize);
    let count = |is: &dyn Fn(u64) -> bool| came.iter().filter(|c| is(**c)).count() as u32;
    looks
        .filter(|now| {
            let seen = Connections {
                active: count(&|c| c <= *now && (c > death || now - c < CONNECTED))
                    + if *now < left { 25 } else { 0 },
                inactive: count(&|c| c <= death && (CONNECTED..KEPT).contains(&now.saturating_sub(c))),
            };
            signs.speak_of_death(seen, Time::from_nanos(now * 1_000_000))
        })
        .collect()
}

#[test]
fn a_busy_server_costs_few_early_checks() {
    let checks = early_checks(10 * MINUTE, 0).into_iter().filter(|at| *at <= 10 * MINUTE).count();
    assert!((1..=40).contains(&checks), "{checks} in ten minutes");
}

/// The looks show it, one try is silent, and the other, which has begun a little later.
#[test]
fn new_clients_meet_a_host_that_is_gone_for_less_than_two_and_a_half_seconds() {
    let silence = (OVERLAP + SHORTEST_SILENCE).as_millis() as u64;
    for death in (3 * MINUTE..4 * MINUTE).step_by(3011) {
        for left in [0, death - 500, death + 300] {
            let first = early_checks(death, left).into_iter().find(|at| *at > death).map(|at| at - death);
            assert!(first.is_some_and(|after| after + silence < 2500), "{first:?} ms after {death}, {left}");
        }
    }
}
