//! Every peak ends once a server has carried its share of the clients for 20 seconds.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;
use crate::control::spare_capacity::has_quorum_apart_from_rolls;

/// Lets this many consecutive attempts of a server time out.
fn miss(fixture: &mut Fixture, host: &str, count: usize) {
    fixture.outcomes(host, &vec![Outcome::Fail(Reason::SlowPage); count]);
}

#[test]
fn one_server_ends_a_peak_after_twenty_seconds() {
    let mut fixture = in_peak(4);
    assert_eq!(run(&mut fixture, 17, "sss."), "1 2 3 4");
    assert!(is_overloaded(&fixture));
    assert_eq!(run(&mut fixture, 5, "sss."), "4");
    assert!(!is_overloaded(&fixture));
}

#[test]
fn slow_servers_outlast_the_peak_until_they_miss_a_patient_check() {
    let mut fixture = in_peak(4);
    assert_eq!(run(&mut fixture, 22, "wws."), "1 2 4");
    assert!(!is_overloaded(&fixture));
    assert_stays(&mut fixture, "wws.", "1 2 4");

    assert_eq!(run(&mut fixture, 3, "wsw."), "1 4");
}

#[test]
fn slow_servers_leave_once_half_have_recovered() {
    let mut fixture = in_peak(4);
    assert_eq!(run(&mut fixture, 30, "www."), "1 2 3 4");
    assert_eq!(run(&mut fixture, 13, "ww.."), "3 4");
}

#[test]
fn only_a_timed_out_retry_restarts_the_recovery() {
    for (misses, expected) in [(1, "4"), (2, "1 2 3 4")] {
        let mut fixture = in_peak(4);
        run(&mut fixture, 10, "sss.");
        miss(&mut fixture, "10.0.0.4", misses);
        assert_eq!(run(&mut fixture, 15, "sss."), expected, "{misses} misses");
    }
}

#[test]
fn full_backlogs_do_not_end_a_peak() {
    let mut fixture = in_peak(4);
    run(&mut fixture, 30, "xxxx");
    run(&mut fixture, 3, "xxx.");
    assert!(is_overloaded(&fixture));
}

#[derive(Clone, Debug)]
enum Step {
    Run { seconds: u64, pattern: String },
    Drain(String),
    Reload { weights: Vec<u32> },
    Restart,
}

fn any_step() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => (1..25u64, "ssss|[.s]{4}|[.serx]{4}").prop_map(|(seconds, pattern)| Step::Run { seconds, pattern }),
        1 => r"(10\.0\.0\.[1-4]( now)?)?".prop_map(Step::Drain),
        1 => prop::collection::vec(0..3u32, 1..=4).prop_map(|weights| Step::Reload { weights }),
        1 => Just(Step::Restart),
    ]
}

/// Plays a history that begins with a peak, and then enables all four servers.
fn after(history: Vec<Step>) -> Fixture {
    let mut fixture = in_peak(4);
    let mut text = file(&[1; 4]);
    for step in history {
        match step {
            Step::Run { seconds, pattern } => {
                run(&mut fixture, seconds, &pattern);
            }
            Step::Drain(list) => {
                drain(&mut fixture, &list);
            }
            Step::Reload { weights } => {
                text = file(&weights);
                fixture.reload(&text);
            }
            Step::Restart => restart(&mut fixture, &text),
        }
    }
    fixture.reload(&file(&[1; 4]));
    drain(&mut fixture, "");
    fixture
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Default::default() })]

    #[test]
    fn server_that_serves_and_passes_ends_any_peak(
        history in prop::collection::vec(any_step(), 0..8),
        rounds in prop::collection::vec((r"\.(sss|[.serx]{3})", 0..=1usize), 10),
    ) {
        let mut fixture = after(history);
        while !fixture.monitor.is_passing(ServerId { vs: 0, rs: 0 }) {
            run(&mut fixture, 1, ".sss");
        }
        run(&mut fixture, 1, ".sss");
        let end = fixture.now + Duration::from_secs(20);
        for (pattern, misses) in rounds {
            if fixture.now < end {
                miss(&mut fixture, "10.0.0.1", misses);
                run(&mut fixture, 2, &pattern);
            }
        }
        let service = &fixture.monitor.services()[0];
        prop_assert!(!service.is_in_peak() && !service.has_kept_server(), "{:#?}", fixture.log);
        // These two conditions restore the director's priority.
        prop_assert!(!service.is_overloaded() && has_quorum_apart_from_rolls(&fixture.monitor, service));
    }
}
