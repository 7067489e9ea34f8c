//! Invalid configurations, missing capabilities and a second daemon for the same VRID.

use lab::fixtures::vrrp_routers::{VIP, VRRPD, file, holds, router};
use lab::{SECONDS, Signal, wait};

#[test]
fn invalid_instance_is_skipped_with_its_group() {
    let instance = |n: u8, more: &str| {
        let text = file(100, more).replace("VI_1", &format!("VI_{n}"));
        text.replace("router_id 51", &format!("router_id 5{n}")).replace("15.111", &format!("15.11{n}"))
    };
    let group = "vrrp_sync_group G {\n group {\n VI_3\n VI_2\n }\n}\n";
    let broken = instance(2, "").replace("router_id 52", "router_id 256");
    let host = router(&(instance(1, "") + &broken + &instance(3, "") + group));
    let daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the valid instance's VIP", || holds(&host));
    for line in [
        "virtual_router_id",
        "started without vrrp_instance VI_2: 1 error",
        "started without vrrp_instance VI_3: 1 error",
        "started without vrrp_sync_group G: 1 error",
    ] {
        assert!(daemon.log().contains(line), "{line}: {}", daemon.log());
    }
    let status = host.ok("vrrpd status");
    assert!(!status.contains("VI_2") && !status.contains("VI_3"), "{status}");
    daemon.signal(Signal::SIGHUP);
    daemon.wait_for_line("the old configuration stays active", 5 * SECONDS);
    host.write("/etc/vrrp.conf", &(instance(1, "") + &instance(2, "") + &instance(3, "") + group));
    daemon.signal(Signal::SIGHUP);
    let has = |n: u8| host.ok("ip -o address").contains(&format!("192.168.15.11{n}/32"));
    wait(10 * SECONDS, "all VIPs", || has(1) && has(2) && has(3));
    assert_eq!(daemon.stop(10 * SECONDS), 0);
}

#[test]
fn failed_start_changes_nothing() {
    let host = router(&file(100, ""));
    host.ok(&format!("ip address add {VIP} dev ens192"));
    host.write("/etc/missing.conf", &file(100, "").replace("ens192", "eth9"));
    host.write("/etc/occupied.conf", &file(100, "use_vmac lo"));
    host.write(
        "/etc/broken.conf",
        &file(100, "advert_int many\n bogus_word {").replace("priority 100", "priority 999"),
    );
    let unicast = file(100, "unicast_peer {\n 192.168.15.101\n }").replace("interface ens192", "");
    host.write("/etc/nowhere.conf", &unicast);
    for (command, words) in [
        ("vrrpd --config /etc/nowhere.conf", vec!["VI_1", "has no interface"]),
        ("vrrpd --config /etc/missing.conf", vec!["eth9", "ip link"]),
        ("vrrpd --config /etc/occupied.conf", vec!["'lo' already exists", "use_vmac"]),
        ("vrrpd --config /etc/broken.conf", vec!["priority", "many", "broken.conf:"]),
        ("vrrpd --config /etc/none.conf", vec!["none.conf"]),
        (
            "setpriv --bounding-set -net_raw --inh-caps -all vrrpd --config /etc/vrrp.conf",
            vec!["CAP_NET_RAW"],
        ),
        (
            "setpriv --bounding-set -net_admin --inh-caps -all vrrpd --config /etc/vrrp.conf",
            vec!["CAP_NET_ADMIN"],
        ),
    ] {
        let output = host.run(command);
        // A missing interface may appear later, so it is not a configuration error.
        let status = if command.contains("missing.conf") { 1 } else { 2 };
        assert_eq!(output.status, status, "{command}: {output}");
        for word in words {
            assert!(output.stderr.contains(word), "{command}: no {word}: {output}");
        }
        assert!(holds(&host), "{command}: the existing address is kept");
    }
}

#[test]
fn second_daemon_for_same_vrid_is_refused() {
    let host = router(&file(100, ""));
    let first = host.spawn(VRRPD);
    wait(10 * SECONDS, "the VIP", || holds(&host));
    let second = host.run(&format!("{VRRPD} --socket other"));
    assert_eq!(second.status, 2, "{second}");
    assert!(second.stderr.contains("another vrrpd of this host runs VRID 51 on ens192"), "{second}");
    assert!(holds(&host));
    // A `flush` after the failed start must not affect the running daemon either.
    let flush = host.run("vrrpd flush --config /etc/vrrp.conf --socket other");
    assert!(flush.status == 1 && flush.stderr.contains("runs VRID 51 on ens192"), "{flush}");
    assert!(holds(&host) && !first.log().contains("someone else"), "{}", first.log());
    // A second daemon may run another VRID, but cannot switch to this one by reloading.
    let other_vrid = file(100, "").replace("router_id 51", "router_id 52").replace("15.111", "15.112");
    host.write("/etc/other.conf", &other_vrid);
    let other = host.spawn("vrrpd --config /etc/other.conf --socket other");
    wait(10 * SECONDS, "the second daemon's VIP", || host.ok("ip -o address").contains("192.168.15.112/32"));
    host.write("/etc/other.conf", &file(100, ""));
    let reload = host.run("vrrpd reload --socket other");
    assert!(reload.status == 1 && reload.stderr.contains("VRID 51 on ens192"), "{reload}");
    // The VRID becomes available when its daemon exits, even by SIGKILL.
    first.kill();
    host.ok("vrrpd reload --socket other");
    other.wait_for_line("VI_1 ends: its name now refers to VRID 51", 5 * SECONDS);
}

#[test]
fn invisible_bytes_in_a_password_file_cause_a_warning() {
    let host = router("");
    for (text, warns) in
        [("abc \n", true), ("\u{feff}abc\n", true), ("abc\r\n", false), ("12345678 \n", false)]
    {
        host.write("/run/password", text);
        let daemon = host
            .spawn("vrrpd --interface ens192 --vrid 51 --vip 192.168.15.111 --password-file /run/password");
        daemon.wait_for_line("started: backup", 20 * SECONDS);
        assert_eq!(daemon.log().contains("/run/password"), warns, "{text:?}: {}", daemon.log());
        daemon.stop(20 * SECONDS);
    }
}
