//! Each excuse applies in the case that the manual describes, and not in a near miss.

use super::*;
use crate::storm::plan::Director::{D1, D2};
use crate::storm::plan::Server::{S1, S2};
use crate::storm::plan::{JobSite, Server, Service, Sysctl};

const SITE: &str = "jobs=1 layout=rules interval=1 sticky=1 sync=1 reset-after=30";
const FOREVER: Seconds = Seconds::INFINITY;
const NOW: Seconds = 200.0;

/// A state, its server, its start and its length.
type Entry = (State, Option<Server>, Seconds, Seconds);

fn ledger_of(settings: &str, entries: &[Entry]) -> Ledger {
    let mut ledger = Ledger::new(JobSite(format!("{SITE} {settings}").parse().unwrap()));
    for &(state, server, start, length) in entries {
        ledger.now = start;
        ledger.begin_for(state, server, length);
    }
    ledger.now = NOW;
    ledger
}

fn ledger(entries: &[Entry]) -> Ledger {
    ledger_of("", entries)
}

/// Returns true if a client of s1 that came back at this time may have moved.
fn may_move(ledger: &Ledger, visit: Seconds) -> bool {
    let moved =
        Move { service: Service::Sticky, from: S1, last_seen: 10.0, visits: &[visit], previous_move: None };
    moved.check(ledger).is_none()
}

fn pool_failure(since: Seconds) -> Failure {
    Failure { kind: ClientKind::Pool, service: Service::Plain, server: Some(S1), since, opened: None }
}

/// Returns the site's first table, with another entry for s1 in one service.
fn table_with(ledger: &Ledger, weight: Option<u32>) -> KernelTable {
    let mut sticky = ledger.site.initial_weights();
    sticky.remove(&S1);
    sticky.extend(weight.map(|weight| (S1, weight)));
    KernelTable::from([(Service::Plain, ledger.table().clone()), (Service::Sticky, sticky)])
}

#[test]
fn short_fault_moves_only_the_clients_that_come_during_it() {
    let fault = (State::Down, Some(S1), 100.0, 10.0);
    assert!(may_move(&ledger(&[fault]), 105.0));
    assert!(!may_move(&ledger(&[fault]), 150.0));
    assert!(may_move(&ledger_of("reset-after=none", &[fault]), 150.0));
    assert!(may_move(&ledger(&[fault, (State::Drained, Some(S2), 50.0, FOREVER)]), 150.0));
}

#[test]
fn brief_fault_moves_nobody_even_beside_a_dead_server() {
    let faults = [(State::Down, Some(S2), 80.0, FOREVER), (State::Down, Some(S1), 100.0, 1.4)];
    assert!(!may_move(&ledger(&faults), 101.0));
    let sysctl = (State::Set(Sysctl::QuiescentTemplate), None, 90.0, FOREVER);
    assert!(may_move(&ledger(&[faults[0], sysctl, faults[1]]), 101.0));
}

#[test]
fn plain_drain_moves_clients_only_with_the_admins_sysctl() {
    let drain = (State::Drained, Some(S1), 60.0, FOREVER);
    let with_sysctl = ledger(&[(State::Set(Sysctl::QuiescentTemplate), None, 50.0, 30.0), drain]);
    assert!(may_move(&with_sysctl, 70.0));
    assert!(!may_move(&with_sysctl, 100.0));
    assert!(!may_move(&ledger(&[(State::Roll, None, 50.0, 30.0), drain]), 70.0));
}

#[test]
fn another_programs_service_excuses_a_move_only_with_weight_0() {
    let (zero, fault) = ((State::OtherZero, Some(S2), 50.0, FOREVER), (State::Down, Some(S1), 100.0, 10.0));
    assert!(may_move(&ledger_of("other-service=1", &[zero, fault]), 150.0));
    assert!(!may_move(&ledger_of("other-service=1", &[fault]), 150.0));
}

#[test]
fn failover_excuses_only_a_client_whose_move_the_backup_cannot_know() {
    for (settings, moved_at, is_excused) in
        [("", 97.0, true), ("", 50.0, false), ("keepalived=1", 50.0, true), ("keepalived=1", 150.0, false)]
    {
        let ledger = ledger_of(settings, &[(State::Failover, None, 100.0, 10.0)]);
        let previous_move = Some(moved_at);
        let moved =
            Move { service: Service::Sticky, from: S1, last_seen: moved_at, visits: &[NOW], previous_move };
        assert_eq!(moved.check(&ledger).is_none(), is_excused);
    }
}

#[test]
fn only_a_fault_of_its_own_server_excuses_a_pool() {
    let outage = |server| ledger(&[(State::Outage, Some(server), 190.0, FOREVER)]);
    assert_eq!(pool_failure(195.0).check_cause(&outage(S1)), None);
    assert!(pool_failure(195.0).check_cause(&outage(S2)).is_some());
    assert!(pool_failure(195.0).check_cause(&ledger(&[(State::Roll, None, 190.0, FOREVER)])).is_some());
}

