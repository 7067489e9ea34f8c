//! Tests of elections, preemption and faults.

use super::*;

#[test]
fn lone_router_becomes_master_after_master_down_interval() {
    let mut fixture = Fixture::priority(100);
    assert_eq!(fixture.router.state(), State::Backup);
    let (when, out) = fixture.tick();
    assert_eq!(when, 3.609_375);
    let silent = Duration::from_nanos(3_609_375_000);
    assert_eq!(
        out,
        [
            Action::Advertise(100),
            Action::TakeVips,
            Action::Garp(5),
            Action::Enter { from: State::Backup, to: State::Master, cause: Cause::Silence { silent } },
        ]
    );
}

#[test]
fn backup_prepares_one_interval_before_takeover() {
    let mut fixture = Fixture::priority(100);
    assert_eq!(fixture.router.prepare_takeover_at(), Some(at(2.609_375)));
    fixture.input(2.0, advert(100, 150));
    assert_eq!(
        fixture.router.prepare_takeover_at(),
        Some(at(4.609_375)),
        "preparation starts after two missed advertisements"
    );
    fixture.input(3.0, advert(100, 0));
    assert!(
        fixture.router.prepare_takeover_at().is_some_and(|time| time < at(3.0)),
        "preparation starts immediately after priority 0"
    );
    fixture.until(State::Master);
    assert_eq!(fixture.router.prepare_takeover_at(), None);
    let short_timeout = Fixture::new(Params { down_timer_adverts: 2, ..Params::default() });
    assert_eq!(
        short_timeout.router.prepare_takeover_at(),
        None,
        "one late advertisement must not trigger it"
    );
}

#[test]
fn address_owner_becomes_master_immediately() {
    let fixture = Fixture::priority(255);
    assert_eq!(enters(&fixture.out), [(State::Init, State::Backup), (State::Backup, State::Master)]);
    assert_eq!(fixture.out.iter().filter(|a| **a == Action::Advertise(255)).count(), 1);
}

#[test]
fn address_owner_waits_for_an_election_where_keepalived_does() {
    for (owner_election, at_start, after_fault) in [
        (OwnerElection::AfterFault, State::Master, State::Backup),
        (OwnerElection::AtStartAndAfterFault, State::Backup, State::Backup),
    ] {
        let mut fixture = Fixture::new(Params { priority: OWNER, owner_election, ..Params::default() });
        assert_eq!(fixture.router.state(), at_start, "{owner_election:?}");
        fixture.input(1.0, Input::Track(Tracked::new(OWNER, 1)));
        fixture.until(State::Fault);
        fixture.input(9.0, Input::Track(Tracked::new(OWNER, 0)));
        assert_eq!(fixture.router.state(), after_fault, "{owner_election:?}");
    }
}

/// RFC 9568 6.4.2: the effect of each kind of advertisement, received at 3 s, on a backup with priority 100.
#[test]
fn backup_handles_advertisements() {
    let down = 3.609_375;
    for (theirs, preempt, deadline) in [
        (0, true, 3.0 + 0.609_375),
        (0, false, 3.0 + 0.609_375),
        (99, true, down),
        (99, false, 3.0 + down),
        (100, true, 3.0 + down),
        (101, true, 3.0 + down),
        (255, false, 3.0 + down),
    ] {
        let mut fixture = Fixture::new(Params { preempt, ..Params::default() });
        fixture.input(3.0, advert(100, theirs));
        assert_eq!(fixture.router.deadline(), Some(at(deadline)), "{theirs} {preempt}");
        assert_eq!(fixture.router.state(), State::Backup);
    }
}

/// RFC 9568 6.4.3: the effect of each kind of advertisement on a master with priority 100 at .101.
#[test]
fn master_handles_advertisements() {
    for (from, theirs, yields) in [
        (100, 0, false),
        (102, 0, false),
        (102, 99, false),
        (100, 100, false),
        (102, 100, true),
        (100, 101, true),
        (100, 255, true),
    ] {
        let mut fixture = Fixture::master(100);
        let out = fixture.input(4.0, advert(from, theirs)).to_vec();
        assert_eq!(fixture.router.state() == State::Backup, yields, "{from} {theirs}");
        assert!(!out.contains(&Action::DropVips));
        assert!(out.contains(&Action::Advertise(100)), "it advertises immediately in every case");
        let garp = !yields && theirs > 0;
        assert_eq!(out.contains(&Action::Garp(5)), garp, "{from} {theirs}");
        let (when, next) = fixture.tick();
        assert_eq!((when == 4.05, next == [Action::DropVips]), (yields, yields));
    }
}

