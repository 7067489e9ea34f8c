//! VIPs and real server addresses that are missing, misplaced or duplicated.

use lab::fixtures::rs_prep_hosts::{PROBE, Pair, assert_found_and_fixed, codes, set, wait_for_codes};
use lab::{Lab, SECONDS, wait};

use crate::VIP;

#[test]
fn wide_netmask_on_lo() {
    let pair = Pair::serving("7885");
    pair.server.ok("rs-prep down --all");
    pair.server.ok("ip address add 192.168.15.111/24 dev lo");
    let up = pair.server.run("rs-prep up 192.168.15.111");
    assert_eq!(up.status, 1, "{up}");
    assert!(up.stderr.contains("ip address del 192.168.15.111/24 dev lo"), "{up}");
    let check = pair.server.run("rs-prep check 192.168.15.111 --json");
    assert_eq!(codes(&check), set(&["vip-mask", "arp-ignore", "arp-announce"]), "{check}");
    assert_found_and_fixed(&pair.server, VIP, &["vip-mask", "arp-ignore", "arp-announce"]);
    assert!(pair.server.ok("ip address show dev lo").contains("192.168.15.111/32 brd"));
    pair.wait_for_probe_codes(&[]);
}

#[test]
fn vip_on_nic() {
    let pair = Pair::serving("7885");
    pair.server.ok("ip address del 192.168.15.111/32 dev lo");
    pair.server.ok("ip address add 192.168.15.111/21 dev ens192");
    pair.wait_for_probe_codes(&["leak"]);
    assert_eq!(pair.server.run("rs-prep up 192.168.15.111").status, 1);
    assert_found_and_fixed(&pair.server, VIP, &["vip-on-nic"]);
    pair.wait_for_probe_codes(&[]);
}

#[test]
fn missing_vip_despite_passing_rip_check() {
    let pair = Pair::serving("7885");
    pair.server.ok("rs-prep down --all");
    assert_eq!(pair.director.ok("lab get 192.168.15.102:7885"), "r102\n", "a TCP check of the RIP passes");
    pair.wait_for_probe_codes(&["vip-missing"]);
    let printed = pair.director.run(PROBE).stdout;
    assert!(printed.contains("RIP open, VIP silent: the VIP is missing there"), "{printed}");

    // With forwarding on, the server passes a client's SYN to the director, and another real server accepts it.
    let client = pair.lab.host("c50", &["192.168.8.50/21"]);
    let other = pair.lab.host("r103", &["192.168.15.103/21"]);
    let _service = other.serve("lab server r103 7885");
    other.ok("rs-prep up 192.168.15.111");
    pair.director.ok("ipvsctl -A -t 192.168.15.111:7885 -s rr");
    pair.director.ok("ipvsctl -a -t 192.168.15.111:7885 -r 192.168.15.103:7885 -g");
    pair.server.ok("sysctl -qw net.ipv4.ip_forward=1");
    wait_for_codes(&client, PROBE, |found| *found == set(&["vip-stranger"]));
    pair.server.ok("sysctl -qw net.ipv4.ip_forward=0");
    assert_found_and_fixed(&pair.server, VIP, &["vip-missing", "arp-ignore", "arp-announce"]);
    pair.wait_for_probe_codes(&[]);
}

#[test]
fn loopback_down() {
    let pair = Pair::serving("7885");
    pair.server.ok("ip link set lo down");
    let check = pair.server.run("rs-prep check --json");
    assert!(codes(&check).contains("device-down"), "{check}");
    pair.server.ok("rs-prep check --fix");
    pair.wait_for_probe_codes(&[]);
}

#[test]
fn real_server_on_another_network() {
    let pair = Pair::serving("7885");
    pair.director.ok("ip route add 10.5.5.5/32 via 192.168.8.1");
    let probe = pair.director.run(&format!("{PROBE} -r 10.5.5.5 --json"));
    assert_eq!(codes(&probe), set(&["no-server"]), "{probe}");
}

