//! Tests of the check state machine with a simulated clock.

use proptest::prelude::*;

use super::*;
use crate::checks::hold_down::HoldDown;
use crate::checks::outcome::Reason;

const S: u64 = 1_000_000_000;

fn at(seconds: f64) -> Time {
    Time::from_nanos((seconds * S as f64) as u64)
}

fn secs(n: u64) -> Duration {
    Duration::from_secs(n)
}

/// Returns a typical schedule: delay_loop 6, connect_timeout 10, nb_get_retry 3, delay_before_retry 3.
fn typical_schedule() -> Schedule {
    Schedule {
        interval: secs(6),
        timeout: secs(10),
        retries: 3,
        retry_delay: secs(3),
        warmup: secs(0),
        jitter_percent: 0,
        ..Schedule::default()
    }
}

fn pass() -> Outcome {
    Outcome::pass(Duration::from_millis(1))
}

fn fail() -> Outcome {
    Outcome::Fail(Reason::Refused)
}

/// Records each outcome at its due time. Returns the verdicts with their times in seconds.
fn run(state: &mut CheckState, outcomes: impl IntoIterator<Item = Outcome>) -> Vec<(f64, Verdict)> {
    let mut verdicts = Vec::new();
    for outcome in outcomes {
        let now = state.due();
        if let Some(v) = state.observe(&outcome, now) {
            verdicts.push((now.as_nanos() as f64 / S as f64, v));
        }
    }
    verdicts
}

#[test]
fn new_server_goes_down_on_first_failure() {
    let mut c = CheckState::new(Arc::new(typical_schedule()), InitialState::Assumed, 1, at(0.0));
    assert_eq!(run(&mut c, [fail()]), [(0.0, Verdict::Down)]);
}

#[test]
fn server_that_passed_gets_all_retries() {
    let mut c = CheckState::new(Arc::new(typical_schedule()), InitialState::Assumed, 1, at(0.0));
    assert_eq!(run(&mut c, [pass(), fail(), fail(), fail()]), []);
    // The attempt at 0 s passes, the one at 6 s fails, and three retries follow 3 s apart.
    assert_eq!(run(&mut c, [fail()]), [(15.0, Verdict::Down)]);
    assert_eq!(c.failures(), 4);
}

#[test]
fn server_in_table_keeps_retries_after_restart() {
    let mut c = CheckState::new(Arc::new(typical_schedule()), InitialState::Alive, 1, at(0.0));
    assert_eq!(run(&mut c, [fail(), fail(), fail()]), []);
    assert_eq!(run(&mut c, [fail()]), [(9.0, Verdict::Down)]);
}

#[test]
fn alpha_server_reports_first_failure() {
    let mut c = CheckState::new(Arc::new(typical_schedule()), InitialState::Unproven, 1, at(0.0));
    assert!(!c.is_up());
    assert_eq!(run(&mut c, [fail()]), [(0.0, Verdict::Down)]);
    assert_eq!(run(&mut c, [fail(), pass()]), [(12.0, Verdict::Up)]);
    let mut c = CheckState::new(Arc::new(typical_schedule()), InitialState::Unproven, 1, at(0.0));
    assert_eq!(run(&mut c, [pass()]), [(0.0, Verdict::Up)]);
}

#[test]
fn retries_start_early_only_if_they_span_a_delay_loop() {
    let removal = |schedule| {
        let mut c = CheckState::new(Arc::new(schedule), InitialState::Assumed, 1, at(0.0));
        assert!(!c.start_retries_early(at(0.0)), "the first attempt has no retries");
        run(&mut c, [pass()]);
        c.start_retries_early(at(1.0));
        run(&mut c, vec![fail(); 4])[0].0
    };
    assert_eq!(removal(typical_schedule()), 1.0 + 9.0);
    assert_eq!(removal(Schedule { retries: 2, ..typical_schedule() }), 1.0 + 6.0);
    assert_eq!(removal(Schedule { retries: 1, ..typical_schedule() }), 6.0 + 3.0);
    assert_eq!(removal(Schedule { retries: 0, ..typical_schedule() }), 6.0);
}

#[test]
fn one_pass_resets_failure_count() {
    let mut c = CheckState::new(Arc::new(typical_schedule()), InitialState::Alive, 1, at(0.0));
    let outcomes = [fail(), fail(), fail(), pass(), fail(), fail(), fail(), pass()];
    assert_eq!(run(&mut c, outcomes), []);
}

