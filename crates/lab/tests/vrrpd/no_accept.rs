//! `no_accept`: the VIP answers ARP but drops traffic.

use lab::fixtures::doctor_cluster::{DoctorCluster, Fault, Topology};

use lab::fixtures::vrrp_routers::{VRRPD, file, holds, router};
use lab::{SECONDS, wait};

#[test]
fn firewall_rules_drop_traffic_but_not_arp() {
    let ipv6_instance = file(100, "no_accept")
        .replace("VI_1", "VI_2")
        .replace("192.168.15.111", "fe80::1:1\n 2001:db8::111/64");
    let host = router(&[file(100, "no_accept"), ipv6_instance].concat());
    let peer = host.lab().host("peer", &["192.168.15.101/21", "2001:db8::101/64"]);
    let _server = host.serve("lab server d100 22");
    let daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the VIPs", || holds(&host) && host.ok("ip -o address").contains("2001:db8::111/64"));
    let request = |address: &str| peer.run(&format!("lab get {address}:22")).stdout;
    assert_eq!(request("192.168.15.100"), "d100\n");
    assert_eq!(request("[2001:db8::100]"), "d100\n");
    if !lab::has_inet_nftables() {
        // Without nftables the daemon logs a warning and still holds the VIPs.
        daemon.wait_for_line("no_accept: nftables: ", 5 * SECONDS);
        assert_eq!(request("192.168.15.111"), "d100\n");
    }
    if lab::lacks_firewall() {
        return;
    }
    for vip in ["192.168.15.111", "[2001:db8::111]"] {
        assert_eq!(request(vip), "", "{}", daemon.log());
        // ARP and neighbor discovery must still work, or nothing could be routed via the VIP.
        let found = peer.ok(&format!("ip neigh show {}", vip.trim_matches(['[', ']'])));
        assert!(found.contains("lladdr 02:00:c0:a8:0f:64"), "{found}");
    }
    // Reloads remove and reinstall the filter.
    host.write("/etc/vrrp.conf", &file(100, ""));
    host.ok("vrrpd reload");
    wait(5 * SECONDS, "the VIP to accept traffic", || request("192.168.15.111") == "d100\n");
    host.write("/etc/vrrp.conf", &file(100, "no_accept"));
    host.ok("vrrpd reload");
    assert_eq!(request("192.168.15.111"), "");
    // `flush` removes the filter after a kill. A normal stop removes it too.
    daemon.kill();
    assert!(host.ok("nft list ruleset").contains("192.168.15.111"));
    host.ok("vrrpd flush --config /etc/vrrp.conf");
    assert_eq!(host.ok("nft list ruleset"), "");
    let daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the VIP", || holds(&host));
    assert!(host.ok("nft list ruleset").contains("192.168.15.111"));
    assert_eq!(daemon.stop(10 * SECONDS), 0);
    assert_eq!(host.ok("nft list ruleset"), "");
    // The next start also removes a leftover filter that is no longer configured.
    let daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the filter", || host.ok("nft list ruleset").contains("192.168.15.111"));
    daemon.kill();
    host.write("/etc/vrrp.conf", &file(100, ""));
    let _daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the filter to be removed", || host.ok("nft list ruleset").is_empty());
}

#[test]
fn doctor_names_the_keyword_and_its_fix_admits_the_clients() {
    if lab::lacks_firewall() {
        return;
    }
    let cluster = DoctorCluster::start(Topology::FloatingIp, "edit 's/#instance/no_accept/'");
    assert!(!cluster.serves());
    cluster.check_faults(&[Fault {
        on: "d1",
        cause: ":",
        repair: "",
        expect: &[("d1", "strict-no-accept")],
    }]);
}
