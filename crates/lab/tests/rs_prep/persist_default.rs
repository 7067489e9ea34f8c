//! What a plain `up` or `down` does to the boot files. rs_prep_boot.rs has the tests with a running systemd.

use lab::{Host, Lab};

use crate::{VIP, has_host_scope, has_vip, real_server, reboot};

const UNIT: &str = "/etc/systemd/system/rs-prep.service";
const NETWORK: &str = "/etc/systemd/network/90-lvs-real-server.network";
const SETTINGS: &str = "/etc/sysctl.d/90-lvs-real-server.conf";
const RELEASED_UNIT: &str = include_str!("../released/v0_9_0/unit");
const WILL_NOT_LAST: &str = "will not last beyond a reboot";

/// Creates a real server on which systemd seems to run.
fn server() -> Host {
    let host = real_server(&Lab::new());
    host.ok("mkdir -p /run/systemd/system /etc/systemd/network /etc/network/interfaces.d /etc/sysctl.d /etc/modules-load.d");
    host
}

/// Returns the names and contents of the files that this host has written to /etc, which is an overlay.
fn etc(host: &Host) -> String {
    host.sh("cd /run/.over/etc/up && find . ! -type d | sort && find . -type f | sort | xargs -r cat").stdout
}

/// Asserts that `command` adds the VIP, changes no file, and gives this reason.
#[track_caller]
fn assert_only_added(host: &Host, command: &str, reason: &str) {
    let before = etc(host);
    let up = host.sh(command);
    assert!(up.status == 0 && up.stderr.contains(reason) && has_vip(host), "{up}");
    assert_eq!(etc(host), before, "{command}");
    host.ok("rs-prep down --all --runtime");
}

#[test]
fn down_removes_what_up_has_written() {
    let host = server();
    let before = etc(&host);
    assert!(host.ok("rs-prep up 192.168.15.111 -n").contains(&format!("# write {UNIT}\n")));
    assert_eq!(etc(&host), before);

    host.ok("rs-prep up 192.168.15.111");
    let first = etc(&host);
    assert_ne!(first, before);
    host.ok("rs-prep up 192.168.15.112 2001:db8::111");
    reboot(&host);
    assert!(has_host_scope(&host, VIP) && has_host_scope(&host, "192.168.15.112"));
    host.ok("rs-prep down 192.168.15.112 2001:db8::111");
    assert_eq!(etc(&host), first);

    // A real server that is also a director gets further files.
    host.ok("ipvsctl -L");
    host.ok("sysctl -qw net.ipv4.vs.backup_only=1");
    assert!(host.ok("rs-prep up 192.168.15.111").contains("/etc/sysctl.d/"));
    host.ok("rs-prep down --all");
    assert_eq!(etc(&host), before);
}

#[test]
fn released_files_keep_their_vips() {
    for (path, text) in [(UNIT, RELEASED_UNIT), (NETWORK, include_str!("../released/v0_9_0/networkd"))] {
        let host = server();
        host.ok("mount -t tmpfs tmpfs /usr/local/sbin");
        host.ok("touch /usr/local/sbin/rs-prep");
        host.write(path, text);
        if path == UNIT {
            host.ok("systemctl --root=/ enable rs-prep.service");
        } else {
            host.write(SETTINGS, include_str!("../released/v0_9_0/sysctl.d"));
        }
        let before = etc(&host);
        host.ok("rs-prep up 192.168.15.111");
        assert!(has_vip(&host) && !has_host_scope(&host, VIP));
        assert_eq!(etc(&host), before);

        host.ok("rs-prep up 192.168.15.112");
        assert!(host.read(path).contains("192.168.15.112"));
        assert_eq!(has_host_scope(&host, "192.168.15.112"), path == UNIT);
        let down = host.run("rs-prep down --all");
        assert!(down.status == 0 && down.stderr.contains("rs-prep down 192.168.15.111 --persist"), "{down}");
        assert_eq!(host.read(path), text);
    }
}

#[test]
fn up_updates_a_vip_that_persist_has_written() {
    let host = server();
    host.ok("rs-prep persist 192.168.15.111 --format unit --write");
    assert!(!host.read(UNIT).contains("--scope host"));

    host.ok("rs-prep up 192.168.15.111 --scope host");
    assert!(host.read(UNIT).contains("--scope host"));
}

