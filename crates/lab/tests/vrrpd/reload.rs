//! Reloads during sync group changes, during shutdown, and with slow input.

use std::time::Duration;

use lab::fixtures::vrrp_routers::{VRRPD, file, holds, router};
use lab::{Host, SECONDS, Signal, pause, wait};

/// Timeout for any step, sized for a slow machine.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Returns instances A (VRID 51, ens192) and B (VRID 52, ens224), with `members` in a sync group.
fn two_instances(members: &str) -> String {
    let a = file(100, "").replace("VI_1", "A");
    let b = file(100, "").replace("VI_1", "B").replace("ens192", "ens224");
    let b = b.replace("router_id 51", "router_id 52").replace("15.111", "15.112");
    let group = format!("vrrp_sync_group G {{\n group {{\n {members}\n }}\n}}\n");
    a + &b + if members.is_empty() { "" } else { &group }
}

/// Creates a host that runs both instances on separate networks.
fn host() -> Host {
    let host = router(&two_instances("A\n B"));
    host.lab().segment("br1");
    host.nic_on("br1", "ens224", &["10.1.0.1/24"]);
    host
}

fn states(host: &Host) -> Vec<String> {
    // The result is empty until the daemon listens.
    host.vrrpd_status_or_default().instances.iter().map(|i| format!("{} {}", i.name, i.state)).collect()
}

fn until(host: &Host, wanted: [&str; 2]) {
    wait(TIMEOUT, &format!("{wanted:?}"), || states(host) == wanted);
}

fn reload(host: &Host, text: &str) {
    host.write("/etc/vrrp.conf", text);
    host.ok("vrrpd reload");
}

#[test]
fn sync_group_ignores_removed_member() {
    let host = host();
    let daemon = host.spawn(VRRPD);
    until(&host, ["A MASTER", "B MASTER"]);
    host.ok("ip link set ens224 down");
    until(&host, ["A FAULT", "B FAULT"]);
    reload(&host, &two_instances("A"));
    until(&host, ["A MASTER", "B FAULT"]);
    assert!(holds(&host));
    // When B rejoins the group, its fault applies to A again.
    reload(&host, &two_instances("A\n B"));
    until(&host, ["A FAULT", "B FAULT"]);
    host.ok("ip link set ens224 up");
    until(&host, ["A MASTER", "B MASTER"]);

    // A member is also held back if it wins its own election while another member loses.
    let peer = host.lab().bare_host("d101");
    peer.nic_on("br1", "ens192", &["10.1.0.2/24"]);
    peer.write(
        "/etc/vrrp.conf",
        &file(200, "").replace("router_id 51", "router_id 52").replace("15.111", "15.112"),
    );
    let other = peer.spawn(VRRPD);
    until(&host, ["A BACKUP", "B BACKUP"]);
    // Wait longer than an election takes.
    pause(SECONDS);
    assert!(!holds(&host), "{}\n{}", daemon.log(), other.log());
    reload(&host, &two_instances("A"));
    until(&host, ["A MASTER", "B BACKUP"]);
    assert_eq!(daemon.stop(TIMEOUT), 0);
}

#[test]
fn reload_keeps_group_in_fault() {
    let host = host();
    host.ok("ip link set ens224 down");
    let daemon = host.spawn(VRRPD);
    let wanted = ["A FAULT", "B FAULT"];
    until(&host, wanted);
    daemon.wait_for_line("A: failed on ens192: group", TIMEOUT);
    let entered = || daemon.log().matches(" A: ").count();
    let before = entered();
    reload(&host, &two_instances("A\n B").replace("priority 100", "priority 90"));
    daemon.wait_for_line("configuration reloaded", TIMEOUT);
    assert_eq!((entered(), &states(&host)[..]), (before, &wanted.map(str::to_owned)[..]), "{}", daemon.log());
}

#[test]
fn reload_is_refused_during_shutdown() {
    let host = router(&file(100, ""));
    host.write("/etc/vrrp.conf", &file(100, "").replace("advert_int 0.1", "advert_int 5"));
    let daemon = host.spawn(VRRPD);
    wait(2 * TIMEOUT, "the VIP", || holds(&host));
    // Without a successor, the shutdown takes two intervals.
    daemon.signal(Signal::SIGTERM);
    daemon.wait_for_line("priority 0 sent", TIMEOUT);
    let added = file(100, "").replace("VI_1", "VI_2").replace("router_id 51", "router_id 52");
    let both = host.read("/etc/vrrp.conf") + &added.replace("15.111", "15.112");
    host.write("/etc/vrrp.conf", &both);
    let answer = host.run("vrrpd reload");
    assert!(answer.status == 1 && answer.stderr.contains("is shutting down"), "{answer}");
    daemon.signal(Signal::SIGHUP);
    // A release does not prevent the exit either.
    host.run("vrrpd release");
    assert_eq!(daemon.wait_for_exit(2 * TIMEOUT), 0);
    assert!(!daemon.log().contains("VI_2"), "{}", daemon.log());
}

#[test]
fn slow_reload_delays_no_advertisement() {
    let host = router(&file(100, "notify_master /bin/true"));
    let text = host.read("/etc/vrrp.conf");
    let daemon = host.spawn(&format!("{VRRPD} -v"));
    wait(TIMEOUT, "the VIP", || holds(&host));
    // Reading the FIFO blocks until the test writes to it.
    host.ok("rm /etc/vrrp.conf");
    host.ok("mkfifo /etc/vrrp.conf");
    let reloading = host.spawn("vrrpd reload");
    daemon.wait_for_line("reading the configuration", TIMEOUT);
    let sent = || host.vrrpd_status().instances[0].counters.sent;
    let keeps_advertising = || {
        let before = sent();
        wait(TIMEOUT, "advertisements during the reload", || sent() > before + 10);
    };
    keeps_advertising();
    // Further requests cause a second read afterwards, because the file may have changed by then.
    daemon.signal(Signal::SIGHUP);
    let again = host.spawn("vrrpd reload");
    pause(SECONDS / 2);
    assert!(reloading.running() && again.running(), "{}\n{}", reloading.log(), again.log());
    host.write("/etc/new.conf", "vrrp_instance VI_1 {\n");
    host.ok(&["sh", "-c", "cat /etc/new.conf > /etc/vrrp.conf"]);
    reloading.wait_for_line("the old configuration stays active", TIMEOUT);
    assert_eq!(reloading.wait_for_exit(TIMEOUT), 1);
    assert!(again.running(), "{}", again.log());
    host.write("/etc/new.conf", &text);
    host.ok(&["sh", "-c", "cat /etc/new.conf > /etc/vrrp.conf"]);
    again.wait_for_line("configuration reloaded: 1 instance", TIMEOUT);
    assert_eq!(again.wait_for_exit(TIMEOUT), 0);

    // Looking up a script's user can block too.
    host.ok("mv /etc/new.conf /etc/vrrp.conf");
    host.ok("mkfifo /etc/slow");
    host.ok(&["sh", "-c", "mv /etc/passwd /etc/users && mv /etc/slow /etc/passwd"]);
    let reloading = host.spawn("vrrpd reload");
    keeps_advertising();
    assert!(reloading.running(), "{}", reloading.log());
    host.ok(&["sh", "-c", "mv /etc/passwd /etc/slow && mv /etc/users /etc/passwd && : > /etc/slow"]);
    assert_eq!(reloading.wait_for_exit(TIMEOUT), 0);
    assert!(holds(&host));
    assert_eq!(daemon.stop(TIMEOUT), 0);
}
