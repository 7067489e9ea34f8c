//! A drain outlasts failovers, reboots and partitions, and so does a resume.

use lab::fixtures::units;
use lab::{SECONDS, pause, wait};

use crate::cluster::{Director, Files, Network, ROUTER, TEMPLATE_SYSCTL, evacuation};

#[test]
fn evacuation_outlasts_the_loss_of_each_director_in_turn() {
    let network = Network::new();
    let [first, second] = network.pair(&Files::sticky());
    network.expect_servers(&["r1", "r2", "r3"]);

    let output = first.confirmed(&evacuation(1));
    assert!(output.stdout.contains("10.0.0.1 is evacuated on this director and on 10.0.0.102"), "{output}");
    second.daemons[0].wait_for_line("director 10.0.0.101 shares that 10.0.0.1 is evacuated", SECONDS);
    // A runbook from before the option repeats the command on the backup.
    second.confirmed(&evacuation(1));

    let first = first.power_cycle();
    second.wait_for_vip();
    network.expect_servers(&["r2", "r3"]);

    let first = first.start();
    first.expect_drains(&["r1"]);
    second.host.power_off();
    first.wait_for_vip();
    network.expect_servers(&["r2", "r3"]);
}

#[test]
fn backup_checks_a_server_that_is_down_as_soon_as_it_is_resumed() {
    let network = Network::new();
    let tcpcheck = Files::plain().tcpcheck.replace("--interval 1s", "--interval 60s");
    let [master, backup] = network.pair_of([&Files::plain(), &Files { tcpcheck, ..Files::plain() }]);
    master.wait_for_status("shared drains: with");
    master.confirmed("tcpcheck drain 10.0.0.1");
    network.servers[0].0.ok("ip address del 10.0.0.1/24 dev ens192");
    wait(200 * SECONDS, "the failure", || backup.count_down() == 1);
    network.servers[0].0.ok("ip address add 10.0.0.1/24 dev ens192");

    master.confirmed("tcpcheck resume 10.0.0.1 --wait 20s");

    wait(2 * SECONDS, "the recovery", || backup.count_down() == 0);
}

#[test]
fn rebooted_director_knows_the_drain_before_it_preempts() {
    let network = Network::new();
    let with_priority =
        |priority| Files { vrrpd: format!("{ROUTER} --priority {priority}"), ..Files::plain() };
    let [preferred, other] = network.pair_of([&with_priority(150), &with_priority(100)]);
    other.confirmed("tcpcheck drain 10.0.0.1");

    let preferred = preferred.power_cycle();
    other.wait_for_vip();
    let preferred = preferred.start();

    wait(30 * SECONDS, "the preemption", || {
        let has_preempted = preferred.host.holds("10.0.0.100");
        network.expect_servers(&["r2", "r3"]);
        has_preempted
    });
}

#[test]
fn director_that_boots_behind_a_blocked_port_erases_no_drain() {
    let network = Network::new();
    let [first, second] = network.pair(&Files::plain());
    first.confirmed(&evacuation(1));

    let second = second.power_cycle();
    second.set_blocked(true);
    let second = second.start();
    second.wait_for_vip();
    second.set_blocked(false);

    second.expect_drains(&["r1"]);
    wait(30 * SECONDS, "one master", || first.host.holds("10.0.0.100") != second.host.holds("10.0.0.100"));
    wait(30 * SECONDS, "the healthy servers", || second.host.run("tcpcheck status").status == 0);
    assert_eq!(first.drains(), ["r1"]);
    network.expect_servers(&["r2", "r3"]);
}

#[test]
fn resume_reaches_a_backup_that_was_cut_off_even_after_a_restart_of_each_daemon() {
    let network = Network::new();
    let mut pair = network.pair(&Files::plain());
    pair[0].confirmed("tcpcheck drain 10.0.0.1");

    pair[1].host.unplug();
    pair[0].wait_for_status("none arrive");
    let output = pair[0].host.run("tcpcheck resume 10.0.0.1");
    assert!(output.status == 0 && output.stderr.contains("no other director responds"), "{output}");
    for director in &mut pair {
        director.daemons[0].kill();
        director.daemons[0] = units::start(&director.host, "tcpcheck");
    }
    assert_eq!(pair[1].drains(), ["r1"]);
    pair[1].host.plug();

    pair[1].expect_drains(&[]);
    assert_eq!(pair[0].drains(), [""; 0]);
}