#[test]
fn preempted_master_advertises_once_and_keeps_vips_briefly() {
    let mut fixture = Fixture::master(100);
    let cause = Cause::HigherPriority { master: ip(100), theirs: 150, ours: 100 };
    assert_eq!(
        fixture.input(4.0, advert(100, 150)),
        [Action::Enter { from: State::Master, to: State::Backup, cause }, Action::Advertise(100)]
    );
    assert!(fixture.router.holds_vips());
    let (when, out) = fixture.tick();
    assert_eq!((when, out), (4.05, &[Action::DropVips][..]));
    assert!(!fixture.router.holds_vips());
    assert_eq!(fixture.router.deadline(), Some(at(7.609_375)));
}

#[test]
fn takeover_time_is_known_when_preempting() {
    let mut fixture = Fixture::priority(200);
    fixture.input(1.0, advert(102, 100));
    let wait = fixture.router.takes_over_in(at(1.0)).unwrap();
    assert_eq!(fixture.until(State::Master), 1.0 + wait.as_secs_f64());
}

#[test]
fn fault_drops_vips_and_ignores_advertisements() {
    let mut fixture = Fixture::master(100);
    let out = fixture.input(4.0, Input::Track(Tracked::new(100, 2)));
    assert_eq!(out[..2], [Action::Advertise(0), Action::DropVips]);
    assert_eq!(fixture.router.deadline(), None);
    assert_eq!(fixture.input(5.0, advert(100, 50)), []);
    fixture.input(6.0, Input::Track(Tracked::new(100, 0)));
    assert_eq!(fixture.router.state(), State::Backup);
    assert_eq!(fixture.router.deadline(), Some(at(9.609_375)));
}

#[test]
fn nopreempt_applies_after_fault_and_is_logged_once() {
    let mut fixture = Fixture::new(Params { preempt: false, priority: 200, ..Params::default() });
    fixture.until(State::Master);
    fixture.input(4.0, Input::Track(Tracked::new(200, 1)));
    fixture.input(5.0, Input::Track(Tracked::new(200, 0)));
    let first = fixture.input(5.5, advert(100, 50)).to_vec();
    assert_eq!(first, [Action::Note(Note::Tolerated { master: ip(100), theirs: 50, wait: None })]);
    for i in 1..100 {
        assert_eq!(fixture.input(5.5 + f64::from(i), advert(100, 50)), []);
    }
    assert_eq!(fixture.router.state(), State::Backup);
}

#[test]
fn preempt_delay_postpones_preemption() {
    let mut fixture = Fixture::new(Params { preempt_delay: 10 * SECOND, priority: 200, ..Params::default() });
    let mut now = 0.0;
    while fixture.router.state() == State::Backup {
        now += 1.0;
        fixture.input(now, advert(100, 50));
        while fixture.router.deadline().is_some_and(|d| d <= at(now + 0.99))
            && fixture.router.state() == State::Backup
        {
            fixture.tick();
        }
    }
    assert!((10.0..15.0).contains(&now), "{now}");
}

#[test]
fn preempt_delay_does_not_delay_failover() {
    let mut fixture =
        Fixture::new(Params { preempt_delay: 100 * SECOND, priority: 200, ..Params::default() });
    fixture.input(1.0, advert(100, 50));
    assert_eq!(fixture.until(State::Master), 1.0 + 3.0 + 56.0 / 256.0);
}

#[test]
fn v3_backup_adopts_master_interval() {
    let mut fixture = Fixture::new(Params { version: Version::V3, ..Params::default() });
    let quick = Advert { src: ip(100), priority: 150, interval: Duration::from_millis(100) };
    fixture.input(1.0, Input::Advert(quick));
    assert_eq!(fixture.router.deadline(), Some(at(1.0 + 0.360_937_5)));
}

#[test]
fn priority_change_adjusts_master_down_timer() {
    let mut fixture = Fixture::priority(100);
    fixture.input(1.0, Input::Track(Tracked::new(228, 0)));
    assert_eq!(fixture.router.deadline(), Some(at(3.0 + 28.0 / 256.0)));
}

#[test]
fn unicast_peers_are_solicited_until_election_ends() {
    let unicast = Params { unicast: true, preempt_delay: 30 * SECOND, priority: 200, ..Params::default() };
    let mut fixture = Fixture::new(unicast.clone());
    assert!(fixture.out.contains(&Action::SeekPeers), "peers are solicited at startup: {:?}", fixture.out);
    let mut times = Vec::new();
    while fixture.router.state() != State::Master {
        let (when, out) = fixture.tick();
        times.extend(out.contains(&Action::SeekPeers).then_some(when));
    }
    assert_eq!(times, [1.0, 2.0, 3.0]);
    fixture.input(10.0, Input::Track(Tracked::new(200, 1)));
    let out = fixture.input(20.0, Input::Track(Tracked::new(200, 0)));
    assert!(out.contains(&Action::SeekPeers), "peers are solicited when a fault ends: {out:?}");
    fixture.input(20.5, advert(100, 100));
    assert_eq!(fixture.tick().1, [], "no further solicitation");
    assert_eq!(
        fixture.router.deadline(),
        Some(at(20.5 + 3.0 + 56.0 / 256.0)),
        "the lower-priority master is tolerated"
    );
    let mut owner = Fixture::new(Params { priority: 255, ..unicast.clone() });
    assert!(!owner.out.contains(&Action::SeekPeers) && owner.tick().1.contains(&Action::Advertise(255)));
    assert!(!Fixture::new(Params { unicast: false, ..unicast }).out.contains(&Action::SeekPeers));
}

