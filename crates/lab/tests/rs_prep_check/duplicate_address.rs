//! `probe --dad` tests whether a VIP is in use.

use lab::fixtures::vrrp_routers::{FILE, VRRPD, file, routers};
use lab::{Host, Lab, SECONDS, wait};
use lvs_core::sys::clock;
use serde_json::{Value, json};

use crate::VIP;

const VIP6: &str = "2001:db8::111";

fn probe(host: &Host, arguments: &str) -> Value {
    let output = host.run(&format!("rs-prep probe {arguments} --dev ens192 --json"));
    serde_json::from_str(&output.stdout).unwrap_or_else(|_| panic!("{output}"))
}

/// Returns the `vrid` of each answer.
fn vrids(host: &Host, vip: &str) -> Value {
    let report = probe(host, &format!("{vip} --dad"));
    report["answers"].as_array().unwrap().iter().map(|answer| answer["vrid"].clone()).collect()
}

#[test]
fn proxy_arp_router_is_not_an_owner() {
    let lab = Lab::new();
    let (director, router) = (lab.host("d100", &["192.168.15.100/21"]), lab.host("g1", &["192.168.8.1/21"]));
    router.ok("ip link add far up type veth peer name end");
    router.ok("ip link set end up");
    router.ok("ip route add 192.168.15.111/32 dev far");
    router.ok("sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.ens192.proxy_arp=1 net.ipv4.neigh.ens192.proxy_delay=0");
    let report = probe(&director, &format!("{VIP} --dad"));
    assert!(
        report["well"] == true && report["answers"] == json!([]) && report["findings"] == json!([]),
        "{report}"
    );
    assert_eq!(router.ok("ip -4 neighbour show"), "");
    let ordinary = probe(&director, VIP);
    assert!(ordinary["answers"][0]["mac"].is_string(), "{ordinary}");
}

#[test]
fn owner_without_vrrp_is_found() {
    let lab = Lab::new();
    let director = lab.host("d100", &["192.168.15.100/21", "2001:db8::100/64"]);
    let owner = lab.host("c50", &["192.168.15.111/21", "2001:db8::111/64"]);
    for vip in [VIP, VIP6] {
        assert_eq!(vrids(&director, vip), json!([null]), "{vip}");
        let text = director.ok(&format!("rs-prep probe {vip} --dad"));
        assert!(text.contains(&format!("in use: {vip}, by ")) && !text.contains("healthy"), "{text}");
    }
    assert_eq!(owner.ok("ip -4 neighbour show"), "");
    assert!(director.ok("rs-prep probe 192.168.15.112 --dad").ends_with("free: 192.168.15.112\n"));
    assert_eq!(vrids(&director, "2001:db8::112"), json!([]));
}

#[test]
fn backup_reports_the_vrid_of_the_master() {
    for (vip, lines) in [(VIP, ""), (VIP, "use_vmac"), (VIP6, ""), (VIP6, "use_vmac")] {
        let [master, backup] = routers(["", ""]);
        master.write(FILE, &file(150, lines).replace(VIP, vip));
        backup.write(FILE, &file(100, lines).replace(VIP, vip));
        let holds = |host: &Host| host.ok("ip -o address show").contains(vip);
        let _daemons = [master.spawn(VRRPD), backup.spawn(VRRPD)];
        wait(30 * SECONDS, "one master", || holds(&master) && !holds(&backup));
        assert_eq!(vrids(&backup, vip), json!([51]), "{vip} {lines}");
        let ordinary = probe(&backup, vip);
        assert!(ordinary["answers"][0].get("vrid").is_none(), "{ordinary}");
    }
}

#[test]
fn every_one_of_a_thousand_servers_is_tested() {
    let lab = Lab::new();
    let (director, server) =
        (lab.host("d100", &["192.168.15.100/21"]), lab.host("r102", &["192.168.15.102/21"]));
    let _owner = lab.host("c50", &["192.168.15.111/21"]);
    // One host stands in for all servers. It lacks the VIP, so the probe waits for every timeout.
    server.ok("ip route add local 192.168.8.0/22 dev lo");
    let rips: Vec<_> = (1..=1000).map(|n| format!("-r 192.168.{}.{}", 8 + n / 256, n % 256)).collect();
    let start = clock::now();
    let report = probe(&director, &format!("{VIP} --dad -p 80 {}", rips.join(" ")));
    assert!(clock::now() < start + 5 * SECONDS, "the waits must overlap");
    let servers = report["servers"].as_array().unwrap();
    assert_eq!(servers.iter().filter(|server| server["ports"][0]["rip"] == "closed").count(), 1000);
    assert_eq!(report["answers"].as_array().unwrap().len(), 1);
}