#[test]
fn failover_may_break_only_a_new_connection_beside_keepalived() {
    for (settings, opened, is_excused) in
        [("keepalived=1", 193.0, true), ("keepalived=1", 190.0, false), ("", 193.0, false)]
    {
        let ledger = ledger_of(settings, &[(State::Failover, None, 195.0, 10.0)]);
        let failure = Failure { opened: Some(opened), ..pool_failure(196.0) };
        assert_eq!(failure.check_cause(&ledger).is_none(), is_excused, "{settings}, {opened}");
    }
}

#[test]
fn pool_must_leave_a_dead_server_only_with_reset_after() {
    let fault = [(State::Outage, Some(S1), 100.0, FOREVER), (State::Down, Some(S1), 100.0, FOREVER)];
    let is_stranded = |ledger: &Ledger| pool_failure(101.0).check_duration(ledger, true).is_some();
    assert!(is_stranded(&ledger(&fault)));
    assert!(!is_stranded(&ledger_of("reset-after=none", &fault)));
    assert!(!is_stranded(&ledger(&[fault[0], fault[1], (State::Restart, None, 150.0, 2.0)])));
}

fn hang(start: Seconds, length: Seconds) -> [Entry; 3] {
    [State::Down, State::Outage, State::Hung].map(|state| (state, Some(S1), start, length))
}

#[test]
fn each_service_is_judged_by_its_own_times() {
    let fault = [(State::Down, Some(S1), 100.0, 10.0)];
    assert!(may_move(&ledger_of("own-service=sticky own-reset=0", &fault), 150.0));
    assert!(!may_move(&ledger_of("own-service=plain own-reset=0", &fault), 150.0));

    let outage = [(State::Outage, Some(S1), 160.0, 10.0)];
    let is_explained = |settings| pool_failure(195.0).check_cause(&ledger_of(settings, &outage)).is_none();
    assert!(is_explained("own-service=plain own-checks=slow"));
    assert!(!is_explained("own-service=sticky own-checks=slow"));
}

#[test]
fn default_times_depend_on_the_check_and_on_persistence() {
    let site = ledger_of("interval=default health-page=1", &[]).site;
    let times = |service| (site.timing(service).interval, site.timing(service).timeout);
    assert_eq!([Service::Plain, Service::Second, Service::Sticky].map(times), [(1, 3), (6, 3), (6, 5)]);
}

#[test]
fn unchecked_service_may_keep_a_crashed_server_but_not_a_lost_host() {
    let [down, outage, off] =
        [State::Down, State::Outage, State::Off].map(|state| (state, Some(S1), 100.0, FOREVER));
    let failure =
        Failure { kind: ClientKind::Proxy, service: Service::Udp, server: None, since: 101.0, opened: None };
    let is_stranded =
        |settings, entries: &[Entry]| failure.check_duration(&ledger_of(settings, entries), true).is_some();
    assert!(!is_stranded("udp-unchecked=1", &[down, outage]));
    assert!(is_stranded("udp-unchecked=1", &[down, outage, off]));
    assert!(is_stranded("udp-unchecked=0", &[down, outage]));
}

#[test]
fn detected_hang_excuses_only_a_stranded_pool_and_no_sticky_move() {
    let is_stranded = |kind, settings| {
        let failure = Failure { kind, ..pool_failure(101.0) };
        failure.check_duration(&ledger_of(settings, &hang(100.0, FOREVER)), true).is_some()
    };
    assert!(is_stranded(ClientKind::Proxy, "health-page=1"));
    assert!(!is_stranded(ClientKind::Proxy, "health-page=0"));
    assert!(!is_stranded(ClientKind::Pool, "health-page=1"));
    assert!(!may_move(&ledger_of("health-page=1", &hang(100.0, 45.0)), 120.0));
}

#[test]
fn pool_may_wait_forever_only_if_the_host_disappears_during_the_hang() {
    for (start, is_stranded) in [(60.0, false), (80.0, true)] {
        let ledger = ledger(&[&hang(50.0, 20.0)[..], &[(State::Off, Some(S1), start, FOREVER)]].concat());
        assert_eq!(pool_failure(51.0).check_duration(&ledger, true).is_some(), is_stranded);
    }
}

#[test]
fn new_clients_must_avoid_a_hung_server_soon_with_suspect_after() {
    let fails = |settings, entries: &[Entry], since| {
        let failure =
            Failure { kind: ClientKind::New, service: Service::Plain, server: None, since, opened: None };
        failure.check_cause(&ledger_of(&format!("health-page=1 {settings}"), entries)).is_some()
    };
    let hang = hang(190.0, FOREVER);

    assert!(fails("suspect-after=all", &hang, 196.0));
    assert!(!fails("suspect-after=all", &hang, 191.0));
    assert!(!fails("suspect-after=none", &hang, 196.0));
    assert!(!fails(
        "suspect-after=all",
        &[&hang[..], &[(State::Drained, Some(S2), 50.0, FOREVER)]].concat(),
        196.0
    ));
}

