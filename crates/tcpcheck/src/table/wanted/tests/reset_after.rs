//! `--reset-after`. Each step takes one second.

use lvs_protocol::tcpcheck::Drained;

use super::*;
use crate::drain::drain_list::DrainList;
use crate::sysctls::demand::Removal;

const IDLE: &[u32] = &[0, 10, 10];
const REMOVED: &[u32] = &[10, 10];
const STICKY: &str = "persistence_timeout 60";

fn reset_after(seconds: u64) -> Options {
    Options {
        reset_after: Some(Duration::from_secs(seconds)).into(),
        keeps_last_server: true,
        ..Options::default()
    }
}

fn removal(flushes: bool) -> Removal {
    Removal { resets: flushes, flushes, lifetime: Duration::from_secs(100) }
}

/// Returns a director whose first server has just failed.
fn after_failure(lines: &str, options: Options) -> Director {
    let mut director = Director::start(&three_servers(lines), options, Mode::Alone);
    director.play(refusal(), None);
    director
}

fn weights_after(director: &mut Director, seconds: u32) -> Vec<u32> {
    for _ in 0..seconds {
        director.play(Step::Wait, None);
    }
    director.weights()
}

#[test]
fn failed_server_has_weight_0_until_its_time_is_over() {
    for (lines, quiescent) in [("", false), ("", true), ("inhibit_on_failure", false), (STICKY, false)] {
        let mut director = after_failure(lines, Options { quiescent, ..reset_after(30) });
        assert_eq!(weights_after(&mut director, 29), IDLE, "{lines}, {quiescent}");
        assert_eq!(weights_after(&mut director, 1), REMOVED, "{lines}, {quiescent}");
        assert_eq!(director.monitor.deadline(), None);
    }
}

#[test]
fn server_leaves_at_once_with_time_0_or_where_weight_0_would_hold_clients() {
    for (lines, seconds) in
        [("", 0), ("inhibit_on_failure", 0), ("protocol UDP", 30), (STICKY, 0), ("lb_algo dh", 30)]
    {
        assert_eq!(after_failure(lines, reset_after(seconds)).weights(), REMOVED, "{lines}");
    }
}

#[test]
fn each_outage_has_the_whole_time() {
    let mut director = after_failure("", reset_after(30));
    for outage in [20, 40] {
        weights_after(&mut director, outage);
        director.play(Step::Outcome(0, Outcome::pass(Duration::ZERO)), None);
        director.play(refusal(), None);
        assert_eq!(weights_after(&mut director, 29), IDLE);
    }
}

#[test]
fn reload_does_not_restart_the_timer() {
    let mut director = after_failure("", reset_after(30));
    director.play(Step::Reload(three_servers("")), None);
    assert_eq!(weights_after(&mut director, 28), IDLE);
    assert_eq!(weights_after(&mut director, 1), REMOVED);
}

#[test]
fn timer_of_a_drained_server_starts_when_it_is_resumed() {
    let mut director = after_failure("", reset_after(30));
    director.play(Step::Drain(1, Some(DrainMode::Graceful)), None);
    assert_eq!(weights_after(&mut director, 60), IDLE);

    director.play(Step::Drain(1, None), None);
    assert_eq!(weights_after(&mut director, 29), IDLE);
    assert_eq!(weights_after(&mut director, 1), REMOVED);
}

#[test]
fn timer_runs_for_an_evacuated_or_sticky_server_but_not_in_a_roll() {
    let server = Drained::Host([10, 0, 0, 1].into());
    let drained = DrainList::default().with(server, DrainMode::Graceful);
    let (mut evacuated, mut rolled) = (drained.clone(), DrainList::default());
    evacuated.finish_evacuation(server);
    rolled.add_for_roll(server);

    for (lines, drains, expected) in
        [("", &evacuated, REMOVED), (STICKY, &drained, REMOVED), ("", &rolled, IDLE), (STICKY, &rolled, IDLE)]
    {
        let mut director = after_failure(lines, reset_after(30));
        for list in [&drained, drains] {
            director.monitor.set_drains(list.clone(), director.now);
            director.write_changes();
        }
        assert_eq!(weights_after(&mut director, 29), IDLE, "{lines}, {drains:?}");
        assert_eq!(weights_after(&mut director, 1), expected, "{lines}, {drains:?}");
    }
}

#[test]
fn sticky_server_leaves_early_if_its_clients_cannot_be_moved() {
    let mut director = after_failure(STICKY, reset_after(30));
    let failed = director.monitor.unhealthy_servers(false).failed;
    assert_eq!(failed.len(), 1);

    director.monitor.end_grace_periods(&failed, removal(true), director.now);
    assert_eq!(weights_after(&mut director, 1), REMOVED);
    assert!(director.monitor.unhealthy_servers(false).failed.is_empty());

    let inhibited = after_failure(&format!("{STICKY}\ninhibit_on_failure"), reset_after(30));
    assert!(inhibited.monitor.unhealthy_servers(false).failed.is_empty());
}

#[test]
fn server_with_its_own_weight_0_stays_listed_and_returns_once_its_clients_are_gone() {
    for (lines, time) in [("", Some(30)), ("", Some(0)), ("", None), ("protocol UDP", Some(30))] {
        let text = three_servers(lines).replacen("weight 10", "weight 0", 1);
        let reset_after = time.map(Duration::from_secs).into();
        let options = Options { parks_idle_servers: true, reset_after, ..self::reset_after(0) };
        let mut director = Director::start(&text, options, Mode::Alone);
        director.play(refusal(), None);
        assert_eq!(weights_after(&mut director, 60), IDLE, "{lines}, {time:?}");

        let parked = director.monitor.unhealthy_servers(false).parked;
        for (flushes, absence) in [(true, 0), (false, 99)] {
            director.monitor.end_grace_periods(&parked, removal(flushes), director.now);
            director.write_changes();
            assert_eq!(weights_after(&mut director, absence), REMOVED);
            assert_eq!(weights_after(&mut director, 1), IDLE);
        }
        assert_eq!(director.monitor.deadline(), None);
    }
}

#[test]
fn hashed_server_with_weight_0_does_not_return_without_the_option() {
    let text = three_servers("lb_algo sh").replacen("weight 10", "weight 0", 1);
    let options = Options { parks_idle_servers: true, reset_after: None.into(), ..reset_after(0) };
    let mut director = Director::start(&text, options, Mode::Alone);
    director.play(refusal(), None);
    assert_eq!(director.weights(), IDLE);

    let overdue = director.monitor.unhealthy_servers(false).briefly_parked;
    director.monitor.end_grace_periods(&overdue, removal(false), director.now);

    assert_eq!(weights_after(&mut director, 200), REMOVED);
}

#[test]
fn kept_server_stays() {
    let mut director = Director::start(&three_servers(""), reset_after(30), Mode::Alone);
    for other in [2, 3] {
        director.play(Step::Drain(other, Some(DrainMode::Now)), None);
    }
    director.play(refusal(), None);
    assert_eq!(weights_after(&mut director, 60), [10]);
}
