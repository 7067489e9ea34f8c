//! `persist` and `unpersist`.

use lab::Lab;

use crate::{VIP, arp, has_host_scope, has_vip, real_server, reboot, state};

#[test]
fn persisted_files_reproduce_state() {
    let lab = Lab::new();
    let host = real_server(&lab);
    let before = state(&host);
    host.ok("rs-prep up 192.168.15.111");
    let prepared = state(&host);
    let printed = host.ok("rs-prep persist --format unit");
    assert!(printed.starts_with("# /etc/systemd/system/rs-prep.service\n"), "{printed}");
    assert_eq!(host.run("ls /etc/systemd/system/rs-prep.service").status, 2, "printing writes nothing");
    host.ok("rs-prep persist --format unit --write");
    host.ok("rs-prep persist --format sysctl.d --write");
    host.ok("rs-prep down --all");

    // Follow the boot order: sysctls first, then the unit.
    host.ok("sysctl -qp /etc/sysctl.d/90-lvs-real-server.conf");
    assert_eq!(arp(&host), "1\n2\n");
    let unit = host.read("/etc/systemd/system/rs-prep.service");
    let command =
        |key: &str| unit.lines().find_map(|line| line.strip_prefix(key)).unwrap_or_default().to_owned();
    host.ok(&command("ExecStart="));
    // Ignore the sysctls, because the per-interface values are redundant.
    let without_sysctls = |state: &str| {
        state.lines().filter(|line| !line.starts_with("/proc/")).map(str::to_owned).collect::<Vec<_>>()
    };
    assert_eq!(without_sysctls(&state(&host)), without_sysctls(&prepared));
    host.ok(&command("ExecStop="));
    host.ok("sysctl -qw net.ipv4.conf.all.arp_ignore=0 net.ipv4.conf.all.arp_announce=0");
    assert_eq!(state(&host), before);

    let removed = host.ok("rs-prep unpersist");
    assert_eq!(removed.lines().count(), 3, "the unit's symlink is also removed: {removed}");
    assert_eq!(host.ok("rs-prep unpersist"), "");
    host.write("/etc/sysctl.d/90-lvs-real-server.conf", "the admin's own\n");
    let refused = host.run("rs-prep persist 192.168.15.111 --format networkd --write");
    assert_eq!(refused.status, 1, "{refused}");
    assert!(refused.stderr.contains("not written by rs-prep"), "{refused}");
    assert_eq!(
        host.run("ls /etc/systemd/network/90-lvs-real-server.network").status,
        2,
        "no file is written"
    );
    let refused = host.run("rs-prep persist --format networkd");
    assert_eq!(refused.status, 2, "persist fails without a VIP: {refused}");
}

#[test]
fn unpersist_continues_after_removal_error() {
    let lab = Lab::new();
    let host = real_server(&lab);
    host.ok("rs-prep up 192.168.15.111");
    host.ok("rs-prep persist --format networkd --write --root /");
    host.write(
        "/etc/systemd/system/rs-prep.service",
        &host.sh("rs-prep persist --format unit | tail -n +2").stdout,
    );
    // A file that is a mount point cannot be removed.
    let stuck = "/etc/systemd/network/90-lvs-real-server.network";
    host.ok(&format!("mount --bind {stuck} {stuck}"));
    let unpersist = host.run("rs-prep unpersist");
    assert_eq!(unpersist.status, 1, "{unpersist}");
    assert!(unpersist.stderr.contains(&format!("{stuck}: cannot be removed")), "{unpersist}");
    assert_eq!(unpersist.stdout, "removed: /etc/systemd/system/rs-prep.service\n");
    assert!(unpersist.stderr.contains("90-lvs-real-server.conf: kept, because the VIPs"), "{unpersist}");
    host.ok(&format!("umount {stuck}"));
    assert_eq!(
        host.ok("rs-prep unpersist").lines().count(),
        2,
        "the address file and the sysctl file are removed"
    );
}

#[test]
fn a_persisted_scope_stays_until_another_is_given() {
    let lab = Lab::new();
    let host = real_server(&lab);
    for arguments in ["192.168.15.111 --format networkd", "2001:db8::111 --format unit"] {
        assert_eq!(host.run(&format!("rs-prep persist {arguments} --scope host --write")).status, 2);
    }
    assert_eq!(host.ok("rs-prep unpersist"), "", "nothing was written");

    host.ok("rs-prep persist 192.168.15.111 2001:db8::111 --scope host --format unit --write");
    host.ok("rs-prep persist 192.168.15.111 192.168.15.112 --format unit --write");
    reboot(&host);
    assert!(has_host_scope(&host, VIP) && !has_host_scope(&host, "192.168.15.112"));
    for repair in ["check --fix", "up"] {
        host.ok("ip address del 192.168.15.111/32 dev lo");
        host.ok(&format!("rs-prep {repair} {VIP}"));
        assert!(has_host_scope(&host, VIP), "{repair}");
    }

    let changed = host.run("rs-prep persist 192.168.15.111 --scope global --format unit --write");
    assert!(changed.stderr.contains("scope host now, but not after the next boot"), "{changed}");
    reboot(&host);
    assert!(has_vip(&host) && !has_host_scope(&host, VIP));
}

#[test]
fn down_prints_the_command_that_retires_a_persisted_vip() {
    let lab = Lab::new();
    let host = real_server(&lab);
    host.ok("rs-prep persist 192.168.15.111 192.168.15.112 --scope host --format unit --write");
    reboot(&host);
    let down = host.run("rs-prep down 192.168.15.111");
    assert_eq!(down.status, 0, "{down}");
    let (_, command) = down.stderr.split_once("run: ").expect("a warning about the boot file");
    host.ok(&["sh", "-c", command]);
    reboot(&host);
    assert!(!has_vip(&host) && has_host_scope(&host, "192.168.15.112"));
}

#[test]
fn command_that_retires_a_vip_keeps_the_state_directory() {
    let lab = Lab::new();
    let host = real_server(&lab);
    let persist = |arguments: &str| {
        host.ok(&[
            "sh",
            "-c",
            &format!("rs-prep --state-dir '/run/my $5%' persist --format unit {arguments}"),
        ])
    };
    let expected = persist("192.168.15.112");
    persist("192.168.15.111 192.168.15.112 --write");
    let down = host.run("rs-prep down 192.168.15.111");
    let (_, command) = down.stderr.split_once("run: ").expect("a warning about the boot file");
    host.ok(&["sh", "-c", command]);
    assert!(expected.contains(&host.read("/etc/systemd/system/rs-prep.service")), "{command}");
}