#[test]
fn up_keeps_a_setting_that_was_added_or_changed_in_its_file() {
    let host = server();
    host.ok("rs-prep persist 192.168.15.111 --format networkd --write");
    let written = host.read(SETTINGS);

    for edited in [written.replace("ignore = 1", "ignore = 2"), written + "net.ipv4.conf.all.rp_filter = 2\n"]
    {
        host.write(SETTINGS, &edited);
        assert_only_added(&host, "rs-prep up 192.168.15.111", "has been edited");
    }
}

#[test]
fn up_persists_a_vip_after_backup_only_has_changed() {
    let host = server();
    host.ok("ipvsctl -L");
    host.ok("sysctl -qw net.ipv4.vs.backup_only=1");
    host.ok("rs-prep up 192.168.15.111");
    // This is what `up` writes for a host whose backup sync daemon always runs.
    host.write(SETTINGS, &host.read(SETTINGS).replace("backup_only = 1", "backup_only = 0"));

    host.ok("rs-prep up 192.168.15.112");
    assert!(host.read(UNIT).contains("192.168.15.112"), "{}", etc(&host));
    assert!(host.read(SETTINGS).contains("backup_only = 1"), "{}", etc(&host));
}

#[test]
fn obstacles_do_not_keep_the_vip_away() {
    let (host, up) = (server(), "rs-prep up 192.168.15.111");
    assert_only_added(&host, &format!("{up} --runtime"), "");
    assert_only_added(&host, &format!("{up} --label lo:web"), "cannot store --label");
    let read_only = "mount --rbind /etc /etc; mount -o remount,bind,ro /etc";
    assert_only_added(&host, &format!("unshare -m sh -ec '{read_only}; {up}'"), WILL_NOT_LAST);

    host.write(
        "/etc/network/interfaces.d/vip",
        "auto lo:0\niface lo:0 inet static\n  address 192.168.15.111/32\n",
    );
    assert!(!etc(&host).contains("arp_ignore"));
    host.ok(up);
    assert!(etc(&host).contains("arp_ignore") && host.try_read(UNIT).is_none(), "{}", etc(&host));
    assert_only_added(&host, up, "/etc/network/interfaces.d/vip already configures it");
    host.ok("rm /etc/network/interfaces.d/vip");

    host.ok("rs-prep up 192.168.15.112");
    host.ok("systemctl --root=/ disable rs-prep.service");
    assert_only_added(&host, up, "is disabled");
    host.write(UNIT, &host.read(UNIT).replace("[Service]", "Before=nginx.service\n[Service]"));
    assert_only_added(&host, up, "has been edited");
    host.write(UNIT, "[Unit]\n");
    assert_only_added(&host, up, "not written by rs-prep");

    host.ok(&format!("rm -r {UNIT} /run/systemd/system"));
    assert_only_added(&host, up, "systemd does not run here");
}

#[test]
fn hooks_leave_the_boot_files_alone() {
    let host = server();
    host.ok("ln -s /bin/sh /run/keepalived");
    for hook in [
        "IFACE=ens192 PHASE=post-up sh",
        "NM_DISPATCHER_ACTION=up sh",
        "SERVICE_RESULT=success sh",
        "/run/keepalived",
    ] {
        assert_only_added(&host, &format!("{hook} -ec 'rs-prep up {VIP}; true'"), "has started this command");
        host.ok("rs-prep up 192.168.15.111");
        let persisted = etc(&host);
        let down = host.sh(&format!("{hook} -ec 'rs-prep down {VIP}; true'"));
        assert!(down.status == 0 && down.stderr.is_empty() && !has_vip(&host), "{down}");
        assert_eq!(etc(&host), persisted, "{hook}");
        host.ok("rs-prep down --all");
    }
}

#[test]
fn a_chosen_format_takes_over_from_the_unit_of_up() {
    let host = server();
    host.ok("rs-prep up 192.168.15.111 192.168.15.112");
    host.ok("rs-prep persist 192.168.15.111 --format networkd --write");
    let network = host.read(NETWORK);
    assert!(network.contains(VIP) && network.contains("192.168.15.112"), "{network}");
    assert!(!etc(&host).contains("rs-prep.service"));
}
