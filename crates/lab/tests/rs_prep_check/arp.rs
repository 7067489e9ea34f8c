//! ARP settings and other causes of a real server answering for the VIP.

use lab::fixtures::rs_prep_hosts::{
    PROBE, Pair, assert_found_and_fixed, assert_found_and_fixed_with, codes, report, set, wait_for_codes,
};
use lab::{Lab, SECONDS, wait};

#[test]
fn arp_settings_on_lo_are_ineffective() {
    let pair = Pair::serving("7885");
    let (director, server) = (&pair.director, &pair.server);
    server.ok("sysctl -qw net.ipv4.conf.all.arp_ignore=0 net.ipv4.conf.all.arp_announce=0");
    server.ok("sysctl -qw net.ipv4.conf.ens192.arp_ignore=0 net.ipv4.conf.ens192.arp_announce=0");
    server.ok("sysctl -qw net.ipv4.conf.lo.arp_ignore=1 net.ipv4.conf.lo.arp_announce=2");
    let probe = director.run(PROBE);
    assert_eq!(probe.status, 1, "{probe}");
    assert!(probe.stdout.contains("192.168.15.102 (02:00:c0:a8:0f:66) answers ARP for the VIP"), "{probe}");
    let check = server.run("rs-prep check");
    assert!(check.stdout.contains("the value of lo has no effect, so set it for all"), "{check}");
    assert_found_and_fixed(server, "", &["arp-ignore", "arp-announce"]);
    pair.wait_for_probe_codes(&[]);
}

#[test]
fn arp_announce_1_leaks_vip_in_requests() {
    let pair = Pair::serving("7885");
    for name in ["all", "ens192"] {
        pair.server.ok(&format!("sysctl -qw net.ipv4.conf.{name}.arp_announce=1"));
    }
    pair.server.ok("ip neighbour flush all");
    // The director drops ARP requests whose sender is its own VIP, so the probe gets no response.
    wait_for_codes(&pair.director, PROBE, |found| *found == set(&["announces"]));
    assert_found_and_fixed(&pair.server, "", &["arp-announce"]);
    pair.server.ok("ip neighbour flush all");
    pair.wait_for_probe_codes(&[]);
}

#[test]
fn higher_interface_value_overrides_all() {
    let pair = Pair::serving("7885");
    for (name, value, code) in [("arp_ignore", 5, "arp-ignore"), ("arp_announce", 3, "arp-announce")] {
        pair.server.ok(&format!("sysctl -qw net.ipv4.conf.ens192.{name}={value}"));
        if code == "arp-ignore" {
            pair.wait_for_probe_codes(&["leak"]);
        }
        assert_found_and_fixed(&pair.server, "", &[code]);
        pair.wait_for_probe_codes(&[]);
    }
    pair.server.ok("sysctl -qw net.ipv4.conf.ens192.arp_ignore=8");
    pair.wait_for_probe_codes(&["no-server"]);
    assert_found_and_fixed(&pair.server, "", &["arp-mute"]);
}

#[test]
fn interface_added_later_is_checked() {
    let pair = Pair::serving("7885");
    pair.server.ok("sysctl -qw net.ipv4.conf.all.arp_ignore=0 net.ipv4.conf.all.arp_announce=0");
    pair.server.nic("ens224", &["192.168.15.202/21"]);
    wait_for_codes(&pair.director, PROBE, |found| found.contains("leak"));
    let probe = pair.director.run(PROBE);
    assert!(probe.stdout.contains("(02:00:c0:a8:0f:ca) answers ARP for the VIP"), "{probe}");
    let check = pair.server.run("rs-prep check");
    assert!(check.stdout.contains("ens224 answers ARP for the VIP"), "{check}");
    assert!(!check.stdout.contains("ens192 answers"), "{check}");
    assert_found_and_fixed(&pair.server, "", &["arp-ignore", "arp-announce"]);
    pair.wait_for_probe_codes(&[]);
}

#[test]
fn bridge_is_checked_instead_of_its_port() {
    let lab = Lab::new();
    let director = lab.host("d100", &["192.168.15.100/21", "192.168.15.111/32"]);
    let server = lab.host("r102", &[]);
    server.ok("ip link add br0 type bridge");
    server.ok("ip link set br0 address 02:00:c0:a8:0f:66 up");
    server.ok("ip link set ens192 master br0");
    server.ok("ip address add 192.168.15.102/21 dev br0");
    server.ok("ip route add default via 192.168.8.1");
    server.ok("sysctl -qw net.ipv4.conf.ens192.arp_ignore=1 net.ipv4.conf.ens192.arp_announce=2");
    server.ok("ip address add 192.168.15.111/32 dev lo");
    let probe = "rs-prep probe 192.168.15.111 --dev ens192 -r 192.168.15.102 -t 300ms --json";
    wait(10 * SECONDS, "the bridge to forward", || codes(&director.run(probe)) == set(&["leak"]));
    assert_found_and_fixed(&server, "", &["arp-ignore", "arp-announce"]);
    assert_eq!(codes(&director.run(probe)), set(&[]));
}

