//! A server without the VIP leaves, and one whose firewall only looks like that stays.

use std::collections::BTreeSet;

use lab::tools::traffic::Traffic;
use lab::{Daemon, Host, Lab, RealServer, SECONDS, pause, wait};

use super::{assert_none_failed, health, watch};
use crate::site::{FILE, web, weights};

const VIP: &str = "10.0.0.100";
const APPLICATION: &str = "lab server NAME 80";

/// A director that holds the VIP, the servers r1 and r2, and a client.
struct Site {
    director: Host,
    servers: [RealServer; 2],
    client: Host,
}

impl Site {
    /// `preparation` has the arguments of `rs-prep up`.
    fn new(preparation: &str) -> Self {
        let lab = Lab::new();
        let servers = [1, 2].map(|n| {
            lab.real_server(&format!("r{n}"), &[&format!("10.0.0.{n}/24")], preparation, &[APPLICATION])
        });
        let director = lab.host("director", &["10.0.0.101/24", "10.0.0.100/32"]);
        Self { director, servers, client: lab.host("client", &["10.0.0.50/24"]) }
    }

    fn watch(&self) -> Daemon {
        watch(&self.director, &rules(), "")
    }

    fn start_clients(&self) -> Daemon {
        self.client.spawn("lab client 10.0.0.100:80 --from 10.0.0.50 --rate 4 --timeout 500")
    }

    /// Waits until the probe of each server has passed.
    fn wait_for_probes(&self) {
        wait(20 * SECONDS, "a passed probe of each server", || {
            self.director.tcpcheck_status().services[0].servers.iter().all(|server| {
                server.checks.iter().any(|check| check.what.starts_with("ask for") && check.passed > 0)
            })
        });
    }

    /// Asserts that eight new clients reach exactly these servers.
    #[track_caller]
    fn expect_servers(&self, names: &[&str]) {
        let reached: BTreeSet<_> =
            (0..8).map(|_| self.client.ok("lab get 10.0.0.100:80").trim_end().to_owned()).collect();
        assert_eq!(Vec::from_iter(reached), names);
    }

    #[track_caller]
    fn expect_health(&self, wanted: [bool; 2]) {
        wait(30 * SECONDS, &format!("the states {wanted:?}"), || health(&self.director) == wanted);
    }
}

fn rules() -> String {
    web(&[(1, 1), (2, 1)])
}

fn expect_that_a_server_leaves_with_its_vip(preparation: &str, rules: &str) {
    let site = Site::new(preparation);
    let _daemon = watch(&site.director, rules, "");
    site.wait_for_probes();
    site.expect_servers(&["r1", "r2"]);

    site.servers[0].0.ok("rs-prep down --all");
    site.expect_health([false, true]);
    site.expect_servers(&["r2"]);
    assert_eq!(site.director.run("tcpcheck status").status, 1);

    site.servers[0].0.ok(&format!("rs-prep up {preparation}"));
    site.expect_health([true, true]);
    site.expect_servers(&["r1", "r2"]);
}

#[test]
fn server_that_loses_the_vip_leaves_until_it_has_it_again() {
    expect_that_a_server_leaves_with_its_vip(VIP, &rules());
}

#[test]
fn tunnel_server_that_loses_the_vip_leaves_until_it_has_it_again() {
    expect_that_a_server_leaves_with_its_vip(&format!("{VIP} --tunnel"), &rules().replace(" -g ", " -i "));
}

