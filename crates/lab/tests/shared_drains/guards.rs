//! What a director does not adopt, what the commands refuse, and how a pair begins to share.

use std::path::PathBuf;

use lab::fixtures::units;
use lab::{SECONDS, pause, wait};

use crate::cluster::{Director, Files, Network, VIP, evacuation, instance};

#[test]
fn evacuation_is_refused_on_the_backup_if_the_master_begins_none() {
    let network = Network::new();
    let [master, backup] = network.pair(&Files::plain());

    let output = backup.evacuate(1);
    assert!(output.status == 1 && output.stderr.contains("evacuate on the master"), "{output}");
    assert_eq!([master.drains(), backup.drains()], [[""; 0]; 2]);

    let output = backup.confirmed("tcpcheck drain 10.0.0.1 --wait 5s");
    assert!(output.stderr.contains("wait on the master"), "{output}");
    assert!(master.confirmed("tcpcheck resume 10.0.0.2").stdout.contains("10.0.0.2 was not drained"));
}

#[test]
fn drain_is_adopted_whatever_the_checks_of_that_director_say() {
    let network = Network::new();
    let [master, backup] = network.pair(&Files::plain());
    backup.host.ok("ip route add unreachable 10.0.0.2/31");
    wait(30 * SECONDS, "two failed servers", || backup.count_down() == 2);

    master.confirmed(&evacuation(1));

    assert_eq!(backup.drains(), ["r1"]);
}

#[test]
fn declined_drain_of_the_last_server_stays_declined_while_that_server_is_down() {
    let network = Network::new();
    let [master, backup] = network.pair(&Files::plain());
    backup.confirmed("tcpcheck drain 10.0.0.1 10.0.0.2");
    assert!(backup.host.run("tcpcheck drain --force 10.0.0.3").stderr.contains("did not confirm 10.0.0.3"));

    master.host.ok("ip route add unreachable 10.0.0.0/30");
    wait(30 * SECONDS, "the failed servers", || master.count_down() == 3);
    pause(5 * SECONDS);

    assert_eq!(master.drains(), ["r1", "r2"]);
}

#[test]
fn wait_for_the_last_server_fails_until_the_drain_is_repeated_on_the_other_director() {
    const DRAIN: &str = "tcpcheck drain --force 10.0.0.1 10.0.0.2 10.0.0.3 --wait 1m";
    let network = Network::new();
    let [first, second] = network.pair(&Files::plain());

    let output = first.host.run(DRAIN);
    assert!(output.status == 1 && output.stderr.contains("10.0.0.102 did not confirm 10.0.0.3"), "{output}");

    second.confirmed(DRAIN);
    first.confirmed(DRAIN);
    assert_eq!([first.drains(), second.drains()], [["r1", "r2", "r3"]; 2]);
}

#[test]
fn director_that_has_just_died_is_not_said_to_decline() {
    let network = Network::new();
    let [master, backup] = network.pair(&Files::plain());
    backup.host.power_off();

    let output = master.host.run_for("tcpcheck drain 10.0.0.1 --wait 1m", 30 * SECONDS);

    assert!(output.status == 0 && output.stderr.contains("no other director responds"), "{output}");
}

#[test]
fn master_whose_messages_are_blocked_is_named() {
    let network = Network::new();
    let with_port = |port| {
        let globals = format!("global_defs {{\nlvs_sync_daemon ens192 V51 port {port}\n}}\n");
        Files::plain().with_explicit_sharing().with_conf(globals + &instance(51, VIP, "nopreempt"))
    };
    let [_master, backup] = network.pair_of([&with_port(8848), &with_port(8849)]);
    backup.wait_for_status("none arrive");

    let output = backup.host.run("tcpcheck drain 10.0.0.1 --wait 1m");

    let cause = "10.0.0.101 did not confirm: only its advertisements arrive";
    assert!(output.status == 1 && output.stderr.contains(cause), "{output}");
}

#[test]
fn wait_fails_if_vrrpd_cannot_use_the_socket() {
    let network = Network::new();
    let [mut master, _backup] = network.pair(&Files::plain());
    master.daemons[1].stop(10 * SECONDS);
    master.host.sh("chown 65534 /run/lvs/*.relay");
    master.daemons[1] = units::start(&master.host, "vrrpd");
    master.wait_for_status("10.0.0.102: equal");

    let output = master.host.run("tcpcheck drain 10.0.0.1 --wait 1m");

    assert!(output.status == 1 && output.stderr.contains("both daemons need the same user"), "{output}");
}

