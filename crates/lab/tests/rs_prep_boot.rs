//! The files from `rs-prep up` and `rs-prep persist` take effect when systemd boots the host.

use lab::fixtures::systemd;
use lab::{Daemon, Host, Lab, SECONDS, wait};

const UNIT: &str = "/etc/systemd/system/rs-prep.service";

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

/// Runs a shell command under systemd, and returns its output.
#[track_caller]
fn run(host: &Host, line: &str) -> String {
    let output = systemd::run(host, line);
    assert_eq!(output.status, 0, "{output}");
    output.stdout
}

/// Boots the host, and waits for all its units.
fn boot(host: &Host) -> Daemon {
    let systemd = systemd::boot(host, "multi-user.target");
    wait(150 * SECONDS, "the boot", || {
        systemd::run(host, "systemctl is-active multi-user.target").status == 0
    });
    systemd
}

/// Lets systemd stop all units, and boots again.
fn reboot(host: &Host, systemd: &Daemon) -> Daemon {
    // shutdown.target cannot be started by hand, and the targets that need it would power the guest off.
    let target = "[Unit]\\nDefaultDependencies=no\\nRequires=shutdown.target\\nAfter=shutdown.target\\n";
    run(
        host,
        &format!("printf '{target}' >/run/systemd/system/stopped.target; systemctl start stopped.target"),
    );
    assert_eq!(systemd::run(host, "systemctl is-active rs-prep.service").stdout, "inactive\n");
    host.ok(&["sh", "-c", "kill -KILL $(pgrep -o -x systemd)"]);
    wait(150 * SECONDS, "the end of systemd", || !systemd.running());
    // The lab's host keeps its addresses and settings. A unit that was never started does not remove them.
    host.ok("rs-prep down 192.168.15.111 --runtime");
    host.ok("sysctl -qw net.ipv4.conf.all.arp_ignore=0 net.ipv4.conf.all.arp_announce=0");
    assert!(!is_ready(host));
    boot(host)
}

/// Returns the names and contents of the files in the directories to which rs-prep can write.
fn boot_files(host: &Host) -> String {
    let directories = "systemd sysctl.d modules-load.d network netplan NetworkManager";
    host.sh(&format!("cd /etc; find {directories} | sort; find {directories} -type f | sort | xargs cat"))
        .stdout
}

#[test]
fn plain_up_lasts_through_two_reboots_and_plain_down_undoes_it() {
    let host = real_server();
    let mut systemd = boot(&host);
    let before = boot_files(&host);
    run(&host, "rs-prep up 192.168.15.111");
    let persisted = boot_files(&host);
    for _ in 0..2 {
        systemd = reboot(&host, &systemd);
        assert!(is_ready(&host) && host.ok("ip address show scope host").contains("192.168.15.111"));
        assert_eq!(boot_files(&host), persisted);
    }
    run(&host, "rs-prep down 192.168.15.111");
    assert_eq!(boot_files(&host), before);

    // systemd still knows the removed unit, whose `up` must not write it again.
    run(&host, "systemctl restart rs-prep.service");
    assert!(is_ready(&host));
    assert_eq!(boot_files(&host), before);

    run(&host, "unshare --net rs-prep up 192.168.15.112");
    assert_eq!(boot_files(&host), before, "a VIP of another network namespace is not the host's");
    systemd.kill();
}

#[test]
fn released_unit_lasts_through_two_reboots() {
    let host = real_server();
    host.ok("mount -t tmpfs tmpfs /usr/local/sbin");
    host.ok(&["sh", "-c", "ln -s $(command -v rs-prep) /usr/local/sbin"]);
    host.write(UNIT, include_str!("released/v0_9_0/unit"));
    host.ok("systemctl enable rs-prep.service");
    let before = boot_files(&host);
    let mut systemd = boot(&host);
    for _ in 0..2 {
        systemd = reboot(&host, &systemd);
        assert!(is_ready(&host) && host.ok("ip address show scope global").contains("192.168.15.111"));
        assert_eq!(boot_files(&host), before);
    }

    // systemd has loaded the released unit, and stops it with a plain `down` of a VIP that `up` has written since.
    run(&host, "rs-prep down 192.168.15.111 --persist && rs-prep up 192.168.15.111");
    let systemd = reboot(&host, &systemd);
    assert!(is_ready(&host));
    systemd.kill();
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
    host.ok("rs-prep up 192.168.15.111 --persist");
    host.ok("rs-prep down --all");
    let systemd = systemd::boot(&host, "multi-user.target");
    wait(150 * SECONDS, "the VIP is ready after boot", || is_ready(&host));
    let run = |line: &str| run(&host, line);
    run("systemctl start rs-prep.service");
    let invocation = || run("systemctl show --property InvocationID rs-prep.service");
    let before = invocation();
    run("rs-prep up 192.168.15.112 && rs-prep down 192.168.15.111");
    assert_eq!(invocation(), before);
    run("rs-prep down --all --runtime && systemctl daemon-reload && systemctl restart rs-prep.service");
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
