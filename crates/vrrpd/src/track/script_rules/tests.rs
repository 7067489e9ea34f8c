use nix::errno::Errno;
use proptest::prelude::*;

use super::*;

const SECOND: Duration = Duration::from_secs(1);

fn rules() -> ScriptRules {
    ScriptRules {
        interval: 2 * SECOND,
        timeout: 3 * SECOND,
        rise: 1,
        fall: 1,
        init_fail: false,
        must_succeed_first: false,
    }
}

fn at(millis: u64) -> Time {
    Time::from_nanos(millis * 1_000_000)
}

fn tick(check: &mut ScriptCheck, millis: u64) -> Vec<Action> {
    let mut out = Vec::new();
    check.tick(at(millis), &mut out);
    out
}

fn end(check: &mut ScriptCheck, outcome: Outcome) -> Vec<Action> {
    let mut out = Vec::new();
    check.ended(outcome, &mut out);
    out
}

/// Starts the next run when it is due and ends it with `status`.
fn run(check: &mut ScriptCheck, status: i32) -> Vec<Action> {
    let mut out = Vec::new();
    check.tick(check.deadline(), &mut out);
    assert_eq!(out, [Action::Start]);
    end(check, Outcome::Status(status))
}

#[test]
fn runs_immediately_and_then_at_a_fixed_interval() {
    let mut c = ScriptCheck::new(rules(), at(0));
    assert_eq!(tick(&mut c, 0), [Action::Start]);
    assert_eq!(end(&mut c, Outcome::Status(0)), [Action::Changed(TrackState::Up)]);
    assert_eq!(c.deadline(), at(2000));
    assert_eq!(tick(&mut c, 1999), []);
    assert_eq!(tick(&mut c, 2003), [Action::Start]);
    assert_eq!(end(&mut c, Outcome::Status(0)), []);
    assert_eq!(c.deadline(), at(4000), "a late start must not shift the schedule");
    assert_eq!(tick(&mut c, 60_000), [Action::Start], "missed runs are skipped");
    assert_eq!(c.deadline(), at(62_000));
}

#[test]
fn overdue_run_starts_when_the_previous_one_exits() {
    let mut c = ScriptCheck::new(rules(), at(0));
    tick(&mut c, 0);
    assert_eq!(tick(&mut c, 2000), []);
    assert_eq!(end(&mut c, Outcome::Status(0)), [Action::Changed(TrackState::Up)]);
    assert_eq!(tick(&mut c, 2500), [Action::Start]);
    assert_eq!(c.deadline(), at(4000), "the schedule is unchanged");
    assert_eq!(end(&mut c, Outcome::Status(0)), []);
    assert_eq!(tick(&mut c, 3000), [], "the overdue run starts only once");
}

#[test]
fn hanging_script_fails_once_per_interval() {
    let mut c = ScriptCheck::new(ScriptRules { timeout: 2 * SECOND, fall: 3, ..rules() }, at(0));
    run(&mut c, 0);
    assert_eq!(tick(&mut c, 2000), [Action::Start]);
    for (begin, actions) in [
        (4000, &[Action::Terminate][..]),
        (6000, &[Action::Terminate]),
        (8000, &[Action::Terminate, Action::Changed(TrackState::Down)]),
    ] {
        assert_eq!(tick(&mut c, begin), actions);
        assert_eq!(end(&mut c, Outcome::Signal(15)), []);
        assert_eq!(tick(&mut c, begin), [Action::Start]);
    }
}

#[test]
fn timeout_fails_the_run_and_sends_sigterm_then_sigkill() {
    let mut c = ScriptCheck::new(rules(), at(0));
    tick(&mut c, 0);
    tick(&mut c, 2000);
    assert_eq!(c.deadline(), at(3000));
    assert_eq!(tick(&mut c, 3000), [Action::Terminate, Action::Changed(TrackState::Down)]);
    assert_eq!(tick(&mut c, 4000), []);
    assert_eq!(tick(&mut c, 5000), [Action::Kill]);
    assert_eq!(tick(&mut c, 6000), [], "no new run starts while the killed one exists");
    assert_eq!(end(&mut c, Outcome::Signal(9)), [], "the run has been counted already");
    assert_eq!(tick(&mut c, 7000), [Action::Start]);
}

#[test]
fn rise_and_fall_apply_after_the_first_result() {
    let rules = ScriptRules { rise: 2, fall: 3, timeout: SECOND, ..rules() };
    for init_fail in [false, true] {
        let mut c = ScriptCheck::new(ScriptRules { init_fail, ..rules }, at(0));
        assert_eq!(run(&mut c, 0), [Action::Changed(TrackState::Up)]);
        assert_eq!(run(&mut c, 1), []);
        assert_eq!(run(&mut c, 1), []);
        assert_eq!(run(&mut c, 0), [], "a success resets the failure count");
        assert_eq!(run(&mut c, 1), []);
        assert_eq!(run(&mut c, 1), []);
        assert_eq!(run(&mut c, 1), [Action::Changed(TrackState::Down)]);
        assert_eq!(run(&mut c, 0), []);
        assert_eq!(run(&mut c, 0), [Action::Changed(TrackState::Up)]);
    }
    let mut c = ScriptCheck::new(rules, at(0));
    assert_eq!(run(&mut c, 1), [Action::Changed(TrackState::Down)]);
}

