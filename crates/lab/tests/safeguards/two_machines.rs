//! Two directors that are also the real servers do not forward each other's packets back.

use lab::fixtures::readme_setup::RULES_FILE;
use lab::fixtures::units;
use lab::{Signal, wait};

use crate::site::{Director, RULES, Site, TIMEOUT, VIP, VRRPD_OPTIONS};

fn start() -> (Site, [Director; 2]) {
    let mut site = Site::without_servers();
    for host in &site.hosts {
        host.write(RULES_FILE, &RULES.replace("-r 10.0.0.1", "-r 10.0.0."));
        host.ok(&format!("rs-prep up {VIP}"));
        site.servers.push((host.clone(), vec![host.serve(&format!("lab app {} 80", host.name()))]));
    }
    let directors = site.start();
    (site, directors)
}

#[track_caller]
fn assert_both_serve(site: &Site, master: usize) {
    site.wait_for_master(master);
    site.assert_stays_master(master, 5);
    site.assert_served_by(&["a", "b"]);
}

#[test]
fn both_machines_serve_through_a_release() {
    let (site, _directors) = start();
    assert_both_serve(&site, 0);
    let connections = site.open_connections();

    for (old, new) in [(0, 1), (1, 0)] {
        site.hosts[old].ok("vrrpd release");
        assert_both_serve(&site, new);
        site.hosts[old].ok("vrrpd resume");
        assert_both_serve(&site, new);
        connections.assert_alive();
    }
}

#[test]
fn both_machines_serve_through_a_restart_of_each_vrrpd() {
    let (site, mut directors) = start();
    assert_both_serve(&site, 0);
    let connections = site.open_connections();

    // The backup restarts first, and then the master.
    for (restarted, master) in [(1, 0), (0, 1)] {
        let Director { vrrpd, host, .. } = &mut directors[restarted];
        assert_eq!(vrrpd.stop(TIMEOUT), 0);
        assert_both_serve(&site, master);
        *vrrpd = units::start(host, "vrrpd");
        assert_both_serve(&site, master);
        connections.assert_alive();
    }
}

#[test]
fn both_machines_serve_after_a_kill_of_the_master() {
    let (site, [master, _backup]) = start();
    assert_both_serve(&site, 0);

    master.vrrpd.signal(Signal::SIGKILL);
    master.vrrpd.wait_for_exit(TIMEOUT);
    master.host.ok(&format!("vrrpd --cleanup {VRRPD_OPTIONS}"));

    assert_both_serve(&site, 1);
    assert!(master.host.ok("ipvsctl -L --daemon").contains("backup"));
}

#[test]
fn plain_director_keeps_backup_only_off() {
    let site = Site::new();
    let [_master, backup] = site.start();
    wait(TIMEOUT, "the receiver", || backup.host.ok("ipvsctl -L --daemon").contains("backup"));

    for host in &site.hosts {
        assert_eq!(host.ok("sysctl -n net.ipv4.vs.backup_only"), "0\n");
    }
}
