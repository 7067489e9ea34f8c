//! The files from `rs-prep persist` take effect when systemd boots the host.

use lab::fixtures::systemd;
use lab::{Host, Lab, SECONDS, wait};

/// Creates a real server with no units enabled.
fn real_server() -> Host {
    let host = Lab::new().host("r102", &["192.168.15.102/21"]);
    systemd::prepare(&host);
    host
}

/// Returns true if the VIP is on lo and the ARP settings hide it.
fn is_ready(host: &Host) -> bool {
    host.ok("ip -o address show dev lo").contains("192.168.15.111/32")
        && host.ok("sysctl -n net.ipv4.conf.all.arp_ignore net.ipv4.conf.all.arp_announce") == "1\n2\n"
}

#[test]
fn persisted_unit_applies_at_boot() {
    let host = real_server();
    host.ok("rs-prep persist 192.168.15.111 --format unit --write");
    assert!(!is_ready(&host));
    let systemd = systemd::boot(&host, "multi-user.target");
    wait(150 * SECONDS, "the VIP is ready after boot", || is_ready(&host));
    systemd.kill();
}

#[test]
fn persisted_networkd_files_apply_once_enabled() {
    let host = real_server();
    let while_disabled = host.run("rs-prep persist 192.168.15.111 --format networkd --write");
    assert!(while_disabled.stderr.contains("systemctl enable systemd-networkd.service"), "{while_disabled}");
    host.ok("systemctl enable systemd-networkd.service");
    let while_enabled = host.run("rs-prep persist 192.168.15.111 --format networkd --write");
    assert_eq!(while_enabled.stderr, "", "{while_enabled}");
    let systemd = systemd::boot(&host, "multi-user.target");
    wait(150 * SECONDS, "the VIP is ready after boot", || is_ready(&host));
    systemd.kill();
}
