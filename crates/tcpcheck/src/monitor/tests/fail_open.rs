//! Tests of `--fail-open`. A pattern has one character for each server: `.` passes, `s` is slow, `e` responds with an error,
//! `r` refuses, and `x` is silent. `v` is slow and lacks the VIP. `w` is slow, but passes a patient check.

mod end_of_peak;

use lvs_protocol::tcpcheck::Symptom;

use super::*;
use crate::config::options::{FailOpen, Via};
use crate::control::roll_state::roll_state;

const PAGE: &str = "HTTP_GET { \n url { \n path /healthz \n } \n retry 2 \n delay_before_retry 1 \n }";
const PORT: &str = "TCP_CHECK { \n retry 2 \n delay_before_retry 1 \n }";

fn file(weights: &[u32]) -> String {
    let block = |(n, weight)| format!("real_server 10.0.0.{n} 80 {{ \n weight {weight} \n {PAGE} \n }}");
    service("10.0.0.100 80", "delay_loop 1", &(1..).zip(weights).map(block).collect::<Vec<_>>())
}

fn options(fail_open: FailOpen) -> Options {
    Options { fail_open, keeps_last_server: true, may_ignore_probes: true, ..Options::default() }
}

/// Runs the checks, and returns the servers in the table.
fn run(fixture: &mut Fixture, seconds: u64, pattern: &str) -> String {
    let only_slow: Vec<_> = pattern.match_indices('w').map(|(index, _)| index as u32).collect();
    fixture.run_checks_with_slow_servers(Duration::from_secs(seconds), &only_slow, |id, task| {
        Outcome::Fail(match (pattern.as_bytes()[id.rs as usize], task) {
            (b'r', _) => Reason::Refused,
            (b'x', _) | (b'v', Task::Vip(_)) => Reason::TimedOut,
            (b's' | b'v' | b'w', Task::Http(_)) => Reason::SlowPage,
            (b'e', Task::Http(_)) => Reason::HttpStatus("/".into(), 503),
            _ => return pass(),
        })
    });
    fixture.servers(80)
}

fn healthy_with(text: &str, options: Options) -> Fixture {
    let mut fixture = Fixture::start(text, &Table::default(), options);
    run(&mut fixture, 5, "....");
    fixture
}

fn healthy() -> Fixture {
    healthy_with(&file(&[1; 4]), options(FailOpen::On))
}

fn drain(fixture: &mut Fixture, list: &str) -> String {
    fixture.monitor.set_drains(DrainList::parse(list).0, fixture.now);
    fixture.flush();
    fixture.servers(80)
}

fn restart(fixture: &mut Fixture, text: &str) {
    let saved = fixture.monitor.saved_state();
    fixture.monitor =
        Monitor::start(config(text), options(FailOpen::On), saved, fixture.table(), 1, fixture.now).0;
}

/// Asserts that the table has these servers after every single attempt.
#[track_caller]
fn assert_stays(fixture: &mut Fixture, pattern: &str, expected: &str) {
    let writes = fixture.cycle.kernel.log().len();
    assert_eq!(run(fixture, 5, pattern), expected);
    assert_eq!(fixture.cycle.kernel.log().len(), writes, "{:#?}", fixture.log);
}

#[test]
fn keeps_the_servers_that_respond_unless_one_is_steady() {
    let with_probes = file(&[1; 4]).replace(PAGE, &format!("{PAGE} \n {PORT}"));
    for (pattern, expected) in [
        ("ssss", "1 2 3 4"),
        ("eeee", "1 2 3 4"),
        ("eees", "1 2 3 4"),
        ("sxrs", "1 4"),
        ("eeex", "1 2 3"),
        ("sss.", "4"),
        ("eee.", "4"),
    ] {
        assert_eq!(run(&mut healthy(), 60, pattern), expected, "{pattern}");
        let mut fixture = healthy_with(&with_probes, Options { via: Via::Vip, ..options(FailOpen::On) });
        assert_eq!(run(&mut fixture, 60, pattern), expected, "{pattern} with --via vip");
    }
    let mut fixture = healthy_with(&with_probes, Options { via: Via::Vip, ..options(FailOpen::On) });
    assert_eq!(run(&mut fixture, 20, "vsss"), "2 3 4");
}

#[test]
fn last_server_remains_where_the_rule_keeps_none() {
    assert_eq!(run(&mut healthy(), 20, "rerx"), "2");
    assert_eq!(run(&mut healthy(), 20, "rrxx").len(), 1);
}

#[test]
fn restores_only_servers_that_failed_shortly_before() {
    for (seconds, expected) in [(20, "1 2 3 4"), (40, "2 3 4")] {
        let mut fixture = healthy();
        assert_eq!(run(&mut fixture, seconds, "s..."), "2 3 4");
        assert_eq!(run(&mut fixture, 60, "ssss"), expected);
    }
}