#[test]
fn unknown_server_is_confirmed_but_not_adopted_and_a_wrong_clock_loses_no_command() {
    let network = Network::new();
    let [mut first, second] = network.pair(&Files::plain());
    let saved = |director: &Director| director.host.sh("cat /run/lvs/tcpcheck-*.json").stdout;
    first.host.ok("ipvsctl -a -t 10.0.0.100:80 -r 10.0.0.4 -g");
    first.confirmed("tcpcheck drain 10.0.0.4 --wait 5s");
    assert!(!saved(&second).contains("10.0.0.4"));
    first.confirmed("tcpcheck resume 10.0.0.4");
    assert!(saved(&first).contains(r#""10.0.0.4":"#) && !saved(&second).contains("10.0.0.4"));
    first.host.ok("ipvsctl -d -t 10.0.0.100:80 -r 10.0.0.4");
    wait(10 * SECONDS, "the resume to be forgotten", || !saved(&first).contains("drain_stamps"));

    first.daemons[0].stop(10 * SECONDS);
    let future = r#"s/"drained":""/"drained":"10.0.0.1","drain_stamps":{"10.0.0.1":9000000000000}/"#;
    first.host.sh(&format!("sed -i '{future}' /run/lvs/tcpcheck-*.json"));
    first.daemons[0] = units::start(&first.host, "tcpcheck");
    second.expect_drains(&["r1"]);
    second.confirmed("tcpcheck resume 10.0.0.1");
    first.confirmed(&evacuation(1));
}

#[test]
fn running_pair_begins_to_share_by_a_reload_and_combines_its_drains() {
    let network = Network::new();
    let before = Files::plain().without_sharing();
    let pair = network.pair_of([&before, &before]);
    pair[0].host.ok("tcpcheck drain 10.0.0.1");
    pair[1].host.ok("tcpcheck drain 10.0.0.2");

    for director in pair.iter().rev() {
        Files::plain().write(&director.host);
        director.host.ok("lvs-apply");
    }
    for director in &pair {
        director.expect_drains(&["r1", "r2"]);
    }

    // This fails if the daemon is quick to recreate a file.
    pair[1].host.run("rm -r /run/lvs");
    wait(10 * SECONDS, "a new socket", || pair[1].host.sh("ls /run/lvs/*.relay").status == 0);
    pair[1].confirmed("tcpcheck resume 10.0.0.1");

    before.write(&pair[1].host);
    pair[1].host.ok("lvs-apply");
    pair[0].wait_for_status("10.0.0.102 shares no drains");
    assert_eq!(pair[1].drains(), ["r2"]);
    assert!(!pair[1].host.ok("vrrpd status").contains("shared drains"));
}

/// With `LVS_LAB_RELEASED=DIRECTORY`, the director that does not share runs the programs of that release.
#[test]
fn director_that_does_not_share_is_named_in_both_roles_and_stays_as_it_is() {
    let network = Network::new();
    let new = Director::boot(&network.lab, 101, &Files::plain().with_explicit_sharing()).start();
    new.wait_for_vip();
    let release = std::env::var_os("LVS_LAB_RELEASED").map(PathBuf::from);
    let old_commands = release.as_ref().map(|path| format!("{}/", path.display())).unwrap_or_default();
    let old = match release {
        Some(release) => Director::boot(&network.lab, 102, &Files::plain()).start_released(&release),
        None => Director::boot(&network.lab, 102, &Files::plain().without_sharing()).start(),
    };
    new.wait_for_status("10.0.0.102 shares no drains");
    let expect_warning = |command: &str, status| {
        let output = new.host.run_for(command, 60 * SECONDS);
        assert!(output.status == status && output.stderr.contains("10.0.0.102 did not confirm"), "{output}");
    };

    expect_warning(&evacuation(1), 1);
    old.host.ok("tcpcheck drain 10.0.0.1");
    expect_warning("tcpcheck drain 10.0.0.1 --wait 5s", 0);
    old.host.ok("tcpcheck resume 10.0.0.1");
    expect_warning("tcpcheck resume 10.0.0.1", 0);
    expect_warning("tcpcheck roll --settle 0 10.0.0.1 -- true", 0);
    new.host.ok("vrrpd release");
    new.host.ok("vrrpd resume");
    expect_warning("tcpcheck drain 10.0.0.1", 0);
    old.host.ok(&format!("{old_commands}{}", evacuation(2)));

    pause(5 * SECONDS);
    assert_eq!([new.drains(), old.drains()], [["r1"], ["r2"]]);
    network.expect_servers(&["r1", "r3"]);
    assert!(!old.daemons[1].log().contains("drains"), "{}", old.daemons[1].log());
}

#[test]
fn command_says_so_if_no_vrrpd_relays() {
    let network = Network::new();
    let director = Director::boot(&network.lab, 101, &Files::plain().with_explicit_sharing());
    let _tcpcheck = units::start(&director.host, "tcpcheck");

    let output = director.host.run("tcpcheck drain 10.0.0.1");

    assert!(output.status == 0 && output.stderr.contains("no vrrpd runs here"), "{output}");
}
