//! An admin's jobs with fixed seeds. `scripts/soak jobs` plays more of them.

use lab::storm::check::Invariant;
use lab::storm::plan::{JOB_INCIDENTS, Mode, generate};
use lab::storm::play::{CONVERGENCE_TIMEOUT, run};

/// Together, these seeds have both kinds of configuration and most kinds of jobs.
const SEEDS: &[u64] = &[7, 8, 9, 11, 13, 32, 37, 90];

/// Plays commands that the ledger does not record, and asserts that they break these promises.
fn assert_breaks(schedule: &str, promises: &[Invariant]) {
    let report = run(&schedule.parse().expect("a valid schedule"), CONVERGENCE_TIMEOUT);
    for promise in promises {
        let is_broken = report.violations.iter().any(|violation| violation.invariant == *promise);
        assert!(is_broken, "'{promise}' has held:\n{}", report.log);
    }
}

#[test]
fn fixed_seeds_keep_every_promise() {
    for &seed in SEEDS {
        let schedule = generate(Mode::Jobs, seed, JOB_INCIDENTS);
        let report = run(&schedule, CONVERGENCE_TIMEOUT);
        assert_eq!(report.violations, [], "scripts/soak replay '{schedule}'\n{}", report.log);
    }
}

#[test]
fn commands_of_a_second_admin_break_the_promises_to_the_first() {
    assert_breaks(
        "jobs=1 layout=rules sticky=1; 0 shell d1 tcpcheck drain --now 10.0.0.22; 1 job roll succeeds s2; \
         0 shell d2 tcpcheck drain 10.0.0.23; 0 shell d2 sysctl -w net.ipv4.vs.expire_nodest_conn=1",
        &[Invariant::Intent, Invariant::History, Invariant::Supported, Invariant::Sysctls],
    );
}

#[test]
fn faults_that_nobody_has_recorded_break_the_promises_to_the_clients() {
    assert_breaks(
        "jobs=1 layout=rules sticky=1; 0 shell d1 ipvsctl -d -t 10.0.0.100:81 -r 10.0.0.22; \
         0 shell s3 ip address flush dev lo",
        &[Invariant::Sticky, Invariant::Lossless, Invariant::Stranded],
    );
}
