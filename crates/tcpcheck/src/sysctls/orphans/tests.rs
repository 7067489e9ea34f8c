use lvs_core::addr::{Endpoint, Family};
use lvs_core::ipvs::table::{Forward, Server, Service, ServiceEntry};

use super::*;

const LIFETIME: Duration = Duration::from_secs(100);

fn entry(server: u8) -> Entry {
    (ServiceKey::tcp([10, 0, 0, 100], 80), Endpoint::new([10, 0, 0, server], 80))
}

fn at(second: u64) -> Time {
    Time::ZERO + Duration::from_secs(second)
}

fn table(weights: impl IntoIterator<Item = (u8, u32)>) -> Table {
    let mut service = ServiceEntry::new(Service::new("rr", Family::Inet));
    for (server, weight) in weights {
        service.servers.insert(entry(server).1, Server::new(Forward::Route, weight));
    }
    Table { services: [(entry(0).0, service)].into() }
}

/// Observes a table once a second, and returns the first and the last second in which the sysctl must be on.
fn time_on(orphans: &mut Orphans, table_at: impl Fn(u64) -> Table) -> Option<(u64, u64)> {
    let mut seconds = Vec::new();
    for second in 0..200 {
        let was_due = orphans.deadline().is_some_and(|due| due <= at(second));
        let before = orphans.must_end();
        orphans.observe(&table_at(second), std::iter::empty(), LIFETIME, at(second));

        let has_new_table = second == 0 || table_at(second) != table_at(second - 1);
        assert!(orphans.must_end() == before || was_due || has_new_table, "no deadline at {second} s");
        if orphans.must_end() {
            seconds.push(second);
        }
    }

    assert_eq!(orphans.deadline(), None);
    Some((*seconds.first()?, *seconds.last()?))
}

#[test]
fn deleted_server_has_six_seconds_to_return() {
    for (returns_at, expected) in
        [(16, None), (17, Some((16, 16))), (50, Some((16, 49))), (999, Some((16, 115)))]
    {
        let table_at =
            |second| if (10..returns_at).contains(&second) { Table::default() } else { table([(1, 1)]) };
        assert_eq!(time_on(&mut Orphans::default(), table_at), expected, "back at {returns_at} s");
    }
}

#[test]
fn further_deletions_extend_the_wait_up_to_a_limit() {
    for (count, begins) in [(1, 11), (3, 21), (12, 35)] {
        // One server leaves every five seconds.
        let table_at = |second| table((1..=count).filter(|n| second < u64::from(*n) * 5).map(|n| (n, 1)));
        assert_eq!(time_on(&mut Orphans::default(), table_at).map(|(first, _)| first), Some(begins));
    }
}

#[test]
fn server_with_weight_0_counts_only_with_connections() {
    for (busy, expected) in [(None, None), (Some(entry(1)), Some((6, 105)))] {
        let mut orphans = Orphans::default();
        orphans.observe(&table([(1, 0)]), busy.into_iter(), LIFETIME, at(0));
        assert_eq!(time_on(&mut orphans, |_| table([])), expected);
    }
}

#[test]
fn next_daemon_ends_the_connections_that_the_previous_one_has_not() {
    for (stops_at, expected) in [(0, Some((6, 105))), (2, Some((6, 105))), (50, Some((6, 105))), (150, None)]
    {
        let mut previous = Orphans::default();
        for second in 0..=stops_at {
            let weights = (second == 0).then_some((1, 1));
            previous.observe(&table(weights), std::iter::empty(), LIFETIME, at(second));
        }

        let mut next = Orphans::resume(previous.servers().copied());
        assert_eq!(time_on(&mut next, |_| table([])), expected, "stopped at {stops_at} s");
    }
}

#[test]
fn own_removal_does_not_wait() {
    let (key, endpoint) = entry(1);
    for op in [Op::DelServer(key, endpoint), Op::DelService(key)] {
        for (lifetime, last) in [(None, 2), (Some(LIFETIME), 99)] {
            let mut orphans = Orphans::default();
            orphans.observe(&table([(1, 1)]), std::iter::empty(), LIFETIME, at(0));
            orphans.record(&Deletions::of(&std::slice::from_ref(&op)), lifetime, at(0));

            assert!(orphans.must_end());
            assert_eq!(time_on(&mut orphans, |_| table([])), Some((0, last)), "{op}");
        }
    }
}

#[test]
fn server_that_is_added_again_is_only_reordered() {
    let (key, endpoint) = entry(1);
    let (delete, add) =
        (Op::DelServer(key, endpoint), Op::AddServer(key, endpoint, Server::new(Forward::Route, 1)));

    for (ops, reorders, removes) in [
        (vec![add.clone()], false, false),
        (vec![delete.clone()], false, true),
        (vec![delete.clone(), add.clone()], true, false),
        (vec![delete.clone(), add, delete], true, true),
    ] {
        let deletions = Deletions::of(&ops);
        assert_eq!((deletions.reorders, !deletions.is_empty()), (reorders, removes), "{ops:?}");
    }
}