#[test]
fn server_that_never_had_the_vip_leaves_once_its_clients_hang_and_stays_out_through_a_restart() {
    let site = Site::new(VIP);
    site.servers[0].0.ok("rs-prep down --all");
    let daemon = site.watch();
    daemon.wait_for_line("10.0.0.1:80 does not answer the probe of the VIP", 30 * SECONDS);
    assert_none_failed(&daemon);

    let clients = site.start_clients();
    site.expect_health([false, true]);
    clients.kill();
    site.expect_servers(&["r2"]);

    // The half-open connections expire meanwhile, so only the state file can keep the server out.
    daemon.kill();
    wait(120 * SECONDS, "no connection of r1", || !site.director.ok("ipvsctl -Lnc").contains("10.0.0.1:80"));
    let daemon = site.watch();
    pause(20 * SECONDS);
    assert!(!daemon.log().contains("10.0.0.1:80 is up"), "{}", daemon.log());
    assert_eq!(health(&site.director), [false, true]);
    site.expect_servers(&["r2"]);

    site.servers[0].0.ok(&format!("rs-prep up {VIP}"));
    site.expect_health([true, true]);
    site.expect_servers(&["r1", "r2"]);
}

/// Makes a server answer on the VIP to everybody but the director.
fn block_probes(server: &Host) {
    server.ok(&format!("ip rule add from {VIP} to 10.0.0.101 blackhole"));
}

#[test]
fn server_that_admits_the_vip_only_from_clients_stays() {
    let site = Site::new(VIP);
    block_probes(&site.servers[0].0);
    let daemon = site.watch();
    daemon.wait_for_line("10.0.0.1:80 does not answer the probe of the VIP", 30 * SECONDS);
    site.expect_servers(&["r1", "r2"]);

    let clients = site.start_clients();
    pause(30 * SECONDS);
    let traffic = Traffic::read(&clients.lines());

    assert!(traffic.failed() == 0 && traffic.by_server().len() == 2, "{traffic:?}");
    assert_none_failed(&daemon);
    site.director.ok("tcpcheck status");
}

/// The refused clients of a crashed application are half-open on the director, like those of a server without the VIP.
#[test]
fn server_that_admits_the_vip_only_from_clients_returns_after_a_crash_under_traffic() {
    let mut site = Site::new(VIP);
    block_probes(&site.servers[0].0);
    let daemon = site.watch();
    daemon.wait_for_line("10.0.0.1:80 does not answer the probe of the VIP", 30 * SECONDS);

    // The server has had no client before, so it has no completed connection in its favor.
    site.servers[0].1.clear();
    let clients = site.start_clients();
    site.expect_health([false, true]);
    let _application = site.servers[0].0.serve(&APPLICATION.replace("NAME", "r1"));
    site.expect_health([true, true]);

    let known = clients.lines().len();
    pause(30 * SECONDS);
    assert_eq!(daemon.log().matches("is down").count(), 1, "{}", daemon.log());
    assert!(Traffic::read(&clients.lines_after(known)).by_server().contains_key("r1"));
    site.director.ok("tcpcheck status");
}

#[test]
fn via_rip_keeps_a_server_without_the_vip() {
    let site = Site::new(VIP);
    let daemon = watch(&site.director, &rules(), "--via rip");
    site.servers[0].0.ok("rs-prep down --all");

    let _clients = site.start_clients();
    pause(20 * SECONDS);

    assert_none_failed(&daemon);
    assert!(site.director.ok("tcpcheck status").contains("safeguard via-vip is off: --via rip"));
}

#[test]
fn daemon_without_cap_net_raw_checks_the_own_addresses_and_says_so() {
    let mut site = Site::new(VIP);
    site.director.write(FILE, &rules());
    let limited = "setpriv --bounding-set=-net_raw --inh-caps=-net_raw";
    let daemon = site.director.spawn(&format!("{limited} tcpcheck watch --rules {FILE}"));
    daemon.wait_for_line("watching", 10 * SECONDS);
    pause(20 * SECONDS);

    assert_none_failed(&daemon);
    assert_eq!(weights(&site.director), [(1, 1), (2, 1)]);
    let status = site.director.ok("tcpcheck status");
    assert!(status.contains("safeguard via-vip is inactive: tcpcheck lacks CAP_NET_RAW"), "{status}");

    site.servers[0].1.clear();
    site.expect_health([false, true]);
    site.expect_servers(&["r2"]);
}
