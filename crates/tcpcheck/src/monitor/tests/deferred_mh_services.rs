//! Tests that new `mh` services enter the table in one piece.

use super::*;

const HASHED: &str = "lb_algo mh \n alpha";

/// Starts a monitor as `--announce` does, with `found` as the existing table.
fn announcing(text: &str, found: &Table, options: Options) -> Fixture {
    let (monitor, _) = Monitor::start(config(text), options, SavedState::default(), found, 1, Time::ZERO);
    let mut fixture = Fixture::unsettled(monitor, found.clone(), Time::ZERO);
    fixture.monitor.defer_new_mh_services(|key| !found.services.contains_key(key), Time::ZERO);
    fixture.flush();
    fixture
}

#[test]
fn service_is_added_after_last_outcome() {
    for (last, servers) in [(pass(), "1 2"), (fail(), "1"), (Outcome::Unknown(Reason::Errno(24)), "1")] {
        let mut fixture = announcing(&pair(HASHED), &Table::default(), Options::default());
        fixture.outcomes("10.0.0.1", &[pass(), pass()]);
        assert_eq!(fixture.servers(80), "no service");
        fixture.monitor.services.mark_all();
        fixture.flush();
        assert_eq!(fixture.servers(80), "no service", "a resync does not add it either");
        fixture.outcomes("10.0.0.2", &[last]);
        assert_eq!(fixture.servers(80), servers);
    }
}

#[test]
fn service_waits_for_rising_server() {
    let mut fixture = announcing(&pair(HASHED), &Table::default(), Options { rise: 2, ..Options::default() });
    fixture.outcomes("10.0.0.1", &[pass(), pass()]);
    fixture.pass_server("10.0.0.2");
    assert_eq!(fixture.servers(80), "no service");
    fixture.pass_server("10.0.0.2");
    assert_eq!(fixture.servers(80), "1 2");
}

#[test]
fn existing_and_non_mh_services_do_not_wait() {
    let mut found = Fixture::new(&pair("lb_algo mh"));
    found.fail_server("10.0.0.1");
    found.fail_server("10.0.0.2");
    for (more, found) in [(HASHED, found.table().clone()), ("alpha", Table::default())] {
        let mut fixture = announcing(&pair(more), &found, Options::default());
        fixture.pass_server("10.0.0.1");
        assert_eq!(fixture.servers(80), "1", "{more}");
    }
}

#[test]
fn first_passes_are_notified_but_not_logged() {
    let mut fixture = announcing(&pair(HASHED), &Table::default(), Options::default());
    for (check, outcome) in [(0, pass()), (0, fail()), (0, fail()), (0, pass()), (1, pass())] {
        fixture.monitor.observe(check, outcome, Time::ZERO);
    }
    let reports = fixture.monitor.settle().reports;
    let quiet: Vec<_> =
        reports.first_passes.iter().map(|id| fixture.monitor.first_pass_event(*id).to_string()).collect();
    let logged: Vec<_> = reports.events.iter().map(ToString::to_string).collect();
    let up = |last| format!("10.0.0.100:80: real server 10.0.0.{last}:80 is up");
    assert_eq!(quiet, [up(1), up(2)]);
    assert!(
        matches!(&logged[..], [down, again, quorum]
            if down.contains("is down") && *again == up(1) && quorum.ends_with("quorum gained")),
        "{logged:?}"
    );
}
