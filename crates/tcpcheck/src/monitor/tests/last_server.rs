//! Tests of the rule that the last server of a service stays when it fails.

use super::*;

fn options() -> Options {
    Options { keeps_last_server: true, ..Options::default() }
}

fn file(port: u16, weights: &[u32]) -> String {
    let block = |(n, weight)| server(&format!("10.0.0.{n} 80"), &format!("weight {weight}"));
    service(&format!("10.0.0.100 {port}"), "", &(1..).zip(weights).map(block).collect::<Vec<_>>())
}

/// Returns a fixture in which server 2 and then server 1 have failed.
fn both_failed(text: &str) -> Fixture {
    let mut b = Fixture::start(text, &Table::default(), options());
    b.fail_server("10.0.0.2");
    b.fail_server("10.0.0.1");
    b
}

fn drain(b: &mut Fixture, list: &str) -> String {
    b.monitor.set_drains(DrainList::parse(list).0, b.now);
    b.flush();
    b.servers(80)
}

#[test]
fn stays_without_a_quorum_until_another_passes() {
    let mut b = both_failed(&file(80, &[1, 1]));
    assert_eq!(b.servers(80), "1");
    assert!(!b.monitor.services()[0].quorum().is_reached, "another director may do better");
    b.pass_server("10.0.0.2");
    assert_eq!(b.servers(80), "2");
    assert_eq!(drain(&mut b, "10.0.0.2"), "2=0", "no failed server is added back");
    b.fail_server("10.0.0.2");
    assert_eq!(drain(&mut b, ""), "", "it had no clients when it failed");
}

#[test]
fn server_without_clients_does_not_replace_it() {
    let mut b = both_failed(&file(80, &[1, 1, 0]));
    b.pass_server("10.0.0.3");
    drain(&mut b, "10.0.0.2");
    b.pass_server("10.0.0.2");
    assert_eq!(b.servers(80), "1 2=0 3=0");
    assert_eq!(drain(&mut b, ""), "2 3=0");
}

#[test]
fn outlasts_only_a_graceful_drain() {
    let mut b = both_failed(&file(80, &[1, 1]));
    assert_eq!(["10.0.0.1", "", "10.0.0.1 now", ""].map(|list| drain(&mut b, list)), ["1=0", "1", "", ""]);
}

#[test]
fn new_server_must_pass_to_replace_it() {
    for (outcome, then) in [(pass(), "3"), (fail(), "1")] {
        let mut b = both_failed(&file(80, &[1, 1]));
        b.reload(&file(80, &[1, 1, 1]));
        assert_eq!(b.servers(80), "1 3");
        b.outcomes("10.0.0.3", &[outcome]);
        assert_eq!(b.servers(80), then);
    }
}

#[test]
fn restart_does_not_take_it_for_healthy() {
    let text = file(80, &[1, 1]) + &file(81, &[1, 1, 1]);
    let mut b = both_failed(&text);
    assert!(b.is_unsaved);
    b.monitor = Monitor::start(config(&text), options(), b.monitor.saved_state(), b.table(), 1, b.now).0;
    b.log.clear();
    b.flush();
    assert_eq!([b.servers(80), b.servers(81)], ["1", "3"], "the services share its check");
    assert!(!b.monitor.services()[0].quorum().is_reached);
    assert!(b.log.is_empty(), "{:?}", b.log);
}

fn error_page() -> Outcome {
    Outcome::Fail(Reason::HttpStatus("/".into(), 503))
}

/// Runs the checks of a server for each outcome, and returns the servers in the table.
fn run(b: &mut Fixture, seconds: u64, outcomes: &[Outcome]) -> String {
    b.run_checks(Duration::from_secs(seconds), |id, _| outcomes[id.rs as usize].clone());
    b.servers(80)
}

fn healthy(count: usize) -> Fixture {
    let mut b = Fixture::start(&file(80, &vec![1; count]), &Table::default(), options());
    run(&mut b, 20, &vec![pass(); count]);
    b
}

#[test]
fn is_one_that_responds_in_either_order() {
    for (outcomes, kept) in [([error_page(), fail()], "1"), ([fail(), error_page()], "2")] {
        assert_eq!(run(&mut healthy(2), 20, &outcomes), kept);
    }
}

#[test]
fn is_replaced_only_after_its_retries() {
    let mut b = healthy(2);
    let kept = run(&mut b, 600, &[error_page(), error_page()]);
    let host = format!("10.0.0.{kept}");
    b.outcomes(&host, &[fail()]);
    assert_eq!(b.servers(80), kept);
    b.outcomes(&host, &[fail()]);
    let other = if kept == "1" { "2" } else { "1" };
    assert_eq!(b.servers(80), other);
    assert_eq!(run(&mut b, 20, &[error_page(), error_page()]), other, "the choice is stable");
    assert_eq!(run(&mut b, 20, &[fail(), fail()]).len(), 1, "a dead server is better than none");
}

#[test]
fn is_never_a_server_that_has_been_failing_for_longer() {
    let mut b = healthy(2);
    run(&mut b, 20, &[error_page(), pass()]);
    assert_eq!(run(&mut b, 20, &[error_page(), fail()]), "2");
}

#[test]
fn is_not_replaced_by_a_server_that_has_never_passed() {
    let mut b = Fixture::start(&file(80, &[1, 1]), &Table::default(), options());
    b.outcomes("10.0.0.1", &[error_page()]);
    assert_eq!(run(&mut b, 20, &[error_page(), fail()]), "2", "a replica fails from the start");
}

#[test]
fn is_not_replaced_by_a_drained_server() {
    let mut b = healthy(2);
    drain(&mut b, "10.0.0.1");
    assert_eq!(run(&mut b, 20, &[error_page(), fail()]), "2");
    assert_eq!(drain(&mut b, ""), "2", "it may have been broken during its maintenance");
}
