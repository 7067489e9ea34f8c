//! Probes leave the neighbors' entries for a VIP, and other hosts' addresses, as they found them.

use lab::fixtures::rs_prep_hosts::{codes, report, set};
use lab::{Host, SECONDS, wait};
use lvs_protocol::paths::Method;

use crate::paths::{kinds, path};
use crate::site::{Site, VIP};

const WITHOUT_ARP_ANNOUNCE: &str =
    "sysctl -qw net.ipv4.conf.all.arp_ignore=1; ip address add 10.0.0.100/32 dev lo";
const PROBE: &str = "rs-prep probe 10.0.0.100 -p 80 -r 10.0.0.11 -t 500ms --json";
const MASTER_MAC: &str = "02:00:0a:00:00:01";
/// The MAC address of no host. An entry that keeps it was neither changed nor restored.
const UNTOUCHED: &str = "02:00:00:00:00:99";

/// Runs `probe` while the server's ARP cache is empty, and asserts the router's entry for the VIP afterwards.
#[track_caller]
fn assert_entry_after(site: &Site, server: &Host, mac: &str, probe: impl FnOnce()) {
    server.ok("ip neighbour flush all");
    site.router.write("/proc/sys/net/ipv4/neigh/ens192/locktime", "0");
    site.router.ok(&format!("ip neighbour replace {VIP} lladdr {UNTOUCHED} dev ens192 nud stale"));
    probe();
    wait(10 * SECONDS, "the server's last ARP request", || {
        server.ok("ip neighbour show nud incomplete").is_empty()
    });
    let entry = site.router.ok(&format!("ip neighbour show {VIP}"));
    assert!(entry.contains(mac), "{entry}");
}

#[test]
fn master_finds_an_announcement_and_reverts_it() {
    let site = Site::new();
    let (server, _service) = site.server(11, WITHOUT_ARP_ANNOUNCE, "80");
    let probe = || assert_eq!(codes(&site.master.run(PROBE)), set(&["announces"]));
    // The server repeats its request for a gateway that does not answer.
    for gateway in ["10.0.0.254", "10.0.0.253"] {
        server.ok(&format!("ip route replace default via {gateway}"));
        assert_entry_after(&site, &server, MASTER_MAC, probe);
    }
    site.master.ok("ip address del 10.0.0.100/32 dev ens192");
    site.master.ok("ip link add vmac link ens192 address 00:00:5e:00:01:33 up type macvlan mode private");
    site.master.ok("ip address add 10.0.0.100/32 dev vmac");
    assert_entry_after(&site, &server, "00:00:5e:00:01:33", probe);
}

#[test]
fn other_probes_provoke_no_announcement() {
    let site = Site::new();
    let (server, _service) = site.server(11, WITHOUT_ARP_ANNOUNCE, "80");
    assert_entry_after(&site, &server, UNTOUCHED, || {
        let found = report(&site.backup.run(PROBE));
        assert_eq!(found["servers"][0]["ports"][0]["vip"], "open", "{found}");
        assert!(found["not_checked"][0].as_str().unwrap().starts_with("announces: "), "{found}");
    });
    for gateway in ["10.0.0.254", "10.0.0.253"] {
        server.ok(&format!("ip route replace default via {gateway}"));
        assert_entry_after(&site, &server, UNTOUCHED, || drop(site.master.ok(&format!("{PROBE} --dad"))));
    }
    // This rule stands in for a firewall that admits only the VIP.
    server.ok("ip rule add from 10.0.0.11 ipproto tcp blackhole");
    assert_entry_after(&site, &server, UNTOUCHED, || {
        assert_eq!(codes(&site.backup.run(PROBE)), set(&["vip-only"]));
    });
}

#[test]
fn paths_are_probed_without_an_announcement() {
    let site = Site::new();
    let script = "rs-prep up 10.0.0.100 --tunnel
        sysctl -qw net.ipv4.conf.all.arp_announce=0 net.ipv4.conf.ens192.arp_announce=0";
    let (server, _service) = site.server(11, script, "80");
    for director in [&site.master, &site.backup] {
        for method in [Method::Direct, Method::Ipip] {
            assert_entry_after(&site, &server, UNTOUCHED, || {
                assert_eq!(kinds(director, &[path(VIP, "10.0.0.11", method)]), ["serves"]);
            });
        }
    }
}

#[test]
fn booting_host_keeps_its_ipv6_address() {
    let site = Site::new();
    site.router.write("/proc/sys/net/ipv6/conf/ens192/accept_dad", "1");
    site.router.write("/proc/sys/net/ipv6/conf/ens192/dad_transmits", "600");
    site.router.ok("ip address add fd00::99/64 dev ens192");
    site.master.ok("rs-prep probe fd00::99 --dad");
    kinds(&site.master, &[path("fd00::99", "fd00::2", Method::Direct)]);
    let address = site.router.ok("ip address show to fd00::99");
    assert!(address.contains("tentative") && !address.contains("dadfailed"), "{address}");
}
