//! Tests of gratuitous ARP and of rate-limited responses.

use super::*;

#[test]
fn master_advertises_periodically_and_repeats_garp() {
    let mut fixture = Fixture::master(100);
    let events: Vec<(f64, Vec<Action>)> = (0..6)
        .map(|_| {
            let (when, out) = fixture.tick();
            (when, out.to_vec())
        })
        .collect();
    let adverts: Vec<f64> =
        events.iter().filter(|(_, o)| o.contains(&Action::Advertise(100))).map(|e| e.0).collect();
    assert_eq!(adverts, [4.609_375, 5.609_375, 6.609_375, 7.609_375, 8.609_375, 9.609_375]);
    let garps: Vec<f64> = events.iter().filter(|(_, o)| o.contains(&Action::Garp(5))).map(|e| e.0).collect();
    assert_eq!(garps, [8.609_375]);
}

#[test]
fn responses_to_lower_priority_flood_are_rate_limited() {
    let mut fixture = Fixture::master(100);
    let mut responses = 0;
    let mut now = 4.0;
    for _ in 0..2000 {
        now += 0.0005;
        responses +=
            fixture.input(now, advert(100, 50)).iter().filter(|a| matches!(a, Action::Advertise(_))).count();
    }
    assert!((15..=21).contains(&responses), "{responses} in one second");
    assert!(fixture.router.deadline() <= Some(at(now + 1.0)));
}

#[test]
fn running_garp_burst_is_not_restarted() {
    let mut fixture = Fixture::master(100);
    // Five now and five after 5 s, as for a single advertisement, plus one final packet every 0.1 s.
    let (responses, packets) = flood(&mut fixture, 20.0, 9);
    assert!((170..=181).contains(&responses), "{responses}");
    assert!((90..=115).contains(&packets), "{packets}");
    // A short interval does not increase the rate.
    let fast =
        Params { version: Version::V3, advert_interval: Duration::from_millis(100), ..Params::default() };
    let mut fixture = Fixture::new(fast);
    fixture.until(State::Master);
    assert!(flood(&mut fixture, 20.0, 1).0 <= 21);
    // A new burst starts immediately once the previous one has ended, and also soon after an election.
    for mut fixture in [fixture, Fixture::master(100)] {
        let now = if fixture.router.params().version == Version::V3 { 40.0 } else { 5.0 };
        assert!(fixture.input(now, advert(100, 50)).contains(&Action::Garp(5)));
    }
}

#[test]
fn garp_rate_limit_resets_on_becoming_master() {
    let mut fixture = Fixture::master(100);
    assert!(fixture.input(20.0, advert(100, 50)).contains(&Action::Garp(5)));
    fixture.input(20.1, advert(102, 150));
    fixture.input(20.2, advert(102, 0));
    assert!(fixture.until(State::Master) < 21.0);
    assert!(fixture.input(22.0, advert(100, 50)).contains(&Action::Garp(5)));
}

#[test]
fn flood_does_not_suppress_response_to_priority_zero() {
    let mut fixture = Fixture::master(100);
    flood(&mut fixture, 20.0, 1);
    assert_eq!(fixture.input(21.001, advert(102, 0)), [Action::Advertise(100)]);
}

#[test]
fn takeover_after_priority_zero_sends_follow_up_garps() {
    let mut fixture = Fixture::priority(100);
    fixture.input(1.0, advert(102, 200));
    assert_eq!(fixture.router.takes_over_in(at(1.0)), None);
    fixture.input(2.0, advert(102, 0));
    assert_eq!(fixture.router.takes_over_in(at(2.0)), Some(Duration::from_micros(609_375)));
    assert_eq!(fixture.until(State::Master), 2.609_375);
    assert_eq!(fixture.router.takes_over_in(at(2.7)), None);
    for after in [0.006_25, 0.025, 0.1] {
        assert_eq!(fixture.tick(), (2.609_375 + after, &[Action::Garp(1)][..]));
    }
}