#[test]
fn down_server_is_checked_every_delay_loop() {
    let mut c = CheckState::new(Arc::new(typical_schedule()), InitialState::Dead, 1, at(0.0));
    assert_eq!(run(&mut c, [fail(), fail(), pass()]), [(12.0, Verdict::Up)]);
    let slow = Schedule { interval: secs(2), ..typical_schedule() };
    let mut c = CheckState::new(Arc::new(slow), InitialState::Dead, 1, at(0.0));
    assert_eq!(run(&mut c, [fail(), fail(), pass()]), [(4.0, Verdict::Up)]);
}

#[test]
fn rise_requires_consecutive_passes() {
    let mut c =
        CheckState::new(Arc::new(Schedule { rise: 3, ..typical_schedule() }), InitialState::Dead, 1, at(0.0));
    assert_eq!(run(&mut c, [pass(), pass(), fail(), pass(), pass()]), []);
    assert_eq!(run(&mut c, [pass()]), [(30.0, Verdict::Up)]);
}

#[test]
fn slow_response_does_not_stretch_interval() {
    let mut c = CheckState::new(Arc::new(typical_schedule()), InitialState::Alive, 1, at(0.0));
    c.observe(&pass(), at(2.5));
    assert_eq!(c.due(), at(6.0));
    // After an attempt overruns its interval, the schedule restarts without a catch-up burst.
    c.observe(&pass(), at(14.0));
    assert_eq!(c.due(), at(20.0));
}

#[test]
fn retry_delay_counts_from_end_of_attempt() {
    let mut c = CheckState::new(Arc::new(typical_schedule()), InitialState::Alive, 1, at(0.0));
    c.observe(&Outcome::Fail(Reason::TimedOut), at(10.0));
    assert_eq!(c.due(), at(13.0));
}

#[test]
fn local_resource_error_is_not_a_failure() {
    let mut c = CheckState::new(Arc::new(typical_schedule()), InitialState::Assumed, 1, at(0.0));
    let none = Outcome::from_errno(24);
    assert_eq!(none, Outcome::Unknown(Reason::Errno(24)));
    assert_eq!(run(&mut c, vec![none; 20]), []);
    assert!(c.is_up());
    assert_eq!(Outcome::from_errno(113), Outcome::Fail(Reason::Unreachable));
    assert_eq!(Outcome::from_errno(99), Outcome::Fail(Reason::Source));
}

#[test]
fn hold_down_doubles_and_resets_after_stable_period() {
    let hold = Some(HoldDown { base: secs(30), max: secs(100) });
    let schedule = Schedule { retries: 0, hold_down: hold, ..typical_schedule() };
    let mut c = CheckState::new(Arc::new(schedule), InitialState::Alive, 1, at(0.0));
    let mut waits = Vec::new();
    for _ in 0..5 {
        run(&mut c, [fail()]);
        let first_pass = c.due();
        while !c.is_up() {
            run(&mut c, [pass()]);
        }
        waits.push(c.changed.since(first_pass).as_secs());
    }
    assert_eq!(waits, [0, 30, 60, 102, 102]);
    // The server stays up for longer than `max`, so the next outage counts as the first.
    run(&mut c, vec![pass(); 20]);
    run(&mut c, [fail()]);
    assert_eq!(run(&mut c, [pass()]).len(), 1);
}

#[test]
fn failure_restarts_hold_down() {
    let hold = Some(HoldDown { base: secs(12), max: secs(12) });
    let mut c = CheckState::new(
        Arc::new(Schedule { retries: 0, hold_down: hold, ..typical_schedule() }),
        InitialState::Alive,
        1,
        at(0.0),
    );
    run(&mut c, [fail(), pass(), fail()]);
    // The hold-down is reported once per outage, with the full remaining time.
    let hold_reported = run(&mut c, [pass(), pass(), fail(), pass(), pass()]);
    assert_eq!(hold_reported.into_iter().map(|(_, v)| v).collect::<Vec<_>>(), [Verdict::Held(secs(12))]);
    // A server that is down is checked every 6 s.
    assert_eq!(c.held_down(c.due()), None);
    let a_second_before = Time::from_nanos(c.due().as_nanos() - S);
    assert_eq!(c.held_down(a_second_before), Some(secs(1)));
    assert_eq!(run(&mut c, [pass()]).len(), 1);
    assert_eq!(c.held_down(a_second_before), None);
}

