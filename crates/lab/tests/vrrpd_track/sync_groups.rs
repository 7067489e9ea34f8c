//! Sync groups: joint transitions, and the weights of tracked objects.

use lab::fixtures::vrrp_routers::Program;

use crate::notify;
use crate::scenario::{GLOBALS, Scenario, both, instance, instance_on};

/// Returns the notify script calls for `name`, in order of completion.
fn calls(scenario: &Scenario, name: &str) -> Vec<String> {
    let own = format!("{name} ");
    scenario.script_calls().iter().filter_map(|l| l.strip_prefix(&own).map(str::to_owned)).collect()
}

#[test]
fn sync_group_moves_together_and_notifies_in_order() {
    let group = format!("vrrp_sync_group G {{\n group {{\n A\n B\n }}\n {}\n}}\n", notify("G"));
    let file = [
        GLOBALS.to_owned(),
        group,
        instance("A", 51, 150, &notify("A")),
        instance_on("ens224", "B", 52, 100, &notify("B")),
    ]
    .concat();
    let states = ["BACKUP", "MASTER", "FAULT", "BACKUP", "MASTER", "STOP"];
    let names = [("A", "INSTANCE", 150), ("B", "INSTANCE", 100), ("G", "GROUP", 0)];
    both(&file, |s| {
        // Each state runs two scripts. Wait for them, so that the shutdown does not kill one.
        let wait_for_scripts = |count: usize| {
            s.wait("the scripts", || names.iter().all(|(name, ..)| calls(s, name).len() >= 2 * count));
        };
        s.until("G", "MASTER 0");
        wait_for_scripts(2);
        s.host.ok("ip link set ens224 down");
        s.until("G", "FAULT 0");
        wait_for_scripts(3);
        assert!(
            !s.host.ok("ip -o address").contains("192.168.15.51"),
            "the healthy member also releases its VIP"
        );
        s.host.ok("ip link set ens224 up");
        s.until("G", "MASTER 0");
        wait_for_scripts(5);
        s.stop("G", "STOP 0");
        // keepalived kills scripts that are still running when it exits.
        let guaranteed_states = if s.program == Program::Keepalived { 5 } else { 6 };
        wait_for_scripts(guaranteed_states);
        for (name, kind, priority) in names {
            let wanted: Vec<_> = states.iter().map(|state| format!("{state} {priority}")).collect();
            assert_eq!(s.states(name), wanted, "{:?}: FIFO notifications for {name}", s.program);
            let calls_for_state =
                |state: &&str| [state.to_lowercase(), format!("any {kind} {name} {state} {priority}")];
            let mut wanted: Vec<_> = states[..guaranteed_states].iter().flat_map(calls_for_state).collect();
            let mut script_calls = calls(s, name);
            script_calls.truncate(wanted.len());
            if s.program == Program::Keepalived {
                // keepalived starts both scripts at once, so their order varies.
                wanted.sort();
                script_calls.sort();
            }
            assert_eq!(script_calls, wanted, "{:?}: notify script calls for {name}", s.program);
        }
    });
}

#[test]
fn group_weights_apply_and_member_weights_do_not() {
    let chk = "vrrp_script bad {\n script /bin/false\n interval 1\n timeout 20\n weight -20\n}\n";
    let groups = "vrrp_sync_group G {\n group {\n A\n B\n }\n}\n\
                  vrrp_sync_group H {\n group {\n C\n D\n }\n track_script {\n bad\n }\n}\n";
    let file = [
        GLOBALS,
        chk,
        groups,
        &instance("A", 51, 150, "track_script {\n bad\n }"),
        &instance("B", 52, 100, ""),
        &instance("C", 53, 150, ""),
        &instance("D", 54, 100, ""),
    ]
    .concat();
    both(&file, |s| {
        for (name, priority) in [("A", 150), ("B", 100), ("C", 130), ("D", 80)] {
            s.until_master(name, priority);
        }
        assert_eq!(s.states("G").last().map(String::as_str), Some("MASTER 0"));
    });
}

#[test]
fn weights_of_interfaces_and_processes_count_in_group() {
    let file = [
        GLOBALS,
        "vrrp_track_process p {\n process not-running\n}\nvrrp_sync_group G {\n group {\n A\n B\n }\n}\n",
        &instance("A", 51, 100, "track_interface {\n ens224 weight -30\n }"),
        &instance("B", 52, 100, "track_process {\n p weight -20\n }"),
    ]
    .concat();
    both(&file, |s| {
        s.until_master("A", 100);
        s.until_master("B", 80);
        s.host.ok("ip link set ens224 down");
        s.until_master("A", 70);
    });
}

#[test]
fn file_weight_is_ignored_in_group() {
    let file = [
        GLOBALS,
        "track_file f {\n file /run/f\n init_file 0 overwrite\n}\nvrrp_sync_group G {\n group {\n A\n B\n }\n}\n",
        &instance("A", 51, 100, "track_file {\n f\n }"),
        &instance("B", 52, 100, ""),
    ]
    .concat();
    both(&file, |s| {
        s.until("G", "MASTER 0");
        s.host.write("/run/f", "9");
        s.until("G", "FAULT 0");
        s.host.write("/run/f", "0");
        s.until("G", "MASTER 0");
        if s.program == Program::Vrrpd {
            let log = s.daemon.log();
            assert!(
                log.contains("A is in vrrp_sync_group G, where this weight is ignored: f is tracked"),
                "{log}"
            );
        }
    });
}

#[test]
fn first_duplicate_name_wins() {
    let group = |members: &str| format!("vrrp_sync_group G {{\n group {{\n {members}\n }}\n}}\n");
    let file = [
        GLOBALS.to_owned(),
        group("A\n B"),
        instance("A", 51, 100, ""),
        instance("B", 52, 90, ""),
        instance("C", 53, 80, ""),
        group("C"),
        instance("A", 54, 70, ""),
    ]
    .concat();
    both(&file, |s| {
        for (name, state) in [("A", "MASTER 100"), ("B", "MASTER 90"), ("C", "MASTER 80"), ("G", "MASTER 0")]
        {
            s.until(name, state);
        }
        assert_eq!(s.states("A"), ["BACKUP 100", "MASTER 100"], "{:?}", s.program);
        assert!(!s.host.ok("ip -o address").contains("192.168.15.54"), "{:?}", s.program);
    });
}