#[test]
fn single_timeout_restores_no_server() {
    let mut fixture = healthy();
    run(&mut fixture, 5, "sss.");
    for expected in ["4", "1 2 3 4"] {
        fixture.outcomes("10.0.0.4", &[Outcome::Fail(Reason::SlowPage)]);
        assert_eq!(fixture.servers(80), expected);
    }
}

/// Returns a service whose servers have all been slow for a minute.
fn in_peak(count: usize) -> Fixture {
    let mut fixture = healthy_with(&file(&vec![1; count]), options(FailOpen::On));
    run(&mut fixture, 60, "ssss");
    fixture
}

fn is_overloaded(fixture: &Fixture) -> bool {
    fixture.monitor.services()[0].is_overloaded()
}

#[test]
fn slow_servers_leave_once_half_have_recovered_and_stay_qualified() {
    let mut fixture = in_peak(4);
    assert_eq!(run(&mut fixture, 5, "sss."), "1 2 3 4");
    assert_eq!(run(&mut fixture, 7, "ss.."), "1 2 3 4");
    assert_eq!(run(&mut fixture, 5, "ss.."), "3 4");
    assert_eq!(run(&mut fixture, 5, "ssss"), "1 2 3 4");
}

#[test]
fn added_server_at_first_displaces_only_servers_with_an_error() {
    for (pattern, expected) in [("sss.", "1 2 3 4"), ("eee.", "4")] {
        let mut fixture = healthy_with(&file(&[1; 3]), options(FailOpen::On));
        run(&mut fixture, 20, pattern);
        fixture.reload(&file(&[1; 4]));
        for seconds in [2, 15] {
            assert_eq!(run(&mut fixture, seconds, pattern), expected);
        }
    }
}

#[test]
fn servers_without_a_share_of_the_load_do_not_prolong_a_peak() {
    for pattern in ["ees.", "xrs."] {
        assert_eq!(run(&mut in_peak(4), 15, pattern), "4", "{pattern}");
    }
    let mut fixture = healthy();
    run(&mut fixture, 40, "ss..");
    assert_eq!(run(&mut fixture, 20, "ssss"), "3 4");
    assert_eq!(run(&mut fixture, 15, "sss."), "4");
}

#[test]
fn time_without_clients_is_no_recovery() {
    let mut fixture = in_peak(2);
    drain(&mut fixture, "10.0.0.1");
    run(&mut fixture, 30, ".s");
    drain(&mut fixture, "");
    assert_eq!(run(&mut fixture, 7, ".s"), "1 2");
    assert_eq!(run(&mut fixture, 5, ".s"), "1");
}

#[test]
fn lucky_checks_and_a_reload_do_not_end_an_overload() {
    let mut fixture = in_peak(4);
    for pattern in ["s.ss", "....", "ss..", "ssss", "..s.", "ssss", "...."] {
        assert_eq!(run(&mut fixture, 3, pattern), "1 2 3 4");
        fixture.reload(&file(&[1; 4]));
        assert!(is_overloaded(&fixture), "{pattern}");
    }
    run(&mut fixture, 10, "....");
    assert!(!is_overloaded(&fixture));
}

#[test]
fn only_slow_servers_with_the_option_cause_an_overload() {
    for (mode, pattern) in [(FailOpen::Off, "ssss"), (FailOpen::On, "eeee"), (FailOpen::On, "rrxx")] {
        let mut fixture = healthy_with(&file(&[1; 4]), options(mode));
        run(&mut fixture, 20, pattern);
        assert!(!is_overloaded(&fixture), "{mode:?} {pattern}");
    }
}

#[test]
fn roll_ends_an_overload_but_a_plain_drain_does_not() {
    let mut of_roll = DrainList::default();
    of_roll.add_for_roll("10.0.0.1".parse().unwrap());
    for (list, expected) in [(DrainList::parse("10.0.0.1").0, true), (of_roll, false)] {
        let mut fixture = in_peak(4);
        fixture.monitor.set_drains(list.clone(), fixture.now);
        run(&mut fixture, 5, ".sss");
        drain(&mut fixture, "");
        assert_eq!(run(&mut fixture, 5, ".sss"), "1 2 3 4");
        assert_eq!(is_overloaded(&fixture), expected, "{list:?}");
    }
}

#[test]
fn third_attempt_without_a_connection_removes_a_kept_server() {
    let mut fixture = healthy();
    run(&mut fixture, 10, "ssss");
    for expected in ["1 2 3 4", "1 2 3 4", "2 3 4"] {
        fixture.outcomes("10.0.0.1", &[Outcome::Fail(Reason::TimedOut)]);
        assert_eq!(fixture.servers(80), expected);
    }
}

#[test]
fn servers_that_drain_themselves_stay_out() {
    for (before, during, expected) in [
        ("e...", "esss", "2 3 4"),
        ("e...", "ssss", "2 3 4"),
        ("ssss", "esss", "2 3 4"),
        ("ee..", "eess", "3 4"),
    ] {
        let mut fixture = healthy();
        run(&mut fixture, 5, before);
        assert_eq!(run(&mut fixture, 20, during), expected, "{before}, then {during}");
    }
}

