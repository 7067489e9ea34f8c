//! Bad input and faults in a cluster: errors are reported, nothing is half applied, and manual changes and crashes
//! are repaired.

mod connections;
mod handover;
mod resync;
mod sync_daemons;
mod vlan;

use std::time::Duration;

use lab::fixtures::example_cluster::{CONFIG, Director, FILE, Seed, Side, VIP};
use lab::{Host, Lab, SECONDS, pause, wait};
use lvs_core::sys::clock;

/// Command prefix that drops CAP_NET_ADMIN.
const WITHOUT_NET_ADMIN: &str = "setpriv --bounding-set=-net_admin --inh-caps=-net_admin ";

/// Returns all host state that the commands could change.
fn state(host: &Host) -> String {
    let keys = "net.ipv4.conf.all.arp_ignore net.ipv4.conf.all.arp_announce";
    host.sh(&format!("ip -o address; ip route; sysctl {keys}; ipvsadm -Sn")).stdout
}

fn director() -> (Seed, Director) {
    let seed = Seed::new(Side::Ours);
    let director = seed.director(100);
    (seed, director)
}

#[test]
fn commands_report_missing_capability() {
    let (_seed, Director { host, .. }) = director();
    let before = state(&host);
    let lines = [
        "ipvsctl list".to_owned(),
        format!("ipvsctl apply {FILE}"),
        format!("rs-prep up {VIP}"),
        format!("vrrpd --config {FILE}"),
        format!("tcpcheck watch --config {FILE} --ipvs"),
    ];
    for line in lines {
        let output = host.run(&format!("{WITHOUT_NET_ADMIN}{line}"));
        // vrrpd exits with 2 because it cannot start. The others exit with 1 because an operation failed.
        assert_eq!(output.status, if line.starts_with("vrrpd") { 2 } else { 1 }, "{output}");
        assert!(output.stderr.contains("CAP_NET_ADMIN"), "{output}");
        assert_eq!(state(&host), before, "{output}");
    }
}

#[test]
fn missing_interface_is_reported() {
    let lab = Lab::new();
    let host = lab.bare_host("d100");
    host.write("/run/keepalived.conf", CONFIG);
    let output = host.run("vrrpd --config /run/keepalived.conf");
    assert!(output.status != 0 && output.stderr.contains("ens192"), "{output}");
    let output = host.run("rs-prep probe 192.168.15.111 --dev ens192");
    assert!(output.status != 0 && output.stderr.contains("ens192"), "{output}");
}

#[test]
fn invalid_config_reports_all_errors_and_changes_nothing() {
    let (_seed, Director { host, .. }) = director();
    let broken = CONFIG.replace("        192.168.15.111\n", "        192.168.15.911\n");
    let broken = broken.replace("real_server 192.168.15.110", "real_server 192.168.15.910");
    let broken = broken.replace("real_server 192.168.15.103", "real_server 192.168.15.903");
    let line_of = |part: &str| broken.lines().position(|l| l.contains(part)).map_or(0, |n| n + 1);
    host.write(FILE, &broken);
    let before = state(&host);
    // No valid block is left for any command. Each reports the errors in the blocks that it uses.
    let servers = [line_of(".910"), line_of(".903")];
    for (command, lines) in [
        ("vrrpd --config", [line_of(".911")].as_slice()),
        ("tcpcheck watch --ipvs --config", &servers),
        ("rs-prep up --config", &servers),
        ("ipvsctl apply", &servers),
    ] {
        let output = host.run(&format!("{command} {FILE}"));
        assert_eq!(output.status, 2, "{output}");
        for line in lines {
            assert!(output.stderr.contains(&format!("{FILE}:{line}:")), "line {line}: {output}");
        }
        assert_eq!(state(&host), before, "{output}");
    }
}

#[test]
fn deleted_vip_is_restored_and_logged() {
    let (_seed, mut director) = director();
    director.start();
    director.wait_for_vip(20 * SECONDS);
    let deleted = clock::now();
    director.host.ok(&format!("ip address delete {VIP}/32 dev ens192"));
    director.wait_for_vip(SECONDS);
    director.daemon("vrrpd").wait_for_line_after(deleted, VIP, SECONDS);
}