#[test]
fn deletion_must_hold_in_every_service_once_it_has_settled() {
    let mut ledger = ledger(&[(State::Job, Some(S1), 195.0, 1.0)]);
    ledger.set_weight(S1, None);
    let table = table_with(&ledger, Some(1));
    assert_eq!(check_intent(&ledger, D1, &table), []);

    ledger.now += 20.0;
    assert_eq!(check_intent(&ledger, D1, &table)[0].kind(), "intent: a deleted server is back");
    assert_eq!(check_intent(&ledger, D1, &table_with(&ledger, None)), []);
}

#[test]
fn edit_beside_a_keepalived_conf_ends_only_if_its_server_fails() {
    for (failed, is_judged) in [(S1, false), (S2, true)] {
        let mut ledger = ledger_of("layout=dr", &[(State::Down, Some(failed), 190.0, FOREVER)]);
        ledger.set_weight(S1, Some(0));
        ledger.derive(D1);
        assert_eq!(!check_intent(&ledger, D1, &table_with(&ledger, Some(1))).is_empty(), is_judged);
    }
}

#[test]
fn failover_excuses_only_a_weight_0_that_tcpcheck_has_not_read() {
    for (edited_at, is_judged) in [(198.0, false), (180.0, true)] {
        let mut ledger =
            ledger(&[(State::Unread, Some(S1), edited_at, 6.0), (State::Failover, None, 199.0, 5.0)]);
        ledger.set_weight(S1, Some(0));
        ledger.derive(D1);
        assert_eq!(!check_intent(&ledger, D1, &table_with(&ledger, Some(1))).is_empty(), is_judged);
    }
}

#[test]
fn tables_may_differ_only_while_a_timer_runs() {
    for (start, may_differ) in [(170.0, true), (100.0, false)] {
        let ledger = ledger(&[(State::Down, Some(S1), start, FOREVER)]);
        let tables = [&table_with(&ledger, Some(0)), &table_with(&ledger, None)];
        assert_eq!(check_history(&ledger, tables).is_empty(), may_differ);
    }
}

#[test]
fn failed_roll_may_remove_its_server_on_one_director_only_without_shared_drains() {
    for (settings, state, weight, may_differ) in [
        ("share-drains=0", State::LeftByRoll, 0, true),
        ("share-drains=0", State::LeftByRoll, 1, false),
        ("share-drains=0", State::Drained, 0, false),
        ("share-drains=1", State::LeftByRoll, 0, false),
    ] {
        let ledger = ledger_of(settings, &[(state, Some(S1), 100.0, FOREVER)]);
        let tables = [&table_with(&ledger, None), &table_with(&ledger, Some(weight))];
        assert_eq!(check_history(&ledger, tables).is_empty(), may_differ, "{settings}, {state:?}, {weight}");
    }
}

#[test]
fn drain_may_lack_a_quorum_only_just_after_a_server_has_returned() {
    let may_fail = |length, output| {
        let ledger = ledger(&[(State::Down, Some(S2), 50.0, length)]);
        Command::Drain.check_failure(&ledger, 199.0, output).is_none()
    };
    assert!(may_fail(148.0, "without its quorum"));
    assert!(!may_fail(148.0, "refused"));
    assert!(!may_fail(50.0, "without its quorum"));
    assert!(!may_fail(FOREVER, "without its quorum"));
}

#[test]
fn evacuation_may_be_refused_only_for_another_server_with_weight_0() {
    for (drained, may_fail) in [(S2, true), (S1, false)] {
        let ledger = ledger(&[(State::Drained, Some(drained), 100.0, FOREVER)]);
        assert_eq!(Command::Evacuate(S1).check_failure(&ledger, 199.0, "refused").is_none(), may_fail);
    }
}

#[test]
fn roll_may_be_refused_only_beside_a_plain_drain_on_a_sticky_site() {
    let [drained, moved] = [State::Drained, State::Moved].map(|state| (state, Some(S2), 100.0, FOREVER));
    let may_fail = |ledger: Ledger| Command::Roll.check_failure(&ledger, 199.0, "refused").is_none();
    assert!(may_fail(ledger(&[drained])));
    assert!(!may_fail(ledger(&[drained, moved])));
    assert!(!may_fail(ledger_of("sticky=0", &[drained])));
}

#[test]
fn only_the_admins_sysctl_stays_on() {
    let ledger = ledger(&[(State::Set(Sysctl::QuiescentTemplate), None, 0.0, FOREVER)]);
    assert_eq!(check_sysctl(&ledger, D1, Sysctl::QuiescentTemplate, "1"), None);
    assert!(check_sysctl(&ledger, D2, Sysctl::NodestConn, "2").is_some());
    assert!(check_sysctl(&ledger, D1, Sysctl::QuiescentTemplate, "0").is_some());
}
