//! State that outlives the daemon: leftovers after a kill, released instances, runtime files and their protection
//! from other users.

use lab::fixtures::vrrp_routers::{VRRPD, file, holds, router};
use lab::{Host, SECONDS, pause, wait};

const BROKEN: &str = "vrrp_instance VI_1 {\n interface ens192\n virtual_router_id many\n}\n";

fn write_other_config(host: &Host) {
    let text = file(100, "").replace("VI_1", "VI_2").replace("router_id 51", "router_id 52");
    host.write("/etc/vrrp.conf", &text.replace("15.111", "15.112"));
}

/// Returns a host whose vrrpd was killed as master with addresses, a VMAC, a route and a rule installed.
fn killed() -> Host {
    let lines = "use_vmac\n virtual_ipaddress_excluded {\n 10.1.0.16/24 dev ens224\n }\n virtual_routes {\n \
                 10.8.0.0/16 dev ens224\n }\n virtual_rules {\n from 10.8.0.0/16 lookup main preference 77\n }";
    let host = router(&file(100, lines));
    host.nic("ens224", &["10.1.0.1/24"]);
    let daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "all items to be installed", || leftovers(&host) == 5);
    // The state file is written before the daemon handles the next request.
    host.ok("vrrpd status");
    daemon.kill();
    assert_eq!(leftovers(&host), 5, "SIGKILL leaves everything behind");
    host
}

/// Counts what remains of the two addresses, the VMAC, the route and the rule that vrrpd installed.
fn leftovers(host: &Host) -> usize {
    let shown = host.ok(&["sh", "-c", "ip -o address; ip -o link; ip route; ip rule"]);
    let parts =
        ["192.168.15.111/32", "10.1.0.16/24", "vrrp.51@", "10.8.0.0/16 dev ens224", "from 10.8.0.0/16"];
    parts.iter().filter(|p| shown.contains(*p)).count()
}

#[test]
fn flush_removes_leftovers_despite_invalid_config() {
    let host = killed();
    host.ok("ip address add 10.1.0.17/24 dev ens224");
    host.write("/etc/vrrp.conf", BROKEN);
    assert_eq!(host.run(VRRPD).status, 2);
    let flush = host.run("vrrpd flush");
    assert!(flush.status == 0 && flush.stdout.contains("removed 10.1.0.16/24 on ens224\n"), "{flush}");
    assert_eq!(leftovers(&host), 0, "{flush}");
    let flush = host.run("vrrpd flush --config /etc/vrrp.conf");
    assert!(flush.status == 2 && flush.stderr.contains("virtual_router_id"), "{flush}");
    assert!(host.ok("ip -o address").contains("10.1.0.17/24"), "foreign addresses are kept");
    assert_eq!(host.run("vrrpd flush").stdout, "", "a second flush removes nothing");
    assert_eq!(host.ok("ls /run/vrrpd").matches(".json").count(), 0);
}

#[test]
fn start_removes_leftovers_missing_from_config() {
    let host = killed();
    write_other_config(&host);
    let daemon = host.spawn(VRRPD);
    daemon.wait_for_line(
        "10.1.0.16/24 on ens224 was left by an earlier run, and is not in the configuration",
        5 * SECONDS,
    );
    wait(10 * SECONDS, "the other instance's VIP", || host.ok("ip -o address").contains("192.168.15.112/32"));
    assert_eq!(leftovers(&host), 0, "{}", daemon.log());
    assert_eq!(daemon.stop(10 * SECONDS), 0);
    assert_eq!(host.ok("ls /run/vrrpd").matches(".json").count(), 0);
}

#[test]
fn flush_spares_vip_of_another_daemon() {
    let host = router(&file(100, ""));
    let daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the VIP", || holds(&host));
    host.ok("vrrpd status");
    daemon.kill();
    let second = host.spawn(&format!("{VRRPD} --socket other"));
    second.wait_for_line("becoming master", 10 * SECONDS);
    wait(5 * SECONDS, "the VIP", || holds(&host));
    host.write("/etc/broken.conf", BROKEN);
    assert_eq!(host.run("vrrpd flush --config /etc/broken.conf").status, 2);
    assert!(holds(&host), "{}", second.log());
}

#[test]
fn full_disk_allows_takeover_and_is_logged_once() {
    let host = router(&file(100, ""));
    host.ok("mkdir -p /run/vrrpd");
    host.ok("mount -t tmpfs -o size=8k,nr_inodes=8 small /run/vrrpd");
    host.sh("cat /dev/zero > /run/vrrpd/full");
    let daemon = host.spawn(VRRPD);
    daemon.wait_for_line("No space left on device", 10 * SECONDS);
    wait(10 * SECONDS, "the VIP", || holds(&host));
    // A release that cannot be saved is refused, because a restart would undo it during maintenance.
    let release = host.run("vrrpd release");
    assert!(release.status == 1 && release.stderr.contains("nothing is changed"), "{release}");
    assert!(host.ok("vrrpd status").contains("VI_1: MASTER") && holds(&host));
    assert_eq!(daemon.log().matches("No space left").count(), 1, "{}", daemon.log());
    host.ok("rm /run/vrrpd/full");
    daemon.wait_for_line("written again", 5 * SECONDS);
    host.ok("vrrpd release --force");
    wait(10 * SECONDS, "the VIP to be removed", || !holds(&host));
    host.ok("vrrpd resume");
    wait(10 * SECONDS, "the VIP", || holds(&host));
}

