//! `rs-prep heal`: correcting stale neighbor caches.

use lab::fixtures::rs_prep_hosts::{PROBE, Pair};
use lab::{Lab, SECONDS, wait};

/// A client keeps a real server's MAC address cached while it has traffic. The director's gratuitous ARP corrects it.
#[test]
fn heal_fixes_arp_cache_only_from_vip_holder() {
    let pair = Pair::serving("7885");
    let client = pair.lab.host("c50", &["192.168.8.50/21"]);
    let cache = || client.ok("ip neighbour show 192.168.15.111");
    client.ok("ip neighbour replace 192.168.15.111 lladdr 02:00:c0:a8:0f:66 dev ens192 nud reachable");
    assert_eq!(client.ok("lab get 192.168.15.111:7885"), "r102\n", "the request bypasses the director");
    assert_eq!(
        pair.server.run("rs-prep heal 192.168.15.111 --dev ens192").status,
        1,
        "heal fails on a host that does not hold the VIP"
    );
    assert_eq!(pair.director.run(PROBE).status, 0, "probe neither detects nor fixes a stale cache");
    assert!(cache().contains("02:00:c0:a8:0f:66"));
    pair.director.ok("rs-prep heal 192.168.15.111 --dev ens192");
    assert!(cache().contains("02:00:c0:a8:0f:64"), "{}", cache());

    // While a real server leaks the VIP, the correction would not last.
    for name in ["all", "ens192"] {
        pair.server.ok(&format!("sysctl -qw net.ipv4.conf.{name}.arp_ignore=0"));
    }
    let heal = pair.director.run("rs-prep heal 192.168.15.111 --dev ens192 -c 1");
    assert_eq!(heal.status, 1, "{heal}");
    assert!(heal.stdout.contains("not announced: fix the errors above first"), "{heal}");
    pair.director.ok("rs-prep heal 192.168.15.111 --dev ens192 -c 1 --force");
}

#[test]
fn heal_fixes_ipv6_neighbor_cache() {
    let lab = Lab::new();
    let director = lab.host("d100", &["192.168.15.100/21", "2001:db8::100/64", "2001:db8::111/128"]);
    let server = lab.host("r102", &["192.168.15.102/21", "2001:db8::102/64"]);
    let client = lab.host("c50", &["192.168.8.50/21", "2001:db8::50/64"]);
    wait(10 * SECONDS, "duplicate address detection to finish", || {
        [&director, &server, &client].iter().all(|host| !host.ok("ip -6 address").contains("tentative"))
    });
    let cache = || client.ok("ip neighbour show 2001:db8::111");
    client.ok("ip neighbour replace 2001:db8::111 lladdr 02:00:c0:a8:0f:66 dev ens192 nud reachable");
    director.ok("rs-prep heal 2001:db8::111 --dev ens192 -c 1");
    assert!(cache().contains("02:00:c0:a8:0f:64"), "{}", cache());

    // While a real server leaks the VIP, the correction would not last.
    server.ok("ip address add 2001:db8::111/128 dev ens192 nodad");
    let heal = director.run("rs-prep heal 2001:db8::111 --dev ens192 -c 1");
    assert_eq!(heal.status, 1, "{heal}");
    assert!(heal.stdout.contains("not announced: fix the errors above first"), "{heal}");
}
