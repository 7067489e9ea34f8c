//! Interfaces that appear, disappear, change their MAC address, or are recreated before the daemon notices.

use lab::fixtures::vrrp_routers::{VRRPD, file, holds, router};
use lab::{Lab, SECONDS, Signal, wait};
use lvs_core::sys::clock;

#[test]
fn recreated_interface_rejoins_multicast_group() {
    let lab = Lab::new();
    let host = lab.bare_host("d100");
    let make = |index: u32| {
        format!(
            "ip link add ens192 index {index} type veth peer name peer && ip link set peer up && \
             ip link set ens192 up && ip address add 192.168.15.100/21 dev ens192"
        )
    };
    host.ok(&["sh", "-c", &make(77)]);
    host.write("/etc/vrrp.conf", &file(100, ""));
    let daemon = host.spawn(VRRPD);
    let joined = || host.ok("ip maddress show dev ens192").contains("224.0.0.18");
    wait(10 * SECONDS, "the multicast group to be joined", joined);
    wait(10 * SECONDS, "the VIP", || host.ok("ip -o address").contains("192.168.15.111/32"));
    for index in [77, 78] {
        // Freeze the daemon so that it receives both events together.
        daemon.signal(Signal::SIGSTOP);
        host.ok(&["sh", "-c", &format!("ip link delete ens192 && {}", make(index))]);
        daemon.signal(Signal::SIGCONT);
        wait(10 * SECONDS, "the multicast group to be joined on the new interface", joined);
        wait(10 * SECONDS, "the VIP on the new interface", || {
            host.ok("ip -o address").contains("192.168.15.111/32")
        });
    }
    // A missing interface does not make a reload fail.
    host.ok("ip link delete ens192");
    daemon.wait_for_line("taking no part in the election", 10 * SECONDS);
    host.write("/etc/vrrp.conf", &file(120, ""));
    host.ok("vrrpd reload");
    assert_eq!(daemon.stop(10 * SECONDS), 0);
}

#[test]
fn interface_can_appear_disappear_and_return() {
    let lab = Lab::new();
    let host = lab.bare_host("d100");
    // A missing interface is temporary (status 1), while an invalid configuration is permanent (status 2).
    host.write("/etc/vrrp.conf", &file(100, ""));
    let missing = host.run(VRRPD);
    assert!(missing.status == 1 && missing.stderr.contains("there is no interface 'ens192'"), "{missing}");
    host.write("/etc/vrrp.conf", &file(100, "").replace("router_id 51", "router_id x"));
    assert_eq!(host.run(VRRPD).status, 2);
    host.write("/etc/vrrp.conf", &format!("global_defs {{\n dynamic_interfaces\n}}\n{}", file(100, "")));
    let daemon = host.spawn(VRRPD);
    daemon.wait_for_line("there is no interface ens192", 10 * SECONDS);
    for round in 1..=2 {
        host.nic("ens192", &["192.168.15.100/21"]);
        wait(10 * SECONDS, "the VIP", || holds(&host));
        wait(5 * SECONDS, "the transition to be logged", || {
            daemon.log().matches("becoming master").count() == round
        });
        let gone = clock::now();
        host.ok("ip link delete ens192");
        daemon.wait_for_line_after(gone, "taking no part in the election", 5 * SECONDS);
        wait(5 * SECONDS, "the status to report the link fault", || {
            let status = host.ok("vrrpd status");
            status.contains("FAULT") && status.contains("link")
        });
    }
    assert_eq!(daemon.stop(10 * SECONDS), 0);
}

#[test]
fn master_announces_a_new_mac_address() {
    // Without the second burst, no other announcement follows the takeover.
    let host = router(&file(100, "garp_master_delay 0"));
    let neighbor = host.lab().host("gw", &["192.168.15.1/21"]);
    neighbor.ok("ip neighbor add 192.168.15.111 lladdr 02:00:00:00:00:01 dev ens192 nud stale");
    let has_learned = |mac: &str| neighbor.ok("ip neighbor show 192.168.15.111").contains(mac);
    let _daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the takeover", || has_learned("02:00:c0:a8:0f:64"));

    for mac in ["02:00:00:00:00:02", "02:00:00:00:00:03"] {
        host.ok(&format!("ip link set ens192 address {mac}"));
        wait(10 * SECONDS, "the announcement", || has_learned(mac));
    }
}