#[test]
fn deleted_runtime_files_are_recreated() {
    let host = router(&file(100, ""));
    let daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the VIP", || holds(&host));
    host.ok("vrrpd status");
    host.sh("ls /run/vrrpd >/run/before; rm -rf /run/vrrpd");
    let before = host.read("/run/before");
    wait(5 * SECONDS, "all runtime files to be recreated", || host.sh("ls /run/vrrpd").stdout == before);
    assert!(host.ok("vrrpd status").contains("VI_1: MASTER"), "{}", daemon.log());
    daemon.kill();
    host.write("/etc/vrrp.conf", BROKEN);
    host.ok("vrrpd flush");
    assert!(!holds(&host), "the state file lists the killed daemon's VIP");
}

/// The `--record` file is needed to find out why the previous run ended.
#[test]
fn record_of_killed_run_survives_restart() {
    let host = router(&file(100, ""));
    let runs = || host.sh("grep -c '\"new\"' /run/record").stdout.trim().to_owned();
    for run in ["1", "2"] {
        let daemon = host.spawn(&format!("{VRRPD} --record /run/record"));
        wait(10 * SECONDS, "the run to be recorded", || runs() == run);
        wait(10 * SECONDS, "the VIP", || holds(&host));
        daemon.kill();
    }
}

/// Before Linux 5.14 a new namespace may have the number of a deleted one. It then differs only in the `tag` of `lo`.
#[test]
fn release_does_not_pass_to_a_later_namespace_of_the_same_number() {
    let host = router(&file(100, ""));
    let source = lab::source("scripts/lab/linux-4.18-syscalls.c");
    host.ok(&["cc", "-o", "/run/old-linux", &source]);
    let start = || host.spawn(&format!("/run/old-linux {VRRPD}"));
    let daemon = start();
    wait(10 * SECONDS, "the VIP", || holds(&host));
    host.run("/run/old-linux vrrpd release --force");
    daemon.kill();
    let daemon = start();
    daemon.wait_for_line("was released before this start", 10 * SECONDS);
    daemon.kill();
    host.ok("sysctl -w net.ipv4.conf.lo.tag=0");
    let _daemon = start();
    wait(10 * SECONDS, "the VIP", || holds(&host));
}

#[test]
fn release_survives_reload_restart_and_kill() {
    let host = router(&file(100, ""));
    let daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the VIP", || holds(&host));
    host.ok("vrrpd release --force VI_1");
    wait(10 * SECONDS, "the VIP to be removed", || !holds(&host));
    // A new VRID makes it a different virtual router.
    host.write("/etc/vrrp.conf", &file(100, "").replace("router_id 51", "router_id 52"));
    host.ok("vrrpd reload");
    daemon.wait_for_line("VI_1 was released before this reload", 10 * SECONDS);
    assert_eq!(daemon.stop(10 * SECONDS), 0);
    for round in 0..2 {
        host.run("vrrpd flush --config /etc/vrrp.conf");
        let daemon = host.spawn(VRRPD);
        daemon.wait_for_line(
            "VI_1 was released before this start: it takes no part until 'vrrpd resume VI_1'",
            10 * SECONDS,
        );
        wait(10 * SECONDS, "the status to show RELEASED", || {
            host.run("vrrpd status").stdout.contains("VI_1: RELEASED")
        });
        // Wait ten intervals. An unreleased router would be master after four.
        pause(SECONDS);
        assert!(!holds(&host), "round {round}: {}", daemon.log());
        daemon.kill();
    }
    let daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the status to show RELEASED", || {
        host.run("vrrpd status").stdout.contains("RELEASED")
    });
    host.ok("vrrpd resume VI_1");
    wait(10 * SECONDS, "the VIP", || holds(&host));
    assert_eq!(daemon.stop(10 * SECONDS), 0);
    let daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the VIP", || holds(&host));
    assert!(!daemon.log().contains("released"), "{}", daemon.log());
}

#[test]
fn unprivileged_user_cannot_block_or_impersonate_daemon() {
    let host = router(&file(100, ""));
    let names = "vrrpd vrrpd-router/51/ens192/4";
    let _squatter = host.serve(&format!("setpriv --reuid nobody --clear-groups lab occupy-sockets {names}"));
    let none = host.run("vrrpd status");
    assert!(none.status == 1 && none.stderr.contains("no vrrpd runs"), "{none}");
    host.ok("vrrpd flush --config /etc/vrrp.conf");
    let daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the VIP", || holds(&host));
    daemon.wait_for_line(
        "uid 65534, holds the name @vrrpd-router/51/ens192/4 and is not a trusted vrrpd",
        5 * SECONDS,
    );
    let unprivileged_vrrpd = "setpriv --reuid nobody --clear-groups vrrpd";
    assert!(host.ok(&format!("{unprivileged_vrrpd} status")).contains("VI_1: MASTER"));
    let release = host.run(&format!("{unprivileged_vrrpd} release"));
    assert!(release.status == 1 && release.stderr.contains("only root"), "{release}");
    let lock = host.sh("setpriv --reuid nobody --clear-groups flock /run/vrrpd/*.lock true");
    assert_ne!(lock.status, 0, "{lock}");
    assert_eq!(daemon.stop(10 * SECONDS), 0);
}

#[test]
fn status_times_out_on_frozen_daemon() {
    let host = router(&file(100, ""));
    let daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the VIP", || holds(&host));
    daemon.signal(lab::Signal::SIGSTOP);
    let status = host.run_for("vrrpd status", 10 * SECONDS);
    assert!(status.status == 1 && status.stderr.contains("vrrpd does not answer"), "{status}");
    daemon.signal(lab::Signal::SIGCONT);
}
