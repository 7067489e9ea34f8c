//! A property test: every change that affects a virtual server marks it for the next table update.

use lvs_core::compatibility::Compatibility;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

use super::random_steps::{Step, any_step, file};
use super::*;
use crate::config::options::{FailOpen, Via};

fn play(fixture: &mut Fixture, step: Step) {
    fixture.now = fixture.now + Duration::from_secs(1);
    let table = fixture.cycle.reconciler.table();
    let unused = |key: &ServiceKey| !table.services.contains_key(key);
    random_steps::play(&mut fixture.monitor, step, unused, fixture.now);
}

fn compare_with_settling_all(text: &str, steps: Vec<Step>, options: &Options) -> Result<(), TestCaseError> {
    let [mut marked, mut all] = [(); 2].map(|()| Fixture::start(text, &Table::default(), options.clone()));
    for step in steps {
        play(&mut marked, step.clone());
        play(&mut all, step);
        all.monitor.services.mark_all();
        marked.flush();
        all.flush();
        prop_assert_eq!(marked.table(), all.table());
        prop_assert_eq!(&marked.log, &all.log);
    }
    Ok(())
}

#[test]
fn slow_last_server_that_then_refuses_is_settled_at_once() {
    let text = service("10.0.0.100 80", "", &[server("10.0.0.1 80", "")]);
    let outcomes = [pass(), Outcome::Fail(Reason::SlowPage), Outcome::Fail(Reason::Refused)];
    let steps = outcomes.into_iter().map(|outcome| Step::Outcome(0, outcome)).chain([Step::Wait]);
    let options = Options { keeps_last_server: true, fail_open: FailOpen::On, ..Options::default() };

    compare_with_settling_all(&text, steps.collect(), &options).unwrap();
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Default::default() })]

    #[test]
    fn settling_the_marked_services_equals_settling_all(
        text in file(),
        steps in prop::collection::vec(any_step(), 1..80),
        brake_percent in prop::option::of(Just(25)),
        keeps_last_server in any::<bool>(),
        fail_open in select(&[FailOpen::Off, FailOpen::On]),
        via in select(vec![Via::Rip, Via::Vip]),
        slow_start in prop::option::of(Just(Duration::from_secs(10))),
        compatibility in select(vec![Compatibility::default(), Compatibility::Keepalived]),
    ) {
        let options = Options { brake_percent, keeps_last_server, slow_start, compatibility, ..Options::default() };
        let fail_open = if keeps_last_server { fail_open } else { FailOpen::Unavailable };
        let options = Options { via, fail_open, may_ignore_probes: keeps_last_server, ..options };
        compare_with_settling_all(&text, steps, &options)?;
    }

    #[test]
    fn overdue_checks_mark_the_services_that_they_affect(
        text in file(),
        steps in prop::collection::vec(prop_oneof![3 => any_step(), 1 => (0..6u32).prop_map(Step::Delay)], 1..80),
    ) {
        let suspect_after = Some(Duration::from_millis(500)).into();
        compare_with_settling_all(&text, steps, &Options { suspect_after, ..Options::default() })?;
    }
}
