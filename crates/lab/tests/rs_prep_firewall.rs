//! Firewall and NAT rules that intercept VIP traffic on a real server, detected by `rs-prep check` or `rs-prep
//! probe`. These tests need iptables, which the lab's newest kernel lacks (scripts/lab/runner).
#![allow(clippy::unwrap_used)]

use std::collections::BTreeSet;

use lab::fixtures::rs_prep_hosts::{
    PROBE, Pair, assert_dropped, assert_found_and_fixed, codes, director_pair, report, set, two_nics,
    wait_for_codes,
};
use lab::{SECONDS, wait};
use lvs_core::sys::clock;

#[test]
fn firewall_drops_vip() {
    let pair = Pair::serving("7885");
    pair.server.ok("iptables-legacy -A INPUT -d 192.168.15.111 -j DROP");
    pair.wait_for_probe_codes(&["vip-missing"]);
    let printed = pair.director.run(PROBE).stdout;
    assert!(printed.contains("or a firewall or rp_filter drops its packets"), "{printed}");
    pair.server.ok("iptables-legacy -F");
    pair.wait_for_probe_codes(&[]);
}

#[test]
fn nat_rule_for_vip() {
    let pair = Pair::serving("7885");
    pair.server.ok("iptables-legacy -t nat -A POSTROUTING -s 192.168.15.111 -j MASQUERADE");
    let check = pair.server.run("rs-prep check --json");
    assert_eq!((check.status, codes(&check)), (1, set(&["nat"])), "{check}");
    let command = report(&check)["findings"][0]["commands"][0].as_str().unwrap().to_owned();
    // The iptables variant depends on the host.
    pair.server.ok(&command.replace("iptables", "iptables-legacy"));
    assert_eq!(pair.server.run("rs-prep check").status, 0);
}

/// A connection whose start conntrack missed stalls, and resumes after the suggested commands.
#[test]
fn rule_drops_invalid_packets() {
    let pair = Pair::serving("7885");
    let server = &pair.server;
    let _echo = server.serve("lab echo r102 7886");
    let client = pair.lab.host("c50", &["192.168.8.50/21"]);
    // Emulate direct routing: send to the real server's MAC address.
    client.ok("ip neighbour replace 192.168.15.111 lladdr 02:00:c0:a8:0f:66 dev ens192 nud permanent");
    let connection = client.spawn("lab echo-client 192.168.15.111:7886");
    connection.wait_for_line("r102 5", 5 * SECONDS);
    server.ok("sysctl -qw net.netfilter.nf_conntrack_tcp_loose=0");
    server.ok("iptables-legacy -A INPUT -m conntrack --ctstate INVALID -j DROP");
    let check = server.run("rs-prep check --json");
    assert_eq!((check.status, codes(&check)), (0, set(&["conntrack-invalid"])), "{check}");
    let dropped = || {
        let list = server.ok("iptables-legacy -L INPUT -v -x -n");
        let line = list.lines().find(|line| line.contains("INVALID")).unwrap_or_default().to_owned();
        line.split_whitespace().next().and_then(|n| n.parse::<u64>().ok()).unwrap_or_default()
    };
    wait(10 * SECONDS, "a packet of the connection to be dropped", || dropped() > 0);
    for command in report(&check)["findings"][0]["commands"].as_array().unwrap() {
        server.ok(&command.as_str().unwrap().replace("iptables", "iptables-legacy"));
    }
    let fixed_at = clock::now();
    connection.wait_for_line_after(fixed_at, "r102 ", 10 * SECONDS);
    assert_eq!(codes(&server.run("rs-prep check --json")), set(&[]));
}

#[test]
fn strict_rp_filter_on_second_nic() {
    let (pair, sender, _remote_hosts) = two_nics();
    let server = &pair.server;
    server.ok("ip route replace default via 10.1.1.1");
    assert_dropped(server, &sender, true);
    // Directors send to the RIP on ens192, but replies to remote clients leave through ens224.
    assert_found_and_fixed(server, "192.168.15.111 -p 7885", &["rp-filter"]);
    assert_eq!(server.ok("sysctl -n net.ipv4.conf.ens192.rp_filter"), "2\n");
    assert_dropped(server, &sender, false);
    server.ok("rs-prep down --all");
    assert_ne!(server.ok("sysctl -n net.ipv4.conf.ens192.rp_filter"), "2\n", "down restores the value");
}

/// Firewall mark services loop too. The fix is to exempt the other director in the marking rule.
#[test]
fn fwmark_service_loops_between_directors() {
    let [master, backup, client] = director_pair();
    let rule = |more: &str| {
        format!(
            "iptables-legacy -t mangle -A PREROUTING -d 192.168.15.111 -p tcp {more} -j MARK --set-mark 7"
        )
    };
    let mut services = Vec::new();
    for host in [&master, &backup] {
        let service = host.serve(&format!("lab server {} 7885", host.name()));
        services.push(service);
        host.ok(&rule(""));
        host.ok("ipvsctl -A -f 7 -s rr");
        host.ok("ipvsctl -a -f 7 -r 192.168.15.100 -g");
        host.ok("ipvsctl -a -f 7 -r 192.168.15.101 -g");
    }
    let count_responses = || (0..4).filter(|_| client.run("lab get 192.168.15.111:7885").status == 0).count();
    assert_eq!(count_responses(), 3, "one of four connections is lost");
    let check = backup.run("rs-prep check 192.168.15.111 -p 7885 --json");
    assert_eq!((check.status, codes(&check)), (1, set(&["own-table"])), "{check}");
    let advice = report(&check)["findings"][0]["advice"][0].as_str().unwrap().to_owned();
    let more =
        advice.split_once("rule: ").unwrap().1.replace("MAC-OF-THE-OTHER-DIRECTOR", "02:00:c0:a8:0f:64");
    backup.ok("iptables-legacy -t mangle -F PREROUTING");
    backup.ok(&rule(&more));
    assert_eq!(backup.run("rs-prep check 192.168.15.111 -p 7885").status, 0);
    assert_eq!(count_responses(), 4);
}

/// Emulates a network that delivers only packets for a host's own address (cloud, port security). Every real server
/// passes its local check, but none receives VIP traffic.
#[test]
fn network_drops_vip_traffic() {
    let pair = Pair::serving("7885");
    let second = pair.lab.host("r103", &["192.168.15.103/21"]);
    second.ok("rs-prep up 192.168.15.111");
    let _service = second.serve("lab server r103 7885");
    let probe = format!("{PROBE} -r 192.168.15.103");
    wait_for_codes(&pair.director, &probe, BTreeSet::is_empty);
    for server in [&pair.server, &second] {
        server.ok("iptables-legacy -t raw -A PREROUTING -d 192.168.15.111 -j DROP");
        assert_eq!(server.run("rs-prep check 192.168.15.111 -p 7885").status, 0);
    }
    let probed = pair.director.run(&probe);
    assert_eq!(
        probed.stdout.matches("RIP open, VIP silent: the VIP is missing there").count(),
        2,
        "{probed}"
    );
}