#[test]
fn reload_keeps_state_and_applies_shorter_interval() {
    let mut c = CheckState::new(
        Arc::new(Schedule { interval: secs(600), ..typical_schedule() }),
        InitialState::Alive,
        1,
        at(0.0),
    );
    run(&mut c, [pass(), fail()]);
    c.reschedule(Arc::new(typical_schedule()), at(601.0));
    assert_eq!(c.failures(), 1);
    assert!(c.due() <= at(607.0));
    assert_eq!(run(&mut c, [fail(), fail(), fail()]).len(), 1);
}

#[test]
fn first_attempts_spread_over_warmup() {
    let schedule = Schedule { warmup: secs(6), ..typical_schedule() };
    let due = |seed| CheckState::new(Arc::new(schedule), InitialState::Assumed, seed, at(0.0)).due();
    let moments: Vec<_> = (0..600).map(due).collect();
    for sixth in 0..6 {
        let (from, to) = (at(f64::from(sixth)), at(f64::from(sixth) + 1.0));
        let n = moments.iter().filter(|t| (from..to).contains(t)).count();
        assert!((60..140).contains(&n), "{n} of 600 in second {sixth}");
    }
    // A server that is down waits at most delay_before_retry.
    assert!(
        (0..100).all(|s| CheckState::new(Arc::new(schedule), InitialState::Dead, s, at(0.0)).due() < at(3.0))
    );
}

#[test]
fn jitter_is_early_never_late() {
    let mut c = CheckState::new(
        Arc::new(Schedule { jitter_percent: 5, ..typical_schedule() }),
        InitialState::Alive,
        7,
        at(0.0),
    );
    let mut gaps = Vec::new();
    for _ in 0..200 {
        let before = c.due();
        run(&mut c, [pass()]);
        gaps.push(c.due().since(before).as_secs_f64());
    }
    assert!(gaps.iter().all(|g| (5.69..=6.0).contains(g)), "{gaps:?}");
    assert!(gaps.iter().any(|g| *g < 5.8) && gaps.iter().any(|g| *g > 5.9));
}

fn schedules() -> impl Strategy<Value = Schedule> {
    (0u64..100_000, 0u32..5, 0u64..100_000, 0u32..5, 0u8..=100, proptest::option::of(0u64..1000)).prop_map(
        |(interval, retries, delay, rise, jitter_percent, hold)| Schedule {
            interval: Duration::from_millis(interval),
            retries,
            retry_delay: Duration::from_millis(delay),
            rise,
            jitter_percent,
            hold_down: hold.map(|s| HoldDown { base: secs(s), max: secs(2 * s) }),
            ..Schedule::default()
        },
    )
}

proptest! {
    #[test]
    fn never_busy_loops_and_verdicts_alternate(
        schedule in schedules(),
        outcomes in proptest::collection::vec((0u8..3, 0u64..20_000), 1..200),
        known in 0u8..3,
    ) {
        let known = [InitialState::Assumed, InitialState::Alive, InitialState::Dead][known as usize];
        let mut c = CheckState::new(Arc::new(schedule), known, 3, Time::ZERO);
        let mut up = c.is_up();
        for (kind, took) in outcomes {
            let now = c.due() + Duration::from_millis(took);
            let outcome = [pass(), fail(), Outcome::from_errno(24)][kind as usize].clone();
            match c.observe(&outcome, now) {
                Some(Verdict::Up) => { prop_assert!(!up); up = true; }
                Some(Verdict::Down) => { prop_assert!(up); up = false; }
                Some(Verdict::Held(_)) | None => {}
            }
            prop_assert_eq!(c.is_up(), up);
            let retrying = up && c.failures() > 0;
            prop_assert!(retrying || c.due() > now, "no pause after {kind}");
            prop_assert!(c.due().since(now) <= schedule.interval.max(schedule.retry_delay).max(Duration::from_millis(10)));
        }
    }

    #[test]
    fn failed_server_is_removed_within_documented_time(phase in 0f64..6.0, seed in any::<u64>()) {
        let schedule = Schedule { jitter_percent: 5, warmup: secs(6), ..typical_schedule() };
        let mut c = CheckState::new(Arc::new(schedule), InitialState::Assumed, seed, Time::ZERO);
        let death = at(20.0 + phase);
        loop {
            let now = c.due();
            let outcome = if now < death { pass() } else { fail() };
            if c.observe(&outcome, now).is_some() {
                prop_assert!(now.since(death) <= schedule.removal_if_refused());
                break;
            }
        }
    }
}