#[test]
fn takeover_from_a_live_master_keeps_to_the_configured_number_of_announcements() {
    for (master_repeat, expected) in [(1, 1), (2, 2), (3, 3), (4, 4), (5, 5), (9, 9)] {
        let mut router =
            Router::new(Params { garp: Garp { master_repeat, ..Garp::default() }, ..Params::default() });
        let mut out = Vec::new();
        router.handle(Input::Start, at(0.0), &mut out);
        router.handle(advert(102, 50), at(1.0), &mut out);
        while let Some(now) = router.deadline().filter(|now| *now < at(4.5)) {
            router.handle(Input::Tick, now, &mut out);
            if router.since() == now {
                router.handle(advert(102, 50), now, &mut out);
            }
        }
        assert_eq!(garps(&out), expected, "garp_master_repeat {master_repeat}");
        out.clear();
        router.handle(Input::Tick, at(5.2), &mut out);
        assert_eq!(garps(&out), u32::from(master_repeat == 1), "a single packet is followed up late");
    }
}

#[test]
fn delays_do_not_accumulate_and_stall_triggers_garp() {
    let mut fixture = Fixture::master(100);
    fixture.out.clear();
    fixture.router.handle(Input::Tick, at(4.9), &mut fixture.out);
    assert_eq!(fixture.router.deadline(), Some(at(5.609_375)));
    let out = fixture.input(30.0, Input::Tick).to_vec();
    assert_eq!(out[0], Action::Advertise(100));
    assert!(out.iter().any(|a| matches!(a, Action::Note(Note::Stalled { .. }))));
    assert!(out.contains(&Action::Garp(5)));
}

#[test]
fn garp_refresh_repeats_while_master() {
    let garp =
        Garp { refresh: 2 * SECOND, refresh_repeat: 1, master_delay: Duration::ZERO, ..Garp::default() };
    let mut fixture = Fixture::new(Params { garp, ..Params::default() });
    fixture.until(State::Master);
    let garps: usize =
        (0..9).map(|_| fixture.tick().1.iter().filter(|a| **a == Action::Garp(1)).count()).sum();
    assert_eq!(garps, 4);
}

#[test]
fn garp_extra_if_follows_state_and_reload() {
    let extra = |seconds| Params {
        garp: Garp { extra_if: Duration::from_secs(seconds), ..Garp::default() },
        ..Params::default()
    };
    let mut fixture = Fixture::new(extra(2));
    let start = fixture.until(State::Master);
    let mut times = Vec::new();
    while times.len() < 3 {
        let (when, out) = fixture.tick();
        times.extend(out.contains(&Action::ExtraGarp).then_some(when - start));
    }
    assert_eq!(times, [2.0, 4.0, 6.0]);
    let bursts =
        |fixture: &mut Fixture| (0..9).filter(|_| fixture.tick().1.contains(&Action::ExtraGarp)).count();
    let now = |fixture: &Fixture| (fixture.router.deadline().unwrap() - Time::ZERO).as_secs_f64() - 0.1;
    let at = now(&fixture);
    fixture.input(at, Input::Reload(Box::new(extra(0))));
    assert_eq!(bursts(&mut fixture), 0);
    let at = now(&fixture);
    fixture.input(at, Input::Reload(Box::new(extra(1))));
    assert!(bursts(&mut fixture) > 3);
    let at = now(&fixture);
    fixture.input(at, advert(100, 200));
    while fixture.router.state() != State::Master {
        assert!(!fixture.tick().1.contains(&Action::ExtraGarp), "a backup sends no extra gratuitous ARP");
    }
}

#[test]
fn reaching_second_master_triggers_advertisement_then_garp() {
    let mut fixture = Fixture::priority(100);
    let found = fixture.until(State::Master) + 10.0;
    assert_eq!(fixture.input(found, Input::Reached), [Action::Advertise(100)]);
    let garp_time = loop {
        let (seconds, actions) = fixture.tick();
        if actions.contains(&Action::Garp(1)) {
            break seconds;
        }
    };
    assert!((garp_time - found - 0.1).abs() < 0.001, "{garp_time} after {found}");
    assert!(Fixture::priority(100).input(0.1, Input::Reached).is_empty(), "a backup ignores the input");
}
