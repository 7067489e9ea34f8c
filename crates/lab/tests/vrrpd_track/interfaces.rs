//! Tracked interfaces, including those of VIPs, routes and static addresses.

use lab::SECONDS;
use lab::fixtures::vrrp_routers::Program;

use crate::scenario::{GLOBALS, both, instance};

#[test]
fn interface_adjusts_priority_or_faults() {
    let file = [
        GLOBALS.to_owned(),
        instance("A", 51, 100, "track_interface {\n ens224 weight 30\n }"),
        instance("B", 52, 100, "track_interface {\n ens224 weight -30\n }"),
        instance("C", 53, 100, "track_interface {\n ens224 weight 40 reverse\n }"),
        instance("D", 54, 100, "track_interface {\n ens224\n }"),
    ]
    .concat();
    both(&file, |s| {
        for (name, priority) in [("A", 130), ("B", 100), ("C", 60), ("D", 100)] {
            s.until_master(name, priority);
        }
        s.host.ok("ip link set ens224 down");
        let down = [("A", "MASTER_PRIORITY 100"), ("B", "MASTER_PRIORITY 70"), ("C", "MASTER_PRIORITY 100")];
        for (name, state) in down.into_iter().chain([("D", "FAULT 100")]) {
            s.until(name, state);
        }
        s.host.ok("ip link set ens224 up");
        for (name, priority) in [("A", 130), ("B", 100), ("C", 60), ("D", 100)] {
            s.until_master(name, priority);
        }
    });
}

#[test]
fn up_down_delays_debounce_link() {
    // The kernel itself takes up to a second to report a restored carrier.
    let delays = "interface_up_down_delays {\n ens224 5 1\n}\n";
    let tracked = instance("A", 51, 100, "track_interface {\n ens224\n }");
    both(&[GLOBALS, delays, &tracked, &instance("B", 52, 100, "promote_secondaries")].concat(), |s| {
        let lab = s.host.lab();
        let port = lab.port(s.host.name(), "ens224");
        let set = |state: &str| _ = lab.switch().ok(&format!("ip link set {port} {state}"));
        s.until("A", "MASTER 100");
        set("down");
        s.wait("no carrier", || s.host.ok("ip link show ens224").contains("NO-CARRIER"));
        set("up");
        s.wait("carrier", || !s.host.ok("ip link show ens224").contains("NO-CARRIER"));
        let down = lvs_core::sys::clock::now();
        set("down");
        s.until("A", "FAULT 100");
        assert!(lvs_core::sys::clock::now() - down >= 5 * SECONDS, "{:?}", s.program);
        set("up");
        s.until("A", "MASTER 100");
        let wanted = ["BACKUP", "MASTER", "FAULT", "BACKUP", "MASTER"].map(|state| format!("{state} 100"));
        assert_eq!(
            s.states("A"),
            wanted,
            "{:?}: the first carrier loss is shorter than the delay and is ignored",
            s.program
        );
        // On the newest kernels keepalived does not set this sysctl.
        if s.program == Program::Vrrpd {
            assert_eq!(s.host.ok("sysctl -n net.ipv4.conf.ens192.promote_secondaries").trim(), "1");
        }
    });
}

#[test]
fn vip_or_route_interface_down_faults_unless_no_track() {
    let excluded = |line: &str| format!("virtual_ipaddress_excluded {{\n {line}\n }}");
    let route = |words: &str| format!("virtual_routes {{\n 10.8.0.0/16 via 10.1.0.9 dev ens224 {words}\n }}");
    let rule = "virtual_rules {\n from 10.8.0.0/16 iif ens224 lookup main preference 77\n }";
    let tracked =
        format!("track_interface {{\n ens224 weight 30\n }}\n {}", excluded("10.1.0.55/24 dev ens224"));
    let file = [
        GLOBALS.to_owned(),
        instance("A", 51, 100, &excluded("10.1.0.51/24 dev ens224")),
        instance("B", 52, 100, &excluded("10.1.0.52/24 dev ens224 no_track")),
        instance("C", 53, 100, &route("")),
        instance("D", 54, 100, &route("metric 7 no_track")),
        instance("E", 55, 100, &tracked),
        instance("F", 56, 100, rule),
    ]
    .concat();
    let (fault, master) = (["A", "C", "E", "F"], ["B", "D"]);
    both(&file, |s| {
        let all_masters = || {
            for name in fault.into_iter().chain(master) {
                s.until_master(name, 100);
            }
        };
        all_masters();
        s.host.ok("ip link set ens224 down");
        for name in fault {
            s.wait(&format!("{name} in FAULT"), || {
                s.states(name).last().is_some_and(|l| l.starts_with("FAULT"))
            });
        }
        if s.program == Program::Vrrpd {
            s.daemon.wait_for_line("A: failed on ens192: interface ens224: taking no part", 5 * SECONDS);
            let status = s.host.ok("vrrpd status");
            assert!(status.contains("tracks     interface ens224 is down: fault"), "{status}");
        }
        s.host.ok("ip link set ens224 up");
        all_masters();
        for name in master {
            assert!(!s.states(name).iter().any(|l| l.starts_with("FAULT")), "{:?}: {name}", s.program);
        }
    });
}

#[test]
fn missing_interface_faults_until_it_appears() {
    let globals = GLOBALS.replace("global_defs {", "global_defs {\n dynamic_interfaces");
    let file = [
        globals,
        instance("A", 51, 100, "virtual_ipaddress_excluded {\n 10.2.0.51/24 dev later\n }"),
        instance("B", 52, 100, "virtual_routes {\n 10.8.0.0/16 dev later\n }"),
        instance("C", 53, 100, "virtual_ipaddress_excluded {\n 10.2.0.53/24 dev later no_track\n }"),
    ]
    .concat();
    both(&file, |s| {
        s.until("A", "FAULT 100");
        s.until("B", "FAULT 100");
        s.until("C", "MASTER 100");
        s.host.nic("later", &["10.2.0.1/24"]);
        s.until("A", "MASTER 100");
        s.until("B", "MASTER 100");
        s.wait("the address", || s.host.ok("ip -o address show dev later").contains("10.2.0.51/24"));
        s.wait("the route", || s.host.ok("ip route").contains("10.8.0.0/16 dev later"));
    });
}

#[test]
fn static_address_interface_faults_track_group() {
    let group = "track_group T {\n group {\n A\n }\n}\n\
                 static_ipaddress {\n 10.2.0.1/24 dev ens224 track_group T\n}\n";
    let file = [GLOBALS, group, &instance("A", 51, 100, ""), &instance("B", 52, 100, "")].concat();
    both(&file, |s| {
        ["A", "B"].iter().for_each(|name| s.until(name, "MASTER 100"));
        s.host.ok("ip link set ens224 down");
        s.until("A", "FAULT 100");
        s.host.ok("ip link set ens224 up");
        s.until("A", "MASTER 100");
        assert_eq!(s.states("B"), ["BACKUP 100", "MASTER 100"], "{:?}", s.program);
    });
}