#[test]
fn duplicate_real_server_address() {
    let pair = Pair::serving("7885");
    pair.wait_for_probe_codes(&[]);
    let other = pair.lab.host("r103", &["192.168.15.103/21"]);
    other.ok("ip address add 192.168.15.102/32 dev ens192");
    wait_for_codes(&pair.director, PROBE, |found| found.contains("two-servers"));
    assert_eq!(pair.director.run(PROBE).status, 1);
    other.ok("ip address del 192.168.15.102/32 dev ens192");
    pair.wait_for_probe_codes(&[]);
}

#[test]
fn vip_on_two_directors_or_none() {
    let lab = Lab::new();
    let (one, two) = (lab.host("d100", &["192.168.15.100/21"]), lab.host("d101", &["192.168.15.101/21"]));
    let client = lab.host("c50", &["192.168.8.50/21"]);
    let server = lab.host("r102", &["192.168.15.102/21"]);
    server.ok("rs-prep up 192.168.15.111");
    let probe = "rs-prep probe 192.168.15.111 --dev ens192 -r 192.168.15.102 -t 300ms --json";
    assert_eq!(codes(&client.run(probe)), set(&["no-holder"]));
    one.ok("ip address add 192.168.15.111/32 dev ens192");
    assert_eq!((codes(&client.run(probe)), codes(&one.run(probe))), (set(&[]), set(&[])));
    // With two interfaces on the LAN both answer ARP, until arp_filter is set.
    one.nic("ens224", &["192.168.15.200/21"]);
    wait(10 * SECONDS, "both interfaces answer ARP", || codes(&client.run(probe)) == set(&["two-holders"]));
    one.ok("sysctl -qw net.ipv4.conf.all.arp_filter=1");
    assert_eq!(codes(&client.run(probe)), set(&[]));
    one.ok("ip link delete ens224");
    one.ok("sysctl -qw net.ipv4.conf.all.arp_filter=0");
    two.ok("ip address add 192.168.15.111/32 dev ens192");
    for host in [&client, &one, &two] {
        let output = host.run(probe);
        assert_eq!((output.status, codes(&output)), (1, set(&["two-holders"])), "{output}");
    }
    let printed = one.run(&probe.replace("--json", "")).stdout;
    assert!(printed.contains("two directors hold the VIP: this one and"), "{printed}");

    // With use_vmac both directors have the same MAC address.
    for host in [&one, &two] {
        host.ok("ip address del 192.168.15.111/32 dev ens192");
        host.ok("sysctl -qw net.ipv4.conf.ens192.arp_ignore=1");
        host.ok("ip link add vrrp.51 link ens192 address 00:00:5e:00:01:33 up type macvlan mode private");
    }
    // A master must not mistake its own ARP replies to other hosts for a conflict.
    let _arp_flood = client.spawn("lab arp-flood 192.168.15.111 ens192 200");
    let found = || [&client, &one, &two].map(|host| codes(&host.run(probe)));
    one.ok("ip address add 192.168.15.111/32 dev vrrp.51");
    assert_eq!(found(), [set(&[]), set(&[]), set(&[])]);
    two.ok("ip address add 192.168.15.111/32 dev vrrp.51");
    assert_eq!(found(), [set(&[]), set(&["two-holders"]), set(&["two-holders"])]);
}

/// Preparing a director like a real server hides the VIP from the LAN.
#[test]
fn vip_on_lo_of_director() {
    let pair = Pair::serving("7885");
    pair.director.ok("ip address del 192.168.15.111/32 dev ens192");
    pair.director.ok("rs-prep up 192.168.15.111");
    pair.wait_for_probe_codes(&["no-holder"]);
    pair.director.ok("rs-prep down 192.168.15.111");
    pair.director.ok("ip address add 192.168.15.111/32 dev ens192");
    pair.wait_for_probe_codes(&[]);
}
