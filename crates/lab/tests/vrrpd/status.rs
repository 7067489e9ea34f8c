//! The log messages, status output and commands that an administrator uses.

use lab::fixtures::vrrp_routers::{VIP, VRRPD, file, holds, router, routers, wait_for_master};
use lab::{Lab, SECONDS, wait};

fn two_instances(priority: u8) -> String {
    let second = file(priority, "").replace("VI_1", "VI_2").replace("router_id 51", "router_id 52");
    let second = second.replace("ens192", "ens224").replace("192.168.15.111", "10.1.0.111");
    let group = "vrrp_sync_group G {\n group {\n VI_1\n VI_2\n }\n}\n";
    [group, &file(priority, ""), &second].concat()
}

#[test]
fn sync_group_transition_logs_member_and_reason() {
    let [a, b] = routers([&two_instances(100), &two_instances(150)]);
    a.nic("ens224", &["10.1.0.100/24"]);
    b.nic("ens224", &["10.1.0.101/24"]);
    let low = a.spawn(VRRPD);
    let master = low.wait_for_line("becoming master", 10 * SECONDS).text;
    assert!(master.contains("sync group G is ready, the last was VI_"), "{master}");
    assert!(master.contains("no advertisement from anyone for 0."), "{master}");
    let high = b.spawn(VRRPD);
    wait(10 * SECONDS, "the higher-priority router to be master", || holds(&b) && !holds(&a));
    low.wait_for_line("sync group G follows VI_", 5 * SECONDS);
    low.wait_for_line("is master with priority 150, ours is 100: backup", 5 * SECONDS);
    let status = a.ok("vrrpd status");
    assert!(status.contains("MASTER -> BACKUP: sync group G follows VI_"), "{status}");
    b.ok("ip link set ens224 down");
    high.wait_for_line(
        "VI_1: failed on ens192: group (VI_2 failed on ens224: link: it is down or has no carrier): taking no part in the election",
        5 * SECONDS,
    );
    assert!(!high.log().contains("another instance"), "{}", high.log());
}

#[test]
fn interface_without_address_is_reported() {
    let lab = Lab::new();
    let host = lab.host("d100", &["2001:db8::100/64"]);
    host.write("/etc/vrrp.conf", &file(100, ""));
    let daemon = host.spawn(VRRPD);
    daemon.wait_for_line(
        "VI_1: failed on ens192: source: it has no IPv4 address: taking no part",
        10 * SECONDS,
    );
}

#[test]
fn repeated_vip_removal_is_logged_once() {
    let host = router(&file(100, ""));
    let daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the VIP", || holds(&host));
    for _ in 0..20 {
        host.ok(&format!("ip address del {VIP} dev ens192"));
        wait(5 * SECONDS, "the VIP to be restored", || holds(&host));
    }
    assert_eq!(daemon.log().matches("put back").count(), 1, "{}", daemon.log());
    let restored = "vrrpd_addresses_restored_total{instance=\"VI_1\",interface=\"ens192\",vrid=\"51\"} 20\n";
    wait(5 * SECONDS, "the metric to count all repairs", || host.ok("vrrpd metrics").contains(restored));
}

#[test]
fn reload_applies_realtime_settings() {
    let host = router(&file(100, ""));
    let daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the VIP", || holds(&host));
    let pid = host.ok("pidof vrrpd").trim().to_owned();
    let locked = || !host.ok(&format!("grep VmLck /proc/{pid}/status")).contains(" 0 kB");
    assert!(!locked());
    let globals = "global_defs {\n vrrp_rt_priority 11\n vrrp_no_swap\n}\n";
    host.write("/etc/vrrp.conf", &(globals.to_owned() + &file(100, "")));
    host.ok("vrrpd reload");
    let own = host.ok(&format!("chrt -p {pid}"));
    assert!(own.contains("priority: 11") && locked(), "{own}{}", daemon.log());
    host.write("/etc/vrrp.conf", &file(100, ""));
    host.ok("vrrpd reload");
    daemon.wait_for_line(
        "vrrp_rt_priority was removed from the configuration but stays in effect until a restart",
        5 * SECONDS,
    );
    daemon.wait_for_line("vrrp_no_swap was removed", 5 * SECONDS);
    assert_eq!(daemon.log().matches("becoming master").count(), 1, "{}", daemon.log());
}

#[test]
fn garp_command_updates_arp_caches() {
    let host = router(&file(100, "garp_master_delay 0"));
    let peer = host.lab().host("peer", &["192.168.15.50/21"]);
    let daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the VIP", || holds(&host));
    let mac = "02:00:c0:a8:0f:64";
    // Give the peer a stale entry, as after a missed failover.
    peer.ok("ip neigh replace 192.168.15.111 lladdr 02:00:00:00:00:99 dev ens192 nud stale");
    assert_eq!(host.ok("vrrpd garp VI_1"), "VI_1 sends gratuitous ARP for the VIPs that it holds\n");
    wait(5 * SECONDS, "the ARP cache to be updated", || {
        peer.ok("ip neigh show 192.168.15.111").contains(mac)
    });
    let none = host.run("vrrpd garp VI_9");
    assert!(none.status == 1 && none.stderr.contains("there is no instance VI_9; there are: VI_1"), "{none}");
    drop(daemon);
}

#[test]
fn status_watch_follows_changes_and_exits_with_daemon() {
    let host = router(&file(100, ""));
    let daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the VIP", || holds(&host));
    let watch = host.spawn("vrrpd status --watch");
    watch.wait_for_line("VI_1: MASTER for", 5 * SECONDS);
    let release = host.run("vrrpd release --force");
    assert!(
        release.status == 0
            && release.stderr.contains("VI_1: no other router takes over: 192.168.15.111/32 is on no host"),
        "{release}"
    );
    watch.wait_for_line("VI_1: RELEASED for", 5 * SECONDS);
    assert!(!watch.log().contains('\x1b'), "no escape sequences without a terminal");
    daemon.signal(lab::Signal::SIGUSR1);
    daemon.wait_for_line("VI_1: RELEASED with priority 100 on ens192: sent ", 5 * SECONDS);
    assert_eq!(daemon.stop(10 * SECONDS), 0);
    assert_eq!(watch.wait_for_exit(10 * SECONDS), 1);
    watch.wait_for_line("no vrrpd runs", 5 * SECONDS);
}

#[test]
fn runs_from_command_line_options() {
    let [a, b] = routers([""; 2]);
    let [high, low] = [(&a, 150), (&b, 100)].map(|(host, priority)| {
        host.spawn(&format!(
            "vrrpd --interface ens192 --vrid 51 --priority {priority} --vip {VIP} --vip 192.168.15.112 --password secret"
        ))
    });
    wait_for_master([&a, &b], 0);
    assert!(a.ok("ip -o address").contains("192.168.15.112/32"));
    assert!(a.ok("vrrpd status").contains("vrid-51: MASTER"), "{}", low.log());
    // Without a configuration file a reload changes nothing.
    a.ok("vrrpd reload");
    assert_eq!(high.stop(10 * SECONDS), 0);
    assert!(holds(&b) && !holds(&a), "the successor took over before the exit");
}