#[test]
fn proxy_arp() {
    let pair = Pair::serving("7885");
    pair.server.ok("sysctl -qw net.ipv4.conf.ens192.proxy_arp=1");
    let fix = pair.server.run("rs-prep check --fix --json");
    assert_eq!((fix.status, codes(&fix)), (0, set(&["proxy-arp"])), "proxy ARP may be intended: {fix}");
    assert_eq!(pair.server.ok("sysctl -n net.ipv4.conf.ens192.proxy_arp"), "1\n");
    assert_found_and_fixed_with(&pair.server, "", &["proxy-arp"], "--fix=proxy-arp");
    pair.server.ok("sysctl -qw net.ipv4.conf.ens192.proxy_arp_pvlan=1");
    assert_found_and_fixed_with(&pair.server, "", &["proxy-arp"], "--fix=proxy-arp");
    pair.server.ok("ip neighbour add proxy 192.168.15.111 dev ens192");
    assert_found_and_fixed(&pair.server, "", &["proxy-entry"]);
}

/// With initscripts before RHEL 8, ifup sends gratuitous ARP for every configured address.
#[test]
fn ifcfg_file_announces_vip() {
    let pair = Pair::serving("7885");
    let dir = "/etc/sysconfig/network-scripts";
    pair.server.ok(&format!("mkdir -p {dir}"));
    pair.server
        .write(&format!("{dir}/ifcfg-lo:0"), "DEVICE=lo:0\nIPADDR=192.168.15.111\nNETMASK=255.255.255.255\n");
    pair.server.ok("rs-prep persist --format sysctl.d --write");
    let check = pair.server.run("rs-prep check --json");
    assert_eq!((check.status, codes(&check)), (0, set(&["ifup-announces"])), "{check}");
    let command = report(&check)["findings"][0]["commands"][0].as_str().unwrap().to_owned();
    pair.server.sh(&command);
    let check = pair.server.run("rs-prep check --json");
    assert_eq!((check.status, codes(&check)), (0, set(&[])), "{check}");
}

#[test]
fn ipv6_vip_leaks_only_from_nic_or_proxy() {
    let lab = Lab::new();
    let director = lab.host("d100", &["2001:db8::100/64", "2001:db8::111/128"]);
    let server = lab.host("r102", &["2001:db8::102/64"]);
    let _service = server.serve("lab server r102 7885");
    server.ok("rs-prep up 2001:db8::111");
    let probe = "rs-prep probe 2001:db8::111 --dev ens192 -p 7885 -r 2001:db8::102 -t 300ms";
    let probed = || codes(&director.run(&format!("{probe} --json")));
    wait(10 * SECONDS, "duplicate address detection to finish", || probed() == set(&[]));
    assert!(director.ok(probe).contains("[2001:db8::102]:7885: RIP open, VIP open\n"));
    let check = server.run("rs-prep check 2001:db8::111 --json");
    assert_eq!((check.status, codes(&check)), (0, set(&["no-gateway"])), "{check}");
    server.ok("ip -6 route add default via 2001:db8::1");

    server.ok("rs-prep down --all");
    server.ok("ip address add 2001:db8::111/128 dev ens192 nodad");
    wait(10 * SECONDS, "the probe reports the leak", || probed() == set(&["leak"]));
    assert_found_and_fixed(&server, "2001:db8::111", &["vip-on-nic"]);
    assert_eq!(probed(), set(&[]));

    server.ok("ip neighbour add proxy 2001:db8::111 dev ens192");
    server.ok("sysctl -qw net.ipv6.conf.ens192.proxy_ndp=1");
    assert_found_and_fixed(&server, "2001:db8::111", &["proxy-entry"]);
    assert_eq!(probed(), set(&[]));
}

#[test]
fn probe_does_not_claim_the_address_of_a_booting_server() {
    let lab = Lab::new();
    let director = lab.host("director", &["10.0.0.101/24", "fd00::101/64"]);
    let server = lab.host("r1", &["10.0.0.9/24"]);
    server.ok("sysctl -qw net.ipv6.conf.ens192.accept_dad=1 net.ipv6.conf.ens192.dad_transmits=100");
    server.ok("ip address add fd00::1/64 dev ens192");
    let probe = director.run("rs-prep probe fd00::100 --dev ens192 -r fd00::1 -t 300ms --json");
    assert!(probe.stdout.contains("no-server"), "{probe}");
    let addresses = server.ok("ip address show tentative");
    assert!(addresses.contains("fd00::1/64") && !addresses.contains("dadfailed"), "{addresses}");

    // The kernel has no such detection for IPv4, but it caches the sender of any request other than an ARP probe.
    director.ok("ip neighbour add 10.0.0.9 dev ens192 nud failed");
    // Without this, the reply to a SYN would fill the cache too.
    server.ok("ip rule add ipproto tcp blackhole");
    director.run("rs-prep probe 10.0.0.100 --dev ens192 -r 10.0.0.9 -t 300ms");
    assert!(server.ok("ip neighbour show 10.0.0.101").contains("lladdr"));
}
