//! The drains in /var/lib/lvs outlast a reboot.

use lab::fixtures::readme_setup::RULES_FILE;
use lab::{Daemon, Host, SECONDS, wait};

use crate::cluster::{Director, Files, Network, evacuation};

const STORE: &str = "/var/lib/lvs/drains.json";

/// Waits until the drains in a stored file are `servers`, each on a line.
#[track_caller]
fn expect_stored(host: &Host, path: &str, servers: &str) {
    wait(20 * SECONDS, &format!("{servers:?} in {path}"), || {
        let stored =
            host.try_read(path).and_then(|text| serde_json::from_str::<serde_json::Value>(&text).ok());
        stored.is_some_and(|stored| stored["version"] == 1 && stored["drained"] == servers)
    });
}

fn start_alone(director: Director) -> Director {
    let director = director.start();
    director.wait_for_vip();
    director
}

#[test]
fn evacuation_and_resume_outlast_a_reboot_of_the_only_director() {
    let network = Network::new();
    let director = start_alone(Director::boot(&network.lab, 101, &Files::sticky()));
    director.host.ok(&evacuation(1));
    expect_stored(&director.host, STORE, "10.0.0.1\n");

    let director = start_alone(director.reboot());
    director.daemons[0].wait_for_line("10.0.0.1 stays drained, as before the boot", SECONDS);
    assert_eq!(director.host.tcpcheck_status().evacuated, ["10.0.0.1"]);
    network.expect_servers(&["r2", "r3"]);

    director.host.ok("tcpcheck resume 10.0.0.1");
    expect_stored(&director.host, STORE, "");
    let _director = start_alone(director.reboot());
    network.expect_servers(&["r1", "r2", "r3"]);
}

#[test]
fn shared_drain_outlasts_a_power_cut_even_if_only_the_backup_returns() {
    let network = Network::new();
    let [master, backup] = network.pair(&Files::plain());
    master.confirmed("tcpcheck drain 10.0.0.1");
    expect_stored(&backup.host, STORE, "10.0.0.1\n");

    master.host.power_off();
    let _backup = start_alone(backup.reboot());

    network.expect_servers(&["r2", "r3"]);
}

#[test]
fn stored_drain_does_not_undo_a_later_resume_on_the_other_director() {
    let network = Network::new();
    let [master, backup] = network.pair(&Files::plain());
    master.confirmed("tcpcheck drain 10.0.0.1");
    expect_stored(&backup.host, STORE, "10.0.0.1\n");

    let backup = backup.reboot();
    master.host.ok("tcpcheck resume 10.0.0.1");
    let backup = backup.start();

    expect_stored(&backup.host, STORE, "");
    assert_eq!([master.drains(), backup.drains()], [[""; 0]; 2]);
}

#[test]
fn boot_forgets_the_drain_of_a_server_that_the_rules_lack() {
    let network = Network::new();
    let director = start_alone(Director::boot(&network.lab, 101, &Files::plain()));
    director.host.ok("tcpcheck drain 10.0.0.1 10.0.0.2");
    expect_stored(&director.host, STORE, "10.0.0.1\n10.0.0.2\n");

    let director = director.reboot();
    director.host.ok(&["sed", "-i", "/-r 10.0.0.1 /d", RULES_FILE]);
    let director = start_alone(director);
    expect_stored(&director.host, STORE, "10.0.0.2\n");

    director.host.ok("ipvsctl -a -t 10.0.0.100:80 -r 10.0.0.1 -g");
    wait(20 * SECONDS, "a client on the new server", || network.visit().iter().any(|name| name == "r1"));
    assert_eq!(director.drains(), ["r2"]);
}

#[test]
fn drain_warns_while_var_lib_is_read_only_and_is_stored_afterwards() {
    let network = Network::new();
    let director = Director::boot(&network.lab, 101, &Files::plain());
    director.host.ok("mount -t tmpfs -o ro tmpfs /var/lib");
    let director = start_alone(director);
    let host = &director.host;

    let output = host.run("tcpcheck drain 10.0.0.1");
    assert!(
        output.status == 0 && output.stderr.contains("a reboot of this director ends the drain"),
        "{output}"
    );
    network.expect_servers(&["r2", "r3"]);
    let status = host.ok("tcpcheck status");
    assert!(status.contains("store-drains is inactive") && status.contains("Read-only"), "{status}");

    host.ok("mount -o remount,rw /var/lib");
    expect_stored(host, STORE, "10.0.0.1\n");
    wait(10 * SECONDS, "an active safeguard", || !host.ok("tcpcheck status").contains("store-drains is"));
    assert_eq!(host.run("tcpcheck drain 10.0.0.2").stderr, "");
}

#[test]
fn damaged_file_is_reported_and_all_servers_serve() {
    let network = Network::new();
    let director = Director::boot(&network.lab, 101, &Files::plain());
    director.host.ok("mkdir -p /var/lib/lvs");
    director.host.write(STORE, r#"{"version":1,"drained":"10.0"#);

    let director = start_alone(director);

    director.daemons[0].wait_for_line("the drains from before the boot are lost", SECONDS);
    network.expect_servers(&["r1", "r2", "r3"]);
}

/// Creates a named network namespace, and starts tcpcheck in it.
fn watch_in(host: &Host, name: &str) -> Daemon {
    host.ok(&format!("ip netns add {name}"));
    let daemon = host.spawn(&format!("ip netns exec {name} tcpcheck watch --rules {RULES_FILE}"));
    daemon.wait_for_line("watching", 10 * SECONDS);
    daemon
}

#[test]
fn named_namespaces_keep_their_own_drains() {
    const DRAINS: [(&str, &str); 2] = [("blue", "10.0.0.1"), ("green", "10.0.0.2")];
    let director = Director::boot(&lab::Lab::new(), 101, &Files::plain());
    let _daemons = ["blue", "green"].map(|name| watch_in(&director.host, name));
    for (name, server) in DRAINS {
        // The namespaces have no network, so all servers soon fail, and a plain drain is refused from then on.
        director.host.ok(&format!("ip netns exec {name} tcpcheck drain --force {server}"));
        expect_stored(&director.host, &format!("/var/lib/lvs/drains-{name}.json"), &format!("{server}\n"));
    }

    // The namespaces get other numbers, because they are created in the other order.
    let director = director.reboot().start();
    let [green, blue] = ["green", "blue"].map(|name| watch_in(&director.host, name));

    for (daemon, (_, server)) in [blue, green].iter().zip(DRAINS) {
        daemon.wait_for_line(&format!("{server} stays drained"), SECONDS);
        assert_eq!(daemon.log().matches("stays drained").count(), 1, "{}", daemon.log());
    }
    assert_eq!(director.drains(), [""; 0]);
}