#[test]
fn init_fail_presumes_failure() {
    let mut c = ScriptCheck::new(ScriptRules { init_fail: true, ..rules() }, at(0));
    assert_eq!(c.state(), TrackState::Presumed);
    assert_eq!(run(&mut c, 1), [Action::Changed(TrackState::Down)]);
    assert_eq!(run(&mut c, 0), [Action::Changed(TrackState::Up)]);
}

#[test]
fn failures_may_count_only_after_the_first_success() {
    let mut c = ScriptCheck::new(ScriptRules { must_succeed_first: true, init_fail: true, ..rules() }, at(0));
    assert_eq!(run(&mut c, 1), [Action::Changed(TrackState::Doubtful)]);
    assert_eq!(run(&mut c, 1), []);
    assert_eq!(run(&mut c, 0), [Action::Changed(TrackState::Up)]);
    assert_eq!(run(&mut c, 1), [Action::Changed(TrackState::Down)]);
    c.restart(c.deadline());
    assert_eq!(run(&mut c, 1), [Action::Changed(TrackState::Doubtful)], "a new command must succeed too");
}

#[test]
fn start_failure_counts_as_a_success_only_if_the_script_has_never_run() {
    let mut c = ScriptCheck::new(rules(), at(0));
    tick(&mut c, 0);
    let outcome = Outcome::NotStarted("No such file".to_owned());
    assert_eq!(end(&mut c, outcome.clone()), [Action::Changed(TrackState::Up)]);
    assert_eq!(c.last(), Some(&outcome));
    run(&mut c, 0);
    tick(&mut c, 100_000);
    assert_eq!(end(&mut c, outcome), [Action::Changed(TrackState::Doubtful)]);
}

#[test]
fn resource_shortage_does_not_count_as_a_failed_run() {
    let mut c = ScriptCheck::new(rules(), at(0));
    let no_resources = || Outcome::from(RunResult::NotStarted(Errno::ENOSYS as i32));
    tick(&mut c, 0);
    assert_eq!(end(&mut c, no_resources()), [Action::Changed(TrackState::Off)], "instances must not wait");
    assert_eq!(c.last(), Some(&no_resources()));
    assert_eq!(run(&mut c, 0), [Action::Changed(TrackState::Up)]);
    for _ in 0..5 {
        tick(&mut c, 100_000);
        assert_eq!(end(&mut c, no_resources()), []);
    }
    assert_eq!(c.state(), TrackState::Up);
}

#[test]
fn reload_keeps_the_state_and_applies_a_shorter_interval() {
    let mut c = ScriptCheck::new(ScriptRules { interval: 60 * SECOND, ..rules() }, at(0));
    run(&mut c, 0);
    c.reload(rules(), at(10_000));
    assert_eq!((c.state(), c.deadline()), (TrackState::Up, at(12_000)));
}

#[test]
fn first_result_of_a_new_command_ignores_fall() {
    let mut c = ScriptCheck::new(ScriptRules { fall: 3, ..rules() }, at(0));
    run(&mut c, 0);
    tick(&mut c, 2000);
    c.restart(at(2500));
    assert_eq!((c.state(), c.deadline()), (TrackState::Up, at(2500)));
    assert_eq!(run(&mut c, 1), [Action::Changed(TrackState::Down)]);
}

#[derive(Clone, Debug)]
enum Event {
    Wait(u64),
    End(i32),
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![(0u64..5000).prop_map(Event::Wait), (0i32..2).prop_map(Event::End)]
}

proptest! {
    #[test]
    fn runs_never_overlap_and_only_real_changes_are_reported(
        rise in 1u32..4, fall in 1u32..4, events in proptest::collection::vec(event(), 0..80),
    ) {
        let mut c = ScriptCheck::new(ScriptRules { rise, fall, ..rules() }, at(0));
        let (mut now, mut running) = (0, false);
        let mut state = c.state();
        for e in std::iter::once(Event::Wait(0)).chain(events) {
            let mut out = Vec::new();
            match e {
                Event::Wait(millis) => { now += millis; c.tick(at(now), &mut out); }
                Event::End(status) if running => {
                    c.ended(Outcome::Status(status), &mut out);
                    c.tick(at(now), &mut out);
                    running = false;
                }
                Event::End(_) => (),
            }
            for action in out {
                match action {
                    Action::Start => { prop_assert!(!running); running = true; }
                    Action::Changed(to) => { prop_assert_ne!(to, state); state = to; }
                    Action::Terminate | Action::Kill => (),
                }
            }
            prop_assert_eq!(state, c.state());
            prop_assert!(c.deadline() > at(now), "the loop never spins");
        }
    }
}
