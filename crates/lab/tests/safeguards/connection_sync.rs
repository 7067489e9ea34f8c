//! Connections are synchronized while the host balances a service and no other program runs a sync daemon.

use lab::fixtures::readme_setup::RULES_FILE;
use lab::fixtures::units;
use lab::{Host, wait};
use lvs_protocol::safeguards::SafeguardKind::SyncConnections;

use crate::site::{Director, RULES, Site, TIMEOUT, VIP, safeguard, wait_for_reason};

fn sync_daemons(host: &Host) -> String {
    host.ok("ipvsctl -L --daemon")
}

#[track_caller]
fn assert_connections_survive_a_crash(site: &Site) {
    let [master, backup] = &site.hosts;
    let connections = site.open_connections();
    connections.wait_for_copies(backup);

    master.power_off();
    wait(TIMEOUT, "the failover", || backup.holds(VIP));

    connections.assert_alive();
}

#[test]
fn connections_survive_a_crash() {
    let site = Site::new();
    let _directors = site.start();
    assert_connections_survive_a_crash(&site);
}

#[test]
fn connections_of_a_service_that_is_added_later_survive_a_crash() {
    let site = Site::new();
    for host in &site.hosts {
        host.write(RULES_FILE, "-A -t 10.0.0.200:80 -s rr\n");
    }
    let _directors = site.start();
    for host in &site.hosts {
        wait_for_reason(host, SyncConnections, "no service");
        assert_eq!(sync_daemons(host), "");
    }

    for host in &site.hosts {
        host.load_rules(RULES);
    }

    for host in &site.hosts {
        wait(TIMEOUT, "the sync to start", || safeguard(host, SyncConnections).is_active());
    }
    assert_connections_survive_a_crash(&site);
}

#[test]
fn sync_daemons_of_another_program_stay() {
    let site = Site::new();
    for host in &site.hosts {
        for role in ["master", "backup"] {
            host.ok(&format!("ipvsctl --start-daemon {role} --syncid 7 --mcast-interface ens192"));
        }
    }
    let list = || site.hosts.each_ref().map(sync_daemons);
    let before = list();
    assert_eq!(before.concat().matches("syncid=7").count(), 4, "{before:?}");

    let directors = site.start();
    site.assert_stays_master(0, 10);
    wait_for_reason(&site.hosts[0], SyncConnections, "another program");
    assert_eq!(list(), before, "after the start");

    site.hosts[0].ok("vrrpd release");
    site.wait_for_master(1);
    site.assert_stays_master(1, 10);
    assert_eq!(list(), before, "after a release");

    for Director { vrrpd, .. } in &directors {
        assert_eq!(vrrpd.stop(TIMEOUT), 0);
    }
    assert_eq!(list(), before, "after the stop");
}

#[test]
fn own_sync_daemons_are_recognized_after_a_kill() {
    let site = Site::new();
    let [_master, mut backup] = site.start();
    wait(TIMEOUT, "the receiver", || sync_daemons(&backup.host).contains("backup"));

    backup.vrrpd.kill();
    backup.vrrpd = units::start(&backup.host, "vrrpd");

    site.assert_stays_master(0, 5);
    assert_eq!(safeguard(&backup.host, SyncConnections), SyncConnections.active());
    assert_connections_survive_a_crash(&site);
}

#[test]
fn second_vrrpd_ends_the_sync_while_it_runs() {
    let site = Site::new();
    let _directors = site.start();
    let host = &site.hosts[0];

    let second = host.spawn("vrrpd --socket two --interface ens192 --vrid 52 --vip 10.0.0.222");
    wait_for_reason(host, SyncConnections, "another vrrpd");

    second.stop(TIMEOUT);
    wait(TIMEOUT, "the sync to return", || safeguard(host, SyncConnections).is_active());
}