#[test]
fn modified_service_is_restored_and_logged() {
    let (seed, mut director) = director();
    let _servers: Vec<_> = [102, 103, 109, 110].map(|n| seed.real_server(n)).into();
    director.start();
    for server in ["192.168.15.102:7885", "192.168.15.110:443"] {
        wait(20 * SECONDS, server, || director.has_server(server));
    }
    let table = director.host.ok("ipvsctl -Sn");
    director.host.ok(&format!("ipvsctl -D -t {VIP}:443"));
    director.host.ok(&format!("ipvsctl -E -t {VIP}:7885 -s wlc"));
    director.host.ok("ipvsctl -A -t 192.168.15.111:99 -s rr");
    let foreign = format!("-A -t {VIP}:99 -s rr\n");
    wait(60 * SECONDS, "the configured table", || {
        director.host.ok("ipvsctl -Sn").replace(&foreign, "") == table
    });
    assert!(
        director.daemon("tcpcheck").log().contains("192.168.15.110:443"),
        "{}",
        director.daemon("tcpcheck").log()
    );
    // A service that is not in the configuration is left alone.
    assert!(director.host.ok("ipvsctl -Sn").contains(&foreign));
}

#[test]
fn vrrpd_restart_after_kill_removes_stale_vip() {
    let seed = Seed::new(Side::Ours);
    let mut directors = [100, 101].map(|n| seed.director(n));
    directors.iter_mut().for_each(Director::start);
    wait(20 * SECONDS, "d100 alone to hold the VIP", || {
        directors[0].holds_vip() && !directors[1].holds_vip()
    });
    directors[0].daemon("vrrpd").kill();
    assert!(directors[0].holds_vip(), "SIGKILL leaves the VIP behind");
    directors[1].wait_for_vip(10 * SECONDS);
    directors[0].restart("vrrpd");
    wait(SECONDS, "the stale VIP to go before anything else", || !directors[0].holds_vip());
    wait(20 * SECONDS, "d100 alone to hold the VIP", || {
        directors[0].holds_vip() && !directors[1].holds_vip()
    });
}

#[test]
fn tcpcheck_restart_after_kill_keeps_healthy_servers() {
    let (seed, mut director) = director();
    let mut servers: Vec<_> = [102, 103, 109, 110].map(|n| seed.real_server(n)).into();
    director.start();
    let all = ["192.168.15.102:7885", "192.168.15.103:7885", "192.168.15.109:443", "192.168.15.110:443"];
    for server in all {
        wait(20 * SECONDS, server, || director.has_server(server));
    }
    director.daemon("tcpcheck").kill();
    let table = director.host.ok("ipvsctl -Sn");
    servers[0].die();
    director.restart("tcpcheck");
    wait(30 * SECONDS, "the server that died meanwhile to go", || {
        let now = director.host.ok("ipvsctl -Sn");
        for server in &all[1..] {
            assert!(now.contains(server), "{server} is alive and was taken out:\n{now}");
        }
        !now.contains(all[0])
    });
    servers[0].serve();
    wait(10 * SECONDS, "the server to be restored", || director.host.ok("ipvsctl -Sn") == table);

    // A restart without changes does not write to the table, so the counters are not reset either.
    director.daemon("tcpcheck").stop(5 * SECONDS);
    assert_eq!(director.host.ok("ipvsctl -Sn"), table, "it leaves the table in place");
    director.restart("tcpcheck");
    let end = clock::now() + Duration::from_secs(4);
    while clock::now() < end {
        assert_eq!(director.host.ok("ipvsctl -Sn"), table);
        pause(Duration::from_millis(50));
    }
}

#[test]
fn rs_prep_recovers_after_kill() {
    let lab = Lab::new();
    let host = lab.host("r102", &["192.168.15.102/21"]);
    let clean = state(&host);
    host.ok(&format!("rs-prep up {VIP}"));
    let prepared = state(&host);
    host.ok(&format!("rs-prep down {VIP}"));
    assert_eq!(state(&host), clean);
    // Wherever the kill lands, the next `up` and `down` must reach the usual states.
    for delay in [1, 3, 5, 8, 12, 20] {
        host.sh(&format!("rs-prep up {VIP} & sleep 0.0{delay:02}; kill -9 $!"));
        host.ok(&format!("rs-prep up {VIP}"));
        assert_eq!(state(&host), prepared, "killed after {delay} ms");
        host.ok(&format!("rs-prep down {VIP}"));
        assert_eq!(state(&host), clean, "killed after {delay} ms");
    }
}
