//! Evacuations that are typed on both directors, at once and in either order.

use lab::fixtures::readme_setup::{RESET_OPTION, SHARE_OPTION};
use lab::fixtures::units;
use lab::{SECONDS, wait};

use crate::cluster::{CONF, Director, Files, Network, VIP, evacuation, instance};

const SECOND_VIP: &str = "10.0.0.99";

/// Returns the files of a director whose servers also have a sticky service on the second VIP.
fn with_second_service() -> Files {
    let rules = Files::sticky().rules;
    Files { rules: rules.clone() + &rules.replace(VIP, SECOND_VIP), ..Files::sticky() }
}

/// Starts the evacuation of r1 on `early`, and on `late` once `early` has printed `line`. Both must succeed.
#[track_caller]
fn evacuate_on_both([early, late]: [&Director; 2], line: Option<&str>) {
    let first = early.host.spawn(&evacuation(1));
    if let Some(line) = line {
        first.wait_for_line(line, 30 * SECONDS);
    }
    let second = late.host.spawn(&evacuation(1));

    for (command, director) in [(first, early), (second, late)] {
        assert_eq!(command.wait_for_exit(60 * SECONDS), 0, "{}", command.log());
        assert!(!director.lists_first_server(), "{}", command.log());
    }
}

#[track_caller]
fn resume(pair: &[Director; 2]) {
    pair[0].confirmed("tcpcheck resume 10.0.0.1");
    assert!(pair.iter().all(Director::lists_first_server));
}

#[test]
fn one_master_and_its_backup_succeed_even_beside_an_unused_vip() {
    let network = Network::new();
    let pair = network.pair(&with_second_service());
    let [master, backup] = &pair;
    network.expect_servers(&["r1", "r2", "r3"]);

    for (order, line) in [
        ([master, backup], None),
        ([master, backup], Some("is evacuated")),
        ([backup, master], Some("waiting for the same command on the master")),
    ] {
        evacuate_on_both(order, line);
        network.expect_servers(&["r2", "r3"]);
        resume(&pair);
    }
}

#[test]
fn each_of_two_masters_evacuates_its_own_part() {
    let network = Network::new();
    let [first, second] = [[150, 100], [100, 150]].map(|[own, other]| {
        let conf = instance(51, VIP, &format!("priority {own}"))
            + &instance(52, SECOND_VIP, &format!("priority {other}"));
        with_second_service().with_conf(conf)
    });
    let mut pair = network.pair_of([&first, &second]);
    wait(30 * SECONDS, "one VIP on each", || {
        pair[1].host.holds(SECOND_VIP) && !pair[0].host.holds(SECOND_VIP)
    });
    network.expect_servers(&["r1", "r2", "r3"]);

    for (early, line) in [(0, None), (0, Some("is evacuated")), (1, Some("is evacuated"))] {
        evacuate_on_both([&pair[early], &pair[1 - early]], line);
        network.expect_servers(&["r2", "r3"]);
        resume(&pair);
    }

    // The other master keeps the server's connections, also after a restart of this one's daemon.
    assert_eq!(pair[1].evacuate(1).status, 0);
    pair[1].daemons[0].kill();
    pair[1].daemons[0] = units::start(&pair[1].host, "tcpcheck");
    pair[1].confirmed("tcpcheck drain 10.0.0.1");
    assert_eq!(pair.each_ref().map(Director::lists_first_server), [true, false]);
}

#[test]
fn backup_that_waits_for_the_master_takes_over_when_that_dies() {
    let network = Network::new();
    let [master, backup] = network.pair(&Files::sticky());
    let command = backup.host.spawn(&evacuation(1));
    command.wait_for_line("waiting for the same command on the master", 10 * SECONDS);

    master.host.power_off();

    assert_eq!(command.wait_for_exit(60 * SECONDS), 0, "{}", command.log());
    assert!(!backup.lists_first_server());
}

#[test]
fn backup_without_vrrpd_refuses_because_the_master_still_has_clients() {
    let network = Network::new();
    let [master, backup] = network.pair(&Files::plain());
    backup.daemons[1].stop(10 * SECONDS);

    let output = backup.host.run_for(&evacuation(1), 60 * SECONDS);

    assert!(output.status == 1 && output.stderr.contains("evacuate on the master"), "{output}");
    assert_eq!([master.drains(), backup.drains()], [[""; 0]; 2]);
}

#[test]
fn dead_last_server_of_a_service_is_evacuated_on_each_director_in_turn() {
    let network = Network::new();
    let server = "real_server 10.0.0.4 80 {\nTCP_CHECK {\n}\n}";
    let service = format!("virtual_server {VIP} 80 {{\nlb_algo rr\nlb_kind DR\nprotocol TCP\n{server}\n}}\n");
    let [master, backup] = network.pair(&Files {
        tcpcheck: format!("--config {CONF} {RESET_OPTION} {SHARE_OPTION}"),
        ..Files::plain().with_conf(instance(51, VIP, "nopreempt") + &service)
    });
    for director in [&master, &backup] {
        wait(60 * SECONDS, "the failed server", || director.count_down() == 1);
    }

    let output = master.evacuate(4);
    assert!(output.status == 1 && output.stderr.contains("repeat this command there"), "{output}");

    backup.confirmed(&evacuation(4));
    master.confirmed(&evacuation(4));
}
