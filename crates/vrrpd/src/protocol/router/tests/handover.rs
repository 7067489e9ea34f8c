//! Tests of planned handovers.

use super::*;

/// After priority 0 the old master keeps serving, so traffic must move only once the VIPs are usable here. With a
/// virtual MAC address, it is the advertisement that moves the traffic.
#[test]
fn vips_are_ready_before_traffic_moves_from_live_master() {
    let (take, wait, advertise) = (Action::TakeVips, Action::AwaitVips, Action::Advertise(100));
    for (on_vmac, leaves, wanted) in [
        (false, true, [advertise, take, wait]),
        (true, true, [take, wait, advertise]),
        (true, false, [advertise, take, Action::Garp(5)]),
    ] {
        let mut router = Router::new(Params { use_vmac: on_vmac, ..Params::default() });
        let (mut out, at) = (Vec::new(), |s| Time::ZERO + Duration::from_secs(s));
        router.handle(Input::Start, at(0), &mut out);
        if leaves {
            let src = "192.168.15.101".parse().unwrap();
            router.handle(
                Input::Advert(Advert { src, priority: 0, interval: Duration::from_secs(1) }),
                at(1),
                &mut out,
            );
        }
        out.clear();
        router.handle(Input::Tick, at(4), &mut out);
        assert_eq!(out[..3], wanted, "on_vmac {on_vmac}, leaves {leaves}");
    }
}

#[test]
fn preempted_master_drops_vips_on_stop_release_or_fault() {
    for input in [Input::Stop, Input::Release, Input::Track(Tracked::new(100, 1))] {
        let mut fixture = Fixture::master(100);
        fixture.input(4.0, advert(100, 150));
        assert_eq!(fixture.input(4.001, input)[0], Action::DropVips);
        assert!(!fixture.router.holds_vips());
    }
}

#[test]
fn stop_now_sends_priority_zero_and_drops_vips() {
    let mut fixture = Fixture::master(100);
    assert_eq!(fixture.input(4.0, Input::StopNow)[..2], [Action::Advertise(0), Action::DropVips]);
    assert_eq!((fixture.router.state(), fixture.router.deadline()), (State::Stopped, None));
    assert_eq!(fixture.input(4.1, Input::StopNow), []);

    let mut released = Fixture::master(100);
    released.input(4.0, Input::Release);
    assert_eq!(released.input(4.1, Input::StopNow)[0], Action::DropVips);
    assert_eq!(released.router.state(), State::Stopped);
}

#[test]
fn stop_sends_priority_zero_and_keeps_vips_until_successor() {
    let mut fixture = Fixture::master(100);
    let out = fixture.input(4.0, Input::Stop);
    assert_eq!(out[0], Action::Advertise(0));
    assert!(!out.contains(&Action::DropVips));
    assert_eq!(fixture.router.state(), State::Leaving);
    // A router that sends priority 0 is not a successor.
    assert_eq!(fixture.input(4.1, advert(100, 0)), []);
    assert_eq!(fixture.input(4.6, advert(100, 50)), []);
    assert_eq!(fixture.input(4.605, advert(102, 40)), []);
    let (when, out) = fixture.tick();
    assert_eq!(when, 4.65, "it keeps serving clients with stale ARP caches");
    let cause = Cause::HandedOver { to: Some(ip(100)) };
    assert_eq!(out, [Action::DropVips, Action::Enter { from: State::Leaving, to: State::Stopped, cause }]);
    assert_eq!(fixture.router.deadline(), None);
}

#[test]
fn second_stop_ends_handover() {
    let mut fixture = Fixture::master(100);
    fixture.input(4.0, Input::Release);
    fixture.input(4.1, Input::Stop);
    assert_eq!(fixture.router.state(), State::Leaving, "the first stop request does not end the handover");
    let out = fixture.input(4.2, Input::Stop).to_vec();
    assert_eq!(enters(&out), [(State::Leaving, State::Stopped)]);
    assert_eq!(out[0], Action::DropVips);
}

#[test]
fn release_and_resume_do_not_cancel_stop() {
    let mut fixture = Fixture::master(100);
    fixture.input(4.0, Input::Stop);
    fixture.input(4.1, Input::Release);
    fixture.input(4.2, Input::Resume);
    assert_eq!(fixture.router.state(), State::Leaving);
    fixture.tick();
    assert_eq!(fixture.router.state(), State::Stopped);
}

#[test]
fn handover_times_out_without_successor() {
    let mut fixture = Fixture::master(100);
    fixture.input(4.0, Input::Release);
    let (when, out) = fixture.tick();
    assert_eq!(when, 4.0 + 255.0 / 256.0 + 1.0);
    assert!(out.contains(&Action::DropVips));
    assert_eq!(fixture.router.state(), State::Released);
    assert_eq!(fixture.input(9.0, advert(100, 50)), []);
    fixture.input(10.0, Input::Resume);
    assert_eq!(fixture.router.state(), State::Backup);
}

/// Accepting the delayed advertisement would leave no master for three intervals.
#[test]
fn advertisement_reordered_behind_priority_zero_is_discarded() {
    let mut fixture = Fixture::priority(100);
    fixture.input(1.0, advert(102, 200));
    fixture.input(2.0, advert(102, 0));
    fixture.input(2.002, advert(102, 200));
    let successor = fixture.until(State::Master);
    assert!((successor - 2.609_375).abs() < 1e-6, "{successor}");
    // A master discards it too. It accepts other routers, and the same router after the reorder window.
    fixture.input(3.0, advert(102, 0));
    assert_eq!(fixture.input(3.05, advert(102, 200)), []);
    assert_eq!(fixture.router.state(), State::Master);
    fixture.input(3.06, advert(103, 201));
    assert_eq!(fixture.router.state(), State::Backup);
    fixture.until(State::Master);
    fixture.input(10.0, advert(102, 0));
    fixture.input(10.2, advert(102, 200));
    assert_eq!(fixture.router.state(), State::Backup);
}

#[test]
fn resume_during_handover_stays_master() {
    let mut fixture = Fixture::master(100);
    fixture.input(4.0, Input::Release);
    let out = fixture.input(4.1, Input::Resume).to_vec();
    assert_eq!(enters(&out), [(State::Leaving, State::Master)]);
    assert_eq!(out[0], Action::Advertise(100));
}

/// The last advertisement of a preempted router must not be mistaken for a successor's first.
#[test]
fn advertisement_in_flight_is_not_a_successor() {
    let mut fixture = Fixture::master(100);
    fixture.input(4.0, Input::Stop);
    assert_eq!(fixture.input(4.001, advert(102, 50)), []);
    assert_eq!(fixture.router.state(), State::Leaving);
    fixture.input(4.008, advert(102, 254));
    fixture.tick();
    assert_eq!(fixture.router.state(), State::Stopped);
}

#[test]
fn only_a_preemption_can_be_deferred() {
    for (priority, takeover) in [(50, 6.609_375), (0, 3.609_375)] {
        let mut fixture = Fixture::priority(100);
        fixture.input(3.0, advert(100, priority));
        fixture.input(3.0, Input::DeferPreemption);
        assert_eq!(fixture.until(State::Master), takeover, "priority {priority}");
    }
}
