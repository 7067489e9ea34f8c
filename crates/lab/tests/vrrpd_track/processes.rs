//! Tracked processes.

use lab::SECONDS;
use lab::fixtures::vrrp_routers::Program;

use crate::scenario::{GLOBALS, Scenario, both, instance};

#[test]
fn missing_unweighted_process_faults() {
    let process = "vrrp_track_process p {\n process no-such-program\n}\n";
    let file = [
        GLOBALS,
        process,
        &instance("A", 51, 100, "track_process {\n p\n }"),
        &instance("B", 52, 100, "track_process {\n p weight 1\n }"),
    ]
    .concat();
    both(&file, |s| {
        s.until("A", "FAULT 100");
        s.until("B", "MASTER 100");
    });
}

/// keepalived tracks processes only in the initial network namespace, so this runs with vrrpd only.
#[test]
fn process_start_and_exit_are_detected() {
    let process = "vrrp_track_process p {\n process tracked\n weight 40\n quorum 2\n}\n\
                   vrrp_track_process q {\n process tracked\n weight 0\n quorum 1\n terminate_delay 1\n}\n";
    let file = [
        GLOBALS,
        process,
        &instance("A", 51, 100, "track_process {\n p\n }"),
        &instance("B", 52, 100, "track_process {\n q\n }"),
    ]
    .concat();
    let s = Scenario::start(Program::Vrrpd, &file, |host| {
        host.ok("cp /bin/sleep /run/tracked");
    });
    s.until("A", "MASTER 100");
    s.until("B", "FAULT 100");
    let first = s.host.spawn("/run/tracked 1000");
    s.until("B", "MASTER 100");
    let second = s.host.spawn("/run/tracked 1000");
    s.until("A", "MASTER_PRIORITY 140");
    let killed = lvs_core::sys::clock::now();
    second.kill();
    s.until("A", "MASTER_PRIORITY 100");
    first.kill();
    s.until("B", "FAULT 100");
    assert!(lvs_core::sys::clock::now() - killed >= SECONDS, "terminate_delay postpones the fault");
    assert_eq!(s.states("A"), ["BACKUP 100", "MASTER 100", "MASTER_PRIORITY 140", "MASTER_PRIORITY 100"]);
}
