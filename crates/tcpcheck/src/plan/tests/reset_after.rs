//! `--reset-after`. Each step takes one second.

use super::*;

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
        assert_eq!(director.cycle.planner.deadline(), None);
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
fn only_the_default_time_is_0_for_a_server_that_an_agent_rejects() {
    let rejection = Reason::Answer("HTTP status 503".to_owned());
    for (port, reason, has_default_reset, expected) in [
        (9200, rejection.clone(), true, REMOVED),
        (9200, rejection.clone(), false, IDLE),
        (9200, Reason::Refused, true, IDLE),
        (9200, Reason::TimedOut, true, IDLE),
        (80, rejection, true, IDLE),
    ] {
        let text = three_servers("").replace("retry 0", &format!("retry 0\nconnect_port {port}"));
        let mut director =
            Director::start(&text, Options { has_default_reset, ..reset_after(30) }, Mode::Alone);
        director.play(Step::Outcome(0, Outcome::Fail(reason.clone())), None);
        assert_eq!(director.weights(), expected, "{port}, {reason:?}, {has_default_reset}");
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
fn timer_runs_for_a_sticky_server_during_its_evacuation() {
    let mut director = after_failure(STICKY, reset_after(30));
    director.cycle.moves.has_command = true;
    director.cycle.moves.evacuating.insert(Drained::Host([10, 0, 0, 1].into()));
    director.play(Step::Drain(1, Some(DrainMode::Graceful)), None);

    assert_eq!(weights_after(&mut director, 29), IDLE);
    assert_eq!(weights_after(&mut director, 1), REMOVED);
}

#[test]
fn sticky_server_leaves_early_if_its_clients_cannot_be_moved() {
    for (inhibit, expected) in [("", REMOVED), ("inhibit_on_failure", IDLE)] {
        let mut director = after_failure(&format!("{STICKY}\n{inhibit}"), reset_after(30));
        director.cycle.host.template = Control::Off;
        assert_eq!(weights_after(&mut director, 1), expected, "{inhibit}");
    }
}

/// Returns a director with a running table, whose first server has weight 0 in it.
fn with_own_weight_0(lines: &str, seconds: Option<u64>) -> Director {
    let text = three_servers(lines).replacen("weight 10", "weight 0", 1);
    let times = seconds.map(Duration::from_secs).into();
    Director::start(&text, Options { is_editable: true, reset_after: times, ..reset_after(0) }, Mode::Alone)
}

#[test]
fn server_with_its_own_weight_0_stays_listed_while_it_has_no_clients() {
    for (lines, time) in [("", Some(30)), ("", Some(0)), ("", None), ("protocol UDP", Some(30))] {
        let mut director = with_own_weight_0(lines, time);
        director.play(refusal(), None);
        for _ in 0..60 {
            assert_eq!(weights_after(&mut director, 1), IDLE, "{lines}, {time:?}");
        }
    }
}

#[test]
fn server_with_its_own_weight_0_leaves_after_its_time_and_returns_once_its_clients_are_gone() {
    for lines in ["", STICKY] {
        let mut director = with_own_weight_0(lines, Some(30));
        director.set_clients(1, SESSIONS);
        director.play(refusal(), None);
        assert_eq!(weights_after(&mut director, 29), IDLE, "{lines}");
        assert_eq!(weights_after(&mut director, 1), REMOVED, "{lines}");

        for _ in 0..60 {
            assert_eq!(weights_after(&mut director, 1), IDLE, "{lines}");
            assert!(!director.cycle.sysctls.nodest && !director.cycle.sysctls.template, "{lines}");
        }
    }
}

#[test]
fn server_with_its_own_weight_0_does_not_return_to_clients_that_the_kernel_has_kept() {
    for (time, can_flush) in [(None, true), (Some(30), false)] {
        let mut director = with_own_weight_0("lb_algo sh", time);
        director.cycle.host.can_flush = can_flush;
        director.set_clients(1, SESSIONS);
        director.play(refusal(), None);
        assert_eq!(weights_after(&mut director, 30), REMOVED, "{time:?}");
        assert_eq!(weights_after(&mut director, 60), REMOVED, "{time:?}");
    }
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
