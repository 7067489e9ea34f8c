//! Tests of a router in a sync group.

use super::*;

#[test]
fn sync_group_member_waits_for_group() {
    let mut fixture = Fixture::new(Params { in_sync_group: true, ..Params::default() });
    fixture.tick();
    assert_eq!(fixture.router.state(), State::Backup);
    assert!(fixture.router.has_won_election());
    fixture.input(4.0, advert(100, 150));
    assert!(!fixture.router.has_won_election(), "a higher-priority master has advertised");
    fixture.tick();
    let out = fixture.input(9.0, Input::GroupMaster);
    assert_eq!(enters(out), [(State::Backup, State::Master)]);
}

/// If a member resumed at once, it would be master again while the other members have moved to the successor.
#[test]
fn group_member_resumed_during_handover_rejoins_afterwards() {
    let mut fixture = Fixture::new(Params { in_sync_group: true, ..Params::default() });
    fixture.tick();
    fixture.input(4.0, Input::GroupMaster);
    fixture.input(5.0, Input::Release);
    assert_eq!(fixture.input(5.1, Input::Resume), []);
    fixture.input(5.6, advert(100, 50));
    let out = fixture.tick().1.to_vec();
    assert_eq!(enters(&out), [(State::Leaving, State::Released), (State::Released, State::Backup)]);
    assert_eq!(out[0], Action::DropVips);
    // A second release cancels the pending resume.
    fixture.tick();
    fixture.input(9.0, Input::GroupMaster);
    fixture.input(10.0, Input::Release);
    fixture.input(10.1, Input::Resume);
    fixture.input(10.2, Input::Release);
    fixture.tick();
    assert_eq!(fixture.router.state(), State::Released);
}

#[test]
fn group_step_down_keeps_vips_briefly() {
    let mut fixture = Fixture::master(100);
    let out = fixture.input(5.0, Input::GroupBackup);
    assert!(out[0] == Action::Advertise(0) && !out.contains(&Action::DropVips), "{out:?}");
    assert_eq!((fixture.router.state(), fixture.router.holds_vips()), (State::Backup, true));
    assert_eq!(fixture.tick(), (5.05, &[Action::DropVips][..]));
}