#[test]
fn roll_keeps_its_server_out_through_a_release_and_resumes_it_on_both() {
    let network = Network::new();
    let [first, second] = network.pair(&Files::sticky());
    network.expect_servers(&["r1", "r2", "r3"]);
    first.host.ok("mkfifo /run/updated");
    first.host.script("/etc/update", "echo updating $1; cat /run/updated");

    let roll = first.host.spawn("tcpcheck roll --settle 1s 10.0.0.1 10.0.0.2 -- /etc/update");
    roll.wait_for_line("updating 10.0.0.1", 30 * SECONDS);
    pause(5 * SECONDS);
    assert!(second.host.ok("vrrpd status").contains("10.0.0.101: equal"));
    first.host.ok("vrrpd release");
    network.expect_servers(&["r2", "r3"]);
    first.host.sh(": >/run/updated");

    assert_eq!(roll.wait_for_exit(60 * SECONDS), 1, "the next server needs the VIP");
    assert!(
        !roll.log().contains("updating 10.0.0.2") && !roll.log().contains("other director"),
        "{}",
        roll.log()
    );
    for director in [&first, &second] {
        director.expect_drains(&[]);
        wait(10 * SECONDS, "the restored sysctl", || director.host.read(TEMPLATE_SYSCTL) == "0\n");
    }
}

#[test]
fn roll_that_dies_with_its_director_is_finished_on_the_other() {
    let network = Network::new();
    let [first, second] = network.pair(&Files::sticky());
    network.expect_servers(&["r1", "r2", "r3"]);
    first.host.script("/etc/update", "echo updating $1; sleep 600");
    let roll = first.host.spawn("tcpcheck roll 10.0.0.1 10.0.0.2 -- /etc/update");
    roll.wait_for_line("updating", 30 * SECONDS);

    first.host.power_off();
    second.wait_for_vip();
    network.expect_servers(&["r2", "r3"]);
    wait(90 * SECONDS, "the end of the sysctl", || second.host.read(TEMPLATE_SYSCTL) == "0\n");
    assert!(!second.lists_first_server());

    let output = second.host.run_for("tcpcheck roll --settle 1s 10.0.0.2 10.0.0.1 -- true", 120 * SECONDS);
    assert!(
        output.status == 0 && output.stdout.contains("[1/2] 10.0.0.1: still drained by an earlier"),
        "{output}"
    );
    assert_eq!(second.drains(), [""; 0]);
    wait(10 * SECONDS, "the restored sysctl", || second.host.read(TEMPLATE_SYSCTL) == "0\n");
}

#[test]
fn healed_split_brain_combines_the_drains_but_leaves_each_director_a_server() {
    let network = Network::new();
    let [first, second] = network.pair(&Files::plain());
    // Isolated ports of a bridge reach all others, so both directors keep their servers.
    let set_split = |state| {
        for director in [&first, &second] {
            let port = network.lab.port(director.host.name(), "ens192");
            network.lab.switch().ok(&format!("bridge link set dev {port} isolated {state}"));
        }
    };
    let split = |on_first: &str, on_second: &str| {
        set_split("on");
        for (director, server) in [(&first, on_first), (&second, on_second)] {
            director.wait_for_status("none arrive");
            director.wait_for_vip();
            director.host.ok(&format!("tcpcheck drain {server}"));
        }
        set_split("off");
    };

    split("10.0.0.1", "10.0.0.2");
    for director in [&first, &second] {
        director.expect_drains(&["r1", "r2"]);
    }

    first.confirmed("tcpcheck resume 10.0.0.2");
    split("10.0.0.2", "10.0.0.3");
    first.wait_for_status("10.0.0.3 is drained only on 10.0.0.102");
    second.wait_for_status("10.0.0.3 is drained here, but not on 10.0.0.101");
    assert_eq!([first.drains(), second.drains()], [["r1", "r2"], ["r1", "r3"]]);
    pause(60 * SECONDS);
    let report = first.host.run("lvs-doctor");
    assert!(report.stdout.contains("10.0.0.3 is drained only on 10.0.0.102"), "{report}");

    second.confirmed("tcpcheck resume 10.0.0.1");
    for director in [&first, &second] {
        director.expect_drains(&["r2", "r3"]);
    }
}

#[test]
fn third_director_passes_on_what_the_sender_no_longer_can() {
    let network = Network::new();
    let [first, second] = network.pair(&Files::plain());
    let third = Director::boot(&network.lab, 103, &Files::plain()).start();
    third.wait_for_status("with 10.0.0.101, 10.0.0.102");
    let output = third.confirmed("tcpcheck drain 10.0.0.1");
    assert!(output.stdout.contains("confirmed by 10.0.0.101 and 10.0.0.102"), "{output}");

    second.host.unplug();
    first.wait_for_status("shared drains: with 10.0.0.103\n");
    first.confirmed("tcpcheck resume 10.0.0.1");
    first.host.power_off();
    assert_eq!(second.drains(), ["r1"]);
    second.host.plug();

    second.expect_drains(&[]);
}