#[test]
fn hung_server_does_not_displace_the_last_one() {
    let mut fixture = healthy();
    assert_eq!(run(&mut fixture, 5, "srr."), "4");
    assert_eq!(run(&mut fixture, 60, "srre"), "1 4");
}

#[test]
fn idle_servers_neither_count_nor_get_clients() {
    let mut fixture = healthy_with(&file(&[0, 1, 1, 1]), options(FailOpen::On));
    drain(&mut fixture, "10.0.0.2");
    assert_eq!(run(&mut fixture, 10, "..ss"), "1=0 2=0 3 4");
    assert_eq!(run(&mut fixture, 10, "ssss"), "3 4");
    assert_eq!(drain(&mut fixture, ""), "3 4", "it had no clients when it failed");
    assert_eq!(drain(&mut fixture, "10.0.0.3"), "3=0 4", "it finishes its requests");
    assert_eq!(drain(&mut fixture, "10.0.0.3 now"), "4");
}

#[test]
fn replicas_stay_out_but_a_wrong_page_keeps_all() {
    let start = || Fixture::start(&file(&[1; 4]), &Table::default(), options(FailOpen::On));
    let mut database = start();
    run(&mut database, 5, ".eee");
    assert_eq!(run(&mut database, 20, "reee"), "1");
    assert_eq!(run(&mut start(), 5, "eeee"), "1 2 3 4");
}

#[test]
fn can_be_turned_on_and_off_during_a_peak() {
    let mut fixture = healthy_with(&file(&[1; 4]), options(FailOpen::Off));
    assert_eq!(run(&mut fixture, 60, "ssss").len(), 1);
    assert_eq!(snapshot(&fixture.monitor, 0, 0, true, fixture.now).services[0].fail_open_would_keep, Some(4));
    for (mode, count) in [(FailOpen::On, 4), (FailOpen::Off, 1)] {
        fixture.monitor.set_options(options(mode));
        fixture.reload(&file(&[1; 4]));
        assert_eq!(fixture.servers(80).split(' ').count(), count);
    }
}

#[test]
fn restart_and_new_check_change_nothing() {
    for (before, during) in [("s...", "ssss"), ("e...", "eeee")] {
        let mut fixture = healthy();
        run(&mut fixture, 40, before);
        run(&mut fixture, 10, during);
        let text = file(&[1; 4]);
        restart(&mut fixture, &text);
        assert_stays(&mut fixture, during, "2 3 4");
        fixture.reload(&text.replace("healthz", "ready"));
        assert_stays(&mut fixture, during, "2 3 4");
    }
}

#[test]
fn recovery_takes_no_weight_from_a_kept_server() {
    let gradual = Options { rise: 3, slow_start: Some(Duration::from_secs(60)), ..options(FailOpen::On) };
    let mut fixture = healthy_with(&file(&[9; 4]), gradual);
    run(&mut fixture, 10, "ssss");
    assert_stays(&mut fixture, "....", "1=9 2=9 3=9 4=9");
}

#[test]
fn kept_servers_are_down_and_reported_once() {
    for (pattern, symptom) in [("ssss", Symptom::Slow), ("eeee", Symptom::Error)] {
        let mut fixture = healthy();
        run(&mut fixture, 20, pattern);
        fixture.reload(&file(&[1; 4]));
        let status = snapshot(&fixture.monitor, 0, 0, true, fixture.now);
        let service = &status.services[0];
        assert!(!service.quorum && service.servers.iter().all(|server| server.kept && !server.up));
        for text in [fixture.log.join("\n"), render(&status)] {
            assert_eq!(text.matches(&symptom.explain()).count(), 1, "{text}");
            assert!(!text.contains("BRAKE"), "{text}");
        }
    }
}

#[test]
fn roll_may_update_a_kept_server_unless_it_is_the_only_one() {
    for (pattern, is_needed) in [("ssrr", false), ("srrr", true)] {
        let mut fixture = healthy();
        run(&mut fixture, 10, pattern);
        let state = roll_state(&fixture.monitor, "10.0.0.1".parse().unwrap()).unwrap();
        assert_eq!((state.needed_by.is_some(), state.is_passing), (is_needed, false), "{pattern}");
    }
}

#[test]
fn roll_goes_on_if_its_drain_relieves_a_server_but_not_if_it_overloads_the_others() {
    for (before, is_needed) in [("ssss", false), ("....", true)] {
        let mut fixture = healthy();
        run(&mut fixture, 10, before);
        drain(&mut fixture, "10.0.0.1");
        run(&mut fixture, 10, ".sss");
        let state = roll_state(&fixture.monitor, "10.0.0.1".parse().unwrap()).unwrap();
        assert_eq!(state.needed_by.is_some(), is_needed, "{before}");
    }
}