#[test]
fn startup_delay_postpones_election() {
    // Time zero is the boot time.
    let fixture =
        || Fixture::new(Params { delay_after_boot: 5 * SECOND, startup_delay: SECOND, ..Params::default() });
    let mut alone = fixture();
    assert_eq!(enters(&alone.out), [(State::Init, State::Backup)], "notify scripts run immediately");
    assert_eq!(alone.until(State::Master), 8.609_375);
    for (priority, takeover_time) in [(0, 5.609_375), (200, 8.609_375), (50, 8.609_375)] {
        let mut fixture = fixture();
        fixture.input(1.0, advert(102, priority));
        assert_eq!(
            fixture.until(State::Master),
            takeover_time,
            "after an advertisement with priority {priority}"
        );
    }
    let mut late = fixture();
    late.input(4.0, Input::Track(Tracked::new(100, 1)));
    late.input(4.5, Input::Track(Tracked::new(100, 0)));
    assert_eq!(late.until(State::Master), 8.609_375);
    let mut owner = Fixture::new(Params { startup_delay: 5 * SECOND, priority: OWNER, ..Params::default() });
    assert_eq!(owner.until(State::Master), 5.0);
}

#[test]
fn lower_prio_no_advert_still_responds_to_priority_zero() {
    let mut fixture = Fixture::new(Params { lower_prio_no_advert: true, ..Params::default() });
    fixture.until(State::Master);
    assert!(!fixture.input(4.0, advert(102, 50)).contains(&Action::Advertise(100)));
    // The sender's backups wait only for the skew time (RFC 9568 6.4.3).
    assert_eq!(fixture.input(4.2, advert(102, 0)), [Action::Advertise(100)]);
}

/// If the preempted master advertised, backups would adopt its short interval and become master beside the winner.
#[test]
fn master_preempted_by_slower_master_does_not_advertise() {
    let tenth = Duration::from_millis(100);
    let mut fixture =
        Fixture::new(Params { version: Version::V3, advert_interval: tenth, ..Params::default() });
    fixture.until(State::Master);
    let out = fixture.input(5.0, advert(102, 200)).to_vec();
    assert_eq!(enters(&out), [(State::Master, State::Backup)]);
    assert!(!out.iter().any(|a| matches!(a, Action::Advertise(_))), "{out:?}");
}

#[test]
fn new_socket_restarts_the_down_timer_unless_the_master_has_resigned() {
    for (priority, takeover) in [(150, 7.109_375), (0, 3.609_375)] {
        let mut fixture = Fixture::priority(100);
        fixture.input(3.0, advert(100, priority));
        fixture.input(3.5, Input::SocketReplaced);
        assert_eq!(fixture.until(State::Master), takeover, "priority {priority}");
    }
}

#[test]
fn only_continued_pairs_of_advertisements_override_nopreempt() {
    for (pairs, is_preempted) in [(0..0, false), (2..3, false), (2..10, true)] {
        let mut backup = Fixture::new(Params { priority: 100, preempt: false, ..Params::default() });
        backup.input(0.0, Input::Track(Tracked { last_choice_limit: Some(1), ..Tracked::new(100, 0) }));
        for second in 0..10 {
            backup.input(f64::from(second), Input::Tick);
            backup.input(f64::from(second), advert(100, 1));
            if pairs.contains(&second) {
                backup.input(f64::from(second), advert(100, 1));
            }
        }
        assert_eq!(backup.router.state() == State::Master, is_preempted, "{pairs:?}");
    }
}

#[test]
fn an_equal_peer_with_a_lower_address_wins_only_while_an_offer_is_open() {
    for (seconds, priority, state) in
        [(5.0, 2, State::Backup), (5.0, 1, State::Master), (7.0, 2, State::Master)]
    {
        let mut master = Fixture::master(100);
        master.input(4.0, Input::Track(Tracked::new(2, 0)));
        master.input(4.0, Input::GiveWay);
        master.input(seconds, Input::Tick);
        let answers = master.input(seconds, advert(100, priority)).contains(&Action::Advertise(2));
        assert_eq!(
            (master.router.state(), answers),
            (state, state == State::Master),
            "{priority} at {seconds} s"
        );
    }
}
