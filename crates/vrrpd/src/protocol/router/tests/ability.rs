//! The election rules of `--follow-checks`.

use super::*;
use crate::protocol::event::Ability::{self, CanServe, NoServer, NoService};

fn track(priority: u8, ability: Option<Ability>) -> Input {
    Input::Track(Tracked { ability, ..Tracked::new(priority, 0) })
}

/// Sends one advertisement per second from the start, and returns the router's state after them.
fn state_after(fixture: &mut Fixture, priorities: &[u8]) -> State {
    for (second, priority) in (0..).zip(priorities) {
        fixture.input(f64::from(second), Input::Tick);
        if fixture.router.state() == State::Backup {
            fixture.input(f64::from(second), advert(100, *priority));
        }
    }
    fixture.router.state()
}

/// Returns a master whose priority has risen from 1 to 100 at 10 s.
fn recovered_master(ability: Option<Ability>) -> Fixture {
    let mut fixture = Fixture::master(100);
    fixture.input(4.0, track(1, None));
    fixture.input(9.5, Input::Tick);
    fixture.input(10.0, track(100, ability));
    fixture
}

fn advertised(out: &[Action]) -> Vec<u8> {
    out.iter()
        .filter_map(|a| if let Action::Advertise(priority) = a { Some(*priority) } else { None })
        .collect()
}

#[test]
fn only_a_backup_that_can_serve_always_replaces_a_master_of_priority_1() {
    let nopreempt = Params { preempt: false, ..Params::default() };
    let delayed = Params { preempt_delay: 60 * SECOND, ..Params::default() };
    for params in [nopreempt, delayed] {
        for (ours, ability, theirs, state) in [
            (100, Some(CanServe), 1, State::Master),
            (2, Some(CanServe), 1, State::Master),
            (100, Some(CanServe), 2, State::Backup),
            (1, Some(CanServe), 1, State::Backup),
            (1, Some(NoService), 1, State::Backup),
            (255, Some(NoService), 1, State::Backup),
            (100, None, 1, State::Backup),
        ] {
            let mut backup = Fixture::new(params.clone());
            backup.input(0.0, track(ours, ability));
            assert_eq!(state_after(&mut backup, &[theirs; 6]), state, "{ours} {ability:?} {theirs}");
        }
    }
}

#[test]
fn a_master_that_leaves_priority_1_advertises_2_for_two_intervals() {
    for (ability, expected) in [(Some(CanServe), [2, 2, 100]), (None, [100; 3])] {
        let mut master = recovered_master(ability);
        let sent = [10.5, 11.5, 12.5].map(|seconds| advertised(master.input(seconds, Input::Tick)));
        assert_eq!(sent.concat(), expected);
    }
}

#[test]
fn a_recovering_master_yields_to_any_master_that_can_serve() {
    for address in [100, 102] {
        for (theirs, state) in [(100, State::Backup), (3, State::Backup), (1, State::Master)] {
            let mut master = recovered_master(Some(CanServe));
            // A last advertisement with the full priority would make the winner step down too.
            assert_eq!(advertised(master.input(11.9, advert(address, theirs))), [2]);
            assert_eq!(master.router.state(), state, "{address} with priority {theirs}");
        }
    }
}

#[test]
fn a_backup_lets_a_recovering_master_finish_but_preempts_a_configured_priority_2() {
    for (priorities, state) in
        [([1, 1, 1, 2, 2, 100, 100, 100], State::Backup), ([1, 2, 2, 2, 2, 2, 2, 2], State::Master)]
    {
        let mut backup = Fixture::priority(90);
        backup.input(0.0, track(90, Some(CanServe)));
        assert_eq!(state_after(&mut backup, &priorities), state, "{priorities:?}");
    }
}

#[test]
fn a_backup_that_cannot_serve_is_slow_to_succeed_a_master_that_could() {
    for (ours, ability, theirs, seconds) in [
        (1, Some(NoService), 100, 5.0),
        (1, Some(NoService), 1, 2.0),
        (1, Some(NoServer), 100, 3.0),
        (1, Some(NoServer), 1, 2.0),
        (1, Some(CanServe), 100, 2.0),
        (1, None, 100, 2.0),
        (255, Some(NoService), 255, 1.0),
    ] {
        let mut backup = Fixture::priority(100);
        backup.input(0.0, track(ours, ability));
        backup.input(0.5, advert(100, theirs));
        backup.input(1.0, advert(100, 0));
        assert_eq!(backup.until(State::Master).round(), seconds, "{ours} {ability:?} {theirs}");
    }
}

#[test]
fn a_master_of_priority_1_lets_another_respond_before_it_repeats_gratuitous_arp() {
    for (other, expected) in [(None, 5), (Some(100), 0)] {
        let mut master = Fixture::priority(1);
        let began = master.until(State::Master);
        let mut sent = 0;
        for _ in 0..5 {
            sent += garps(master.tick().1);
        }
        assert_eq!(sent, 0);
        if let Some(priority) = other {
            master.input(began + 5.002, advert(100, priority));
        }
        assert_eq!(garps(master.input(began + 5.1, Input::Tick)), expected);
    }
}
