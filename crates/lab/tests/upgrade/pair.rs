//! A pair follows the manual's upgrade steps under traffic.

use lab::fixtures::units;
use lab::tools::traffic::Traffic;
use lab::{Daemon, Host, Lab, SECONDS, wait};

use crate::recorded::pre_upgrade_command;
use crate::running_table::wait_for_stored_drain;

const VIP: &str = "10.0.0.100";
const CHECKS: &str = "--rules /run/rules";
const ROUTER: &str = "--interface ens192 --vrid 51 --vip 10.0.0.100";

struct Node {
    host: Host,
    daemons: [Daemon; 2],
}

impl Node {
    /// Boots a director, and starts the release as its units do.
    fn start(lab: &Lab, number: u8, checks: &str, router: &str) -> Self {
        let host = lab.host(&format!("d{number}"), &[&format!("10.0.0.{number}/24")]);
        let servers = [1, 2, 3].map(|n| format!("-a -t {VIP}:80 -r 10.0.0.{n} -g\n")).concat();
        host.write("/run/rules", &format!("-A -t {VIP}:80 -s rr\n{servers}"));
        units::write_options(&host, checks, router);

        let tcpcheck = host.spawn(&pre_upgrade_command(&format!("tcpcheck watch --ipvs {checks}")));
        tcpcheck.wait_for_line("watching", 10 * SECONDS);
        let vrrpd = host.spawn(&pre_upgrade_command(&format!("vrrpd {router}")));
        vrrpd.wait_for_line("started", 10 * SECONDS);
        Self { host, daemons: [tcpcheck, vrrpd] }
    }

    #[track_caller]
    fn wait_for_equal_peer(&self) {
        wait(30 * SECONDS, &format!("an equal peer of {}", self.host.name()), || {
            self.host.run("vrrpd status").stdout.contains(": equal")
        });
    }

    fn count_takeovers(&self) -> u64 {
        self.host.vrrpd_status().instances[0].counters.became_master
    }

    fn upgrade(&mut self) {
        self.host.ok(&pre_upgrade_command("vrrpd release --require-successor"));
        for daemon in self.daemons.iter().rev() {
            assert_eq!(daemon.stop(10 * SECONDS), 0, "{}", daemon.log());
        }
        self.daemons = units::DIRECTOR.map(|unit| units::start(&self.host, unit));
        wait(20 * SECONDS, "a result for each server", || {
            !self.host.ok("tcpcheck status").contains("not tried yet")
        });
        self.host.ok("vrrpd resume");
    }
}

/// Waits for ten more seconds of requests, in which any pending election ends.
fn keep_serving(client: &Daemon) {
    let wanted = client.lines().len() + 100;
    wait(30 * SECONDS, "100 requests", || client.lines().len() >= wanted);
}

fn upgrade_under_traffic(checks: &str, router: &str) {
    let lab = Lab::new();
    let _servers = [1, 2, 3]
        .map(|n| lab.real_server(&format!("r{n}"), &[&format!("10.0.0.{n}/24")], VIP, &["lab app NAME 80"]));
    let mut first = Node::start(&lab, 101, checks, router);
    wait(20 * SECONDS, "a master", || first.host.holds(VIP));
    let mut second = Node::start(&lab, 102, checks, router);
    first.wait_for_equal_peer();
    for node in [&first, &second] {
        node.host.ok(&pre_upgrade_command("tcpcheck drain 10.0.0.3"));
    }
    let client = lab.host("client", &["10.0.0.50/24"]);
    let client =
        client.spawn("lab client 10.0.0.100:80 --from 10.0.0.50 --rate 10 --timeout 2000 --protocol tcp");
    keep_serving(&client);

    second.upgrade();
    keep_serving(&client);
    assert_eq!([first.count_takeovers(), second.count_takeovers()], [1, 0]);
    first.upgrade();
    keep_serving(&client);
    assert_eq!([first.count_takeovers(), second.count_takeovers()], [0, 1]);

    let traffic = Traffic::read(&client.lines());
    assert_eq!(traffic.failed(), 0, "{:?}", traffic.reasons());
    assert_eq!(Vec::from_iter(traffic.by_server().into_keys()), ["r1", "r2"]);
    for node in [&first, &second] {
        node.wait_for_equal_peer();
        wait_for_stored_drain(&node.host, "10.0.0.3");
    }
}

#[test]
fn upgrade_with_the_options_of_the_previous_readme_loses_no_request() {
    upgrade_under_traffic(
        &format!(
            "{CHECKS} --check http://{VIP}/healthz --via vip --interval 1s --reset-after 30s --share-drains"
        ),
        &format!("{ROUTER} --nopreempt --follow-checks --sync-connections"),
    );
}

#[test]
fn upgrade_without_options_loses_no_request() {
    upgrade_under_traffic(CHECKS, ROUTER);
}
