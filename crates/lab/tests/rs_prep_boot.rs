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
fn persist_option_applies_at_boot_and_does_not_restart_the_unit() {
    let host = real_server();
    host.ok("rs-prep up 192.168.15.111 --scope host --persist");
    host.ok("rs-prep down --all");
    let systemd = systemd::boot(&host, "multi-user.target");
    wait(150 * SECONDS, "the VIP is ready after boot", || is_ready(&host));
    let run = |line: &str| {
        let output = systemd::run(&host, line);
        assert_eq!(output.status, 0, "{output}");
        output.stdout
    };
    run("systemctl start rs-prep.service");
    let invocation = || run("systemctl show --property InvocationID rs-prep.service");
    let before = invocation();
    run("rs-prep up 192.168.15.112 --persist && rs-prep down 192.168.15.111 --persist");
    assert_eq!(invocation(), before);
    run("rs-prep down --all && systemctl daemon-reload && systemctl restart rs-prep.service");
    let addresses = host.ok("ip -o -4 address show dev lo");
    assert!(addresses.contains("192.168.15.112/32") && !addresses.contains("192.168.15.111"), "{addresses}");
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
