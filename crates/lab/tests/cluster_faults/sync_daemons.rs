//! The kernel's sync daemons follow their interface, and only those that vrrpd started are stopped.

use lab::fixtures::vrrp_routers::{VRRPD, file, holds, router};
use lab::{SECONDS, Signal, wait};

#[test]
fn an_interface_that_is_recreated_during_a_stall_gets_its_vip_route_and_sync_daemon_back() {
    let lines = "virtual_ipaddress_excluded {\n 10.1.0.10/24 dev side\n }\n virtual_routes {\n 10.8.0.0/16 via 10.1.0.9 dev side\n }";
    let host = router(&format!("global_defs {{\n lvs_sync_daemon side\n}}\n{}", file(100, lines)));
    let create = "ip link add side up type veth peer name far; ip link set far up; ip address add 10.2.0.1/24 dev side";
    host.ok(&["sh", "-c", create]);
    let daemon = host.spawn(VRRPD);
    let is_complete = || {
        let state = host.ok(&["sh", "-c", "ip -o -4 address; ip route"]);
        state.contains("10.1.0.10/24")
            && state.contains("10.8.0.0/16")
            && host.ok("ip maddress show side").contains("224.0.0.81")
    };
    wait(10 * SECONDS, "the VIP, the route and the sync daemon", is_complete);
    daemon.signal(Signal::SIGSTOP);
    host.ok(&["sh", "-c", &format!("ip link delete side; {create}")]);
    daemon.signal(Signal::SIGCONT);
    wait(10 * SECONDS, "the VIP, the route and the sync daemon to be restored", is_complete);
    assert!(host.ok("vrrpd status").contains("priority   100"), "{}", daemon.log());
    daemon.kill();
    host.ok("vrrpd flush");
    assert_eq!(host.ok("ipvsctl -L --daemon"), "");
}

#[test]
fn only_the_receiver_of_a_handover_is_stopped_without_lvs_sync_daemon() {
    let host = router(&file(100, ""));
    host.ok("ipvsctl --start-daemon master --mcast-interface ens192");
    host.ok("ipvsctl --start-daemon backup --mcast-interface ens192 --mcast-ttl 112");
    let daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the VIP", || holds(&host));
    assert_eq!(daemon.stop(10 * SECONDS), 0);
    let daemons = host.ok("ipvsctl -L --daemon");
    assert!(daemons.starts_with("master sync daemon"), "{daemons}");
    assert_eq!(daemons.lines().count(), 1, "{daemons}");
}

/// At real-time priority, the stop comes before the daemon's thread has run. The kernel then sends no acknowledgement.
#[test]
fn stopping_a_sync_daemon_right_after_its_start_does_not_hang() {
    let host = router(&file(100, ""));
    let commands = "--start-daemon backup --mcast-interface ens192\n--stop-daemon backup\n";
    let output = host.input("chrt --fifo 10 ipvsctl -R", commands);
    assert_eq!(output.status, 0, "{output}");
    assert_eq!(host.ok("ipvsctl -L --daemon"), "");
}
