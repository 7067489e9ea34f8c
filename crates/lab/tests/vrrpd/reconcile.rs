//! The host converges on the desired state, and state that vrrpd did not create survives.

use lab::fixtures::vrrp_routers::{FILE, Program, VIP, VRRPD, file, holds, router};
use lab::{Host, SECONDS, wait};
use lvs_core::sys::clock;

fn state(host: &Host) -> String {
    host.ok(&["sh", "-c", "ip -o -4 address; ip route; ip -6 route show default; ip rule"])
}

#[test]
fn a_virtual_route_shadows_the_route_of_the_host_as_with_keepalived() {
    let routes = "virtual_routes {\n 0.0.0.0/0 via 192.168.15.9\n ::/0 via 2001:db8::9 dev ens192\n \
                  10.8.0.0/16 via 192.168.15.1\n }";
    let states = [Program::Keepalived, Program::Vrrpd].map(|program| {
        let host = router(&file(100, routes));
        host.sh("ip route replace default via 192.168.15.1; ip -6 route replace default via 2001:db8::1");
        host.ok("ip route add 10.8.0.0/16 via 192.168.15.1");
        let before = state(&host);
        let daemon = program.start(&host);
        wait(20 * SECONDS, &format!("{program:?}: all routes"), || {
            let state = state(&host);
            state.contains("2001:db8::9") && state.matches("10.8.0.0/16").count() == 2
        });
        assert!(host.ok("ip route get 203.0.113.5").contains("via 192.168.15.9 "), "{program:?}");
        let as_master = host.ok(&["sh", "-c", "ip route; ip -6 route show default"]);
        assert_eq!(daemon.stop(10 * SECONDS), 0);
        assert_eq!(state(&host), before, "{program:?}");
        as_master
    });
    assert_eq!(states[0], states[1]);
}

#[test]
fn foreign_addresses_routes_and_settings_survive_a_stop_and_a_crash() {
    let lines = "use_vmac\n virtual_ipaddress_excluded {\n 10.1.0.10/24 dev ens224\n }\n \
                 virtual_routes {\n 10.9.0.0/16 dev ens192 proto static\n }";
    for crash in [false, true] {
        let host = router(&file(100, lines));
        host.nic("ens224", &[]);
        host.ok(
            "sysctl -qw net.ipv4.conf.all.promote_secondaries=0 net.ipv4.conf.ens224.promote_secondaries=0",
        );
        host.ok("ip route add 10.9.0.0/16 dev ens192 proto static");
        let settings =
            || host.ok("sysctl net.ipv4.conf.ens192.arp_ignore net.ipv4.conf.ens224.promote_secondaries");
        let before = settings();
        let daemon = host.spawn(VRRPD);
        wait(10 * SECONDS, "the VIP", || state(&host).contains("10.1.0.10/24"));
        assert_ne!(settings(), before);
        // The kernel deletes a secondary address together with the primary one, which is the VIP.
        host.ok("ip address add 10.1.0.77/24 dev ens224");
        if crash {
            wait(10 * SECONDS, "the route to be recognized as foreign", || {
                !host.sh("cat /run/vrrpd/*.json").stdout.contains("10.9.0")
            });
            daemon.kill();
            host.ok(&format!("vrrpd flush --config {FILE}"));
        } else {
            assert_eq!(daemon.stop(10 * SECONDS), 0);
        }
        let state = state(&host);
        assert!(!state.contains("10.1.0.10/24"), "crash {crash}: {state}");
        assert!(state.contains("10.1.0.77/24"), "crash {crash}: {state}");
        assert!(state.contains("10.9.0.0/16 dev ens192 proto static"), "crash {crash}: {state}");
        assert_eq!(settings(), before, "crash {crash}");
    }
}

#[test]
fn a_foreign_macvlan_and_the_arp_setting_of_a_real_server_are_left_alone() {
    // vrrpd would avoid a default name that is taken, but this one is configured.
    let host = router(&file(100, "use_vmac taken"));
    host.ok("ip link add taken link ens192 type macvlan");
    host.ok("ip address add 10.3.0.1/32 dev lo");
    let before = host.ok("ip -o link show taken");
    let daemon = host.spawn(VRRPD);
    daemon.wait_for_line("cannot make taken on ens192", 10 * SECONDS);
    wait(10 * SECONDS, "the status to report the rejected address", || {
        host.ok("vrrpd status").contains("the kernel refuses an address")
    });
    assert_eq!(daemon.stop(10 * SECONDS), 0);
    assert_eq!(host.ok("ip -o link show taken"), before);
    assert_eq!(host.ok("sysctl -n net.ipv4.conf.ens192.arp_ignore").trim(), "1");
}

#[test]
fn repairs_are_rate_limited_when_a_program_keeps_deleting_the_vip() {
    let host = router(&file(100, ""));
    let _daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the VIP", || holds(&host));
    let started = clock::now();
    let delete = format!("until ip address del {VIP} dev ens192 2>/dev/null; do sleep 0.01; done");
    host.ok(&["sh", "-c", &format!("for n in $(seq 23); do {delete}; done")]);
    wait(5 * SECONDS, "the VIP", || holds(&host));
    // Twenty repairs are immediate, then there is one per second.
    assert!(clock::now() - started >= 3 * SECONDS);
}
