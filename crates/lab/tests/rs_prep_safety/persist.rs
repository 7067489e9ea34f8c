//! `persist` keeps earlier VIPs, refuses a second format, and reproduces `up` with systemd-networkd.

use lab::{Lab, SECONDS};

use crate::real_server;

#[test]
fn persist_adds_vips_but_refuses_second_format() {
    let lab = Lab::new();
    let host = real_server(&lab);
    host.ok("rs-prep persist 192.168.15.111 --format unit --write");
    let second = host.ok("rs-prep persist 192.168.15.112 --format unit --write");
    assert!(second.contains("it holds: 192.168.15.111 192.168.15.112 "), "{second}");
    let unit = host.read("/etc/systemd/system/rs-prep.service");
    assert!(unit.contains("rs-prep up 192.168.15.111 192.168.15.112\n"), "{unit}");
    let other = host.run("rs-prep persist 192.168.15.111 --format networkd --write");
    assert_eq!(other.status, 1, "{other}");
    assert!(other.stderr.contains("rs-prep unpersist first"), "{other}");
    assert_eq!(host.run("ls /etc/systemd/network/90-lvs-real-server.network").status, 2);

    let link = "test -L /etc/systemd/system/multi-user.target.wants/rs-prep.service";
    host.ok(link);
    let removed = host.ok("rs-prep unpersist");
    assert_eq!(removed.lines().count(), 2, "{removed}");
    assert_eq!(host.run(link).status, 1, "no dangling symlink");
    let inactive = host.run("rs-prep persist 192.168.15.111 --format networkd --write");
    assert_eq!(inactive.status, 0, "{inactive}");
    assert!(inactive.stderr.contains("systemctl enable systemd-networkd.service"), "{inactive}");
}

/// Follows the boot order: sysctls first, then systemd-networkd with the persisted files.
#[test]
fn networkd_reproduces_up() {
    let lab = Lab::new();
    let host = real_server(&lab);
    // Compare address, scope and label. networkd sets no broadcast address on a /32, and none is needed.
    let on_lo = || {
        let list = host.ok("ip -o address show dev lo");
        let words = list.lines().map(|line| line.split(['\\', ' ']).filter(|word| !word.is_empty()));
        let words =
            words.map(|words| words.skip(2).take_while(|word| *word != "valid_lft").collect::<Vec<_>>());
        let without_broadcast =
            |line: String| line.replace(" brd 192.168.15.111", "").replace(" brd 192.168.15.112", "");
        let mut lines: Vec<_> = words.map(|words| without_broadcast(words.join(" "))).collect();
        lines.sort();
        lines
    };
    let vips = "192.168.15.111 192.168.15.112 2001:db8::111";
    host.ok(&format!("rs-prep up {vips} --scope global"));
    let after_up = on_lo();
    host.ok("rs-prep persist --format networkd --write");
    host.ok("rs-prep down --all");
    host.ok("sysctl -qp /etc/sysctl.d/90-lvs-real-server.conf");
    // networkd keeps its state here under its own user. It waits for udev if /sys is writable.
    host.ok("mkdir -p /run/systemd/netif/links /run/systemd/netif/leases /run/systemd/netif/lldp");
    host.ok("chown -R systemd-network: /run/systemd/netif");
    host.ok("mount -o bind,ro /sys /sys");
    host.ok("mount -o remount,bind,ro /sys");
    let networkd = host.spawn("/lib/systemd/systemd-networkd");
    lab::wait(20 * SECONDS, "networkd configures the persisted VIPs", || on_lo() == after_up);
    let check = host.run(&format!("rs-prep check {vips} --json"));
    assert_eq!(check.status, 0, "{check}");
    let dry = host.ok(&format!("rs-prep up {vips} --dry-run"));
    assert!(!dry.contains("ip address"), "only host routes are missing: {dry}");
    networkd.kill();
}
