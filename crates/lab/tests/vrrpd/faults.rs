//! vrrpd under faults: removed addresses, invalid configurations, mismatched peers, frozen daemons and full disks.

use std::time::Duration;

use lab::fixtures::vrrp_routers::{Program, VIP, VRRPD, file, holds, router, routers};
use lab::{Host, SECONDS, Signal, pause, wait};

#[test]
fn deleted_vip_is_restored_without_election() {
    let host = router(&file(100, ""));
    let daemon = host.spawn(VRRPD);
    daemon.wait_for_line("becoming master", 10 * SECONDS);
    wait(5 * SECONDS, "the VIP", || holds(&host));
    for _ in 0..3 {
        host.ok(&format!("ip address del {VIP} dev ens192"));
        wait(5 * SECONDS, "the VIP is put back", || holds(&host));
    }
    daemon.wait_for_line("was removed from ens192 by someone else: put back", 5 * SECONDS);
    assert_eq!(daemon.log().matches("becoming master").count(), 1, "{}", daemon.log());
    assert!(host.ok("vrrpd metrics").contains("restored"), "{}", host.ok("vrrpd metrics"));
}

#[test]
fn failed_address_is_reported_and_retried() {
    // With no_track, a missing interface does not keep the instance from becoming master.
    let more = "192.168.15.111\n 192.168.32.111 dev later no_track";
    let host = router(&file(100, "").replace("192.168.15.111", more));
    let daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the other address", || holds(&host));
    let line = "not set    192.168.32.111/32 on later: there is no interface later";
    wait(5 * SECONDS, "the reason", || host.ok("vrrpd status").contains(line));
    let unset = |n: u8| {
        let gauge =
            format!("vrrpd_addresses_unset{{instance=\"VI_1\",interface=\"ens192\",vrid=\"51\"}} {n}\n");
        host.ok("vrrpd metrics").contains(&gauge)
    };
    assert!(unset(1), "{}", host.ok("vrrpd metrics"));
    host.nic("later", &["192.168.32.100/24"]);
    wait(5 * SECONDS, "it is set", || host.ok("ip -o address show dev later").contains("192.168.32.111/32"));
    wait(5 * SECONDS, "nothing is missing", || !host.ok("vrrpd status").contains("not set"));
    assert!(unset(0), "{}", host.ok("vrrpd metrics"));
    daemon.wait_for_line("192.168.32.111/32 on later is set at last", 5 * SECONDS);
    assert_eq!(daemon.log().matches("cannot set").count(), 1, "{}", daemon.log());
    assert_eq!(daemon.stop(10 * SECONDS), 0);
}

#[test]
fn leftover_vip_is_removed_by_start_or_flush() {
    let host = router(&file(100, ""));
    let daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the VIP", || holds(&host));
    daemon.kill();
    assert!(holds(&host), "SIGKILL leaves the VIP behind");
    assert!(host.ok("vrrpd flush --config /etc/vrrp.conf").contains(VIP));
    assert!(!holds(&host));
    host.ok(&format!("ip address add {VIP} dev ens192"));
    let daemon = host.spawn(VRRPD);
    daemon.wait_for_line("left on ens192 by an earlier run: removed", 5 * SECONDS);
    daemon.wait_for_line("becoming master", 10 * SECONDS);
    assert_eq!(daemon.stop(10 * SECONDS), 0);
    assert!(!holds(&host));
}

#[test]
fn reload_keeps_master_with_valid_or_invalid_config() {
    let host = router(&file(100, ""));
    let daemon = host.spawn(VRRPD);
    daemon.wait_for_line("becoming master", 10 * SECONDS);
    host.write("/etc/vrrp.conf", "vrrp_instance VI_1 {\n interface ens192\n");
    let answer = host.run("vrrpd reload");
    assert_eq!(answer.status, 1, "{answer}");
    assert!(answer.stderr.contains("the old configuration stays active"), "{answer}");
    assert!(holds(&host));
    let more = file(120, "").replace("192.168.15.111\n", "192.168.15.111\n 192.168.15.112\n");
    host.write("/etc/vrrp.conf", &more);
    daemon.signal(Signal::SIGHUP);
    wait(5 * SECONDS, "the new VIP", || host.ok("ip -o address").contains("192.168.15.112/32"));
    assert!(holds(&host));
    assert!(host.ok("vrrpd status").contains("MASTER"));
    assert_eq!(daemon.log().matches("becoming master").count(), 1, "{}", daemon.log());
}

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
        let answer = host.run(command);
        // A missing interface may appear later, so it is not a configuration error.
        let status = if command.contains("missing.conf") { 1 } else { 2 };
        assert_eq!(answer.status, status, "{command}: {answer}");
        for word in words {
            assert!(answer.stderr.contains(word), "{command}: no {word}: {answer}");
        }
        assert!(holds(&host), "{command}: the address is as it was");
    }
}

#[test]
fn password_mismatch_is_logged_and_master_keeps_sending() {
    let pass = |word: &str| format!("authentication {{\n auth_type PASS\n auth_pass {word}\n }}");
    let v2 = |priority: u8, word: &str| {
        file(priority, &pass(word)).replace("version 3\n advert_int 0.1", "advert_int 1")
    };
    let [a, b] = routers([&v2(150, "right"), &v2(100, "wrong")]);
    let (high, low) = (a.spawn(VRRPD), Program::Keepalived.start(&b));
    high.wait_for_line("rejected: wrong password: both of you may now be master", 20 * SECONDS);
    wait(20 * SECONDS, "both are master", || holds(&a) && holds(&b));
    let metrics = a.ok("vrrpd metrics");
    assert!(metrics.contains("password"), "{metrics}");
    let sent = |host: &Host| host.ok("vrrpd status --json");
    let before = sent(&a);
    pause(3 * SECONDS);
    assert_ne!(before, sent(&a));
    drop(low);
}

#[test]
fn resumed_master_reads_backlog_before_sending() {
    let [a, b] = routers([&file(100, ""), &file(150, "")]);
    let low = a.spawn(VRRPD);
    wait(10 * SECONDS, "the lower-priority router to be master", || holds(&a));
    low.signal(Signal::SIGSTOP);
    let high = b.spawn(VRRPD);
    wait(10 * SECONDS, "the higher-priority router to take over", || holds(&b));
    low.signal(Signal::SIGCONT);
    wait(5 * SECONDS, "the resumed router to release the VIP", || !holds(&a));
    pause(Duration::from_millis(500));
    assert!(holds(&b));
    assert_eq!(high.log().matches("becoming master").count(), 1, "{}", high.log());
}

#[test]
fn no_accept_drops_traffic_but_answers_arp() {
    let six = file(100, "no_accept")
        .replace("VI_1", "VI_2")
        .replace("192.168.15.111", "fe80::1:1\n 2001:db8::111/64");
    let host = router(&[file(100, "no_accept"), six].concat());
    let peer = host.lab().host("peer", &["192.168.15.101/21", "2001:db8::101/64"]);
    let _server = host.serve("lab server d100 22");
    let daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the VIPs", || holds(&host) && host.ok("ip -o address").contains("2001:db8::111/64"));
    let ask = |address: &str| peer.run(&format!("lab get {address}:22")).stdout;
    assert_eq!(ask("192.168.15.100"), "d100\n");
    assert_eq!(ask("[2001:db8::100]"), "d100\n");
    if !lab::has_inet_nftables() {
        // Without nftables the daemon logs a warning and still holds the VIPs.
        daemon.wait_for_line("no_accept: nftables: ", 5 * SECONDS);
        return assert_eq!(ask("192.168.15.111"), "d100\n");
    }
    for vip in ["192.168.15.111", "[2001:db8::111]"] {
        assert_eq!(ask(vip), "", "{}", daemon.log());
        // ARP and neighbor discovery must still work, or nothing could be routed via the VIP.
        let found = peer.ok(&format!("ip neigh show {}", vip.trim_matches(['[', ']'])));
        assert!(found.contains("lladdr 02:00:c0:a8:0f:64"), "{found}");
    }
    // Reloads remove and reinstall the filter.
    host.write("/etc/vrrp.conf", &file(100, ""));
    host.ok("vrrpd reload");
    wait(5 * SECONDS, "an answer", || ask("192.168.15.111") == "d100\n");
    host.write("/etc/vrrp.conf", &file(100, "no_accept"));
    host.ok("vrrpd reload");
    assert_eq!(ask("192.168.15.111"), "");
    // `flush` removes the filter after a kill. A normal stop removes it too.
    daemon.kill();
    assert!(host.ok("nft list ruleset").contains("192.168.15.111"));
    host.ok("vrrpd flush --config /etc/vrrp.conf");
    assert_eq!(host.ok("nft list ruleset"), "");
    let daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the VIP", || holds(&host));
    assert!(host.ok("nft list ruleset").contains("192.168.15.111"));
    assert_eq!(daemon.stop(10 * SECONDS), 0);
    assert_eq!(host.ok("nft list ruleset"), "");
    // The next start also removes a leftover filter that is no longer configured.
    let daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the filter", || host.ok("nft list ruleset").contains("192.168.15.111"));
    daemon.kill();
    host.write("/etc/vrrp.conf", &file(100, ""));
    let _daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the filter to go", || host.ok("nft list ruleset").is_empty());
}

#[test]
fn renamed_instance_stays_master() {
    let [a, b] = routers([&file(150, ""), &file(100, "")]);
    let (one, other) = (a.spawn(VRRPD), b.spawn(VRRPD));
    other.wait_for_line("started: backup", 10 * SECONDS);
    wait(10 * SECONDS, "the first master", || holds(&a) && !holds(&b));
    a.write("/etc/vrrp.conf", &file(150, "").replace("VI_1", "VI_9"));
    assert_eq!(a.ok("vrrpd reload"), "configuration reloaded: 1 instance\n");
    assert!(a.ok("vrrpd status").starts_with("VI_9: MASTER"), "{}", one.log());
    assert!(holds(&a) && !holds(&b));
    one.wait_for_line("VI_1 is renamed to VI_9", 5 * SECONDS);
    assert_eq!(one.log().matches("becoming master").count(), 1, "{}", one.log());
    let log = one.log();
    assert!(!log.contains("earlier run") && !log.contains("someone else"), "{log}\n{}", other.log());
}

#[test]
fn vip_moves_between_instances_without_removal() {
    let two = |first: &str, second: &str| {
        let instance = |n: u8, more: &str| {
            let text = file(100, "").replace("VI_1", &format!("VI_{n}"));
            text.replace("router_id 51", &format!("router_id 5{n}"))
                .replace("15.111\n", &format!("15.11{n}\n {more}\n"))
        };
        instance(1, first) + &instance(2, second)
    };
    let third = "192.168.15.113";
    let host = router(&two(third, ""));
    let daemon = host.spawn(VRRPD);
    let has = |last: &str| host.ok("ip -o address").contains(&format!("192.168.15.{last}/32"));
    wait(10 * SECONDS, "all addresses", || ["111", "112", "113"].into_iter().all(has));
    let monitor = host.spawn("ip -o monitor address");
    pause(SECONDS / 2);
    for (first, second) in [("", third), (third, "")] {
        host.write("/etc/vrrp.conf", &two(first, second));
        host.ok("vrrpd reload");
        assert!(has("113"));
    }
    // Events arrive in order, so this marker follows any deletion.
    host.ok("ip address add 192.168.15.200/32 dev ens192");
    monitor.wait_for_line("192.168.15.200", 5 * SECONDS);
    assert!(!monitor.lines().iter().any(|l| l.text.contains("Deleted")), "{}", monitor.log());
    assert_eq!(daemon.stop(10 * SECONDS), 0);
    assert!(!has("113"));
}

#[test]
fn lower_priority_master_is_logged_once() {
    let peer = |lines: &str| format!("{lines}\n unicast_peer {{\n 192.168.15.PEER\n }}");
    let a = file(150, &peer("unicast_ttl 64").replace("PEER", "101"));
    // min_ttl makes this router reject the other's advertisements.
    let b = file(100, &peer("").replace("PEER", "100 min_ttl 255"));
    let [a, b] = routers([&a, &b]);
    let (one, other) = (a.spawn(VRRPD), b.spawn(VRRPD));
    wait(10 * SECONDS, "two masters", || holds(&a) && holds(&b));
    one.wait_for_line("claims to be master with the lower priority 100: answered", 10 * SECONDS);
    let claims = |host: &Host| -> u64 {
        let status: serde_json::Value = serde_json::from_str(&host.ok("vrrpd status --json")).expect("JSON");
        status["instances"][0]["counters"]["received"].as_u64().expect("a number")
    };
    wait(30 * SECONDS, "30 more advertisements", || claims(&a) > 30);
    assert_eq!(one.log().matches("claims to be master").count(), 1, "{}\n{}", one.log(), other.log());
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
    let apart = file(100, "").replace("router_id 51", "router_id 52").replace("15.111", "15.112");
    host.write("/etc/other.conf", &apart);
    let other = host.spawn("vrrpd --config /etc/other.conf --socket other");
    wait(10 * SECONDS, "the other's VIP", || host.ok("ip -o address").contains("192.168.15.112/32"));
    host.write("/etc/other.conf", &file(100, ""));
    let reload = host.run("vrrpd reload --socket other");
    assert!(reload.status == 1 && reload.stderr.contains("VRID 51 on ens192"), "{reload}");
    // The VRID becomes available when its daemon exits, even by SIGKILL.
    first.kill();
    host.ok("vrrpd reload --socket other");
    other.wait_for_line("VI_1 ends: its name now refers to VRID 51", 5 * SECONDS);
}

#[test]
fn recording_stops_cleanly_on_full_disk() {
    let host = router(&file(100, ""));
    host.ok("mkdir /run/small");
    host.ok("mount -t tmpfs -o size=8k small /run/small");
    let daemon = host.spawn(&format!("{VRRPD} --record /run/small/record"));
    daemon.wait_for_line("recording stopped: cannot write the file: No space left on device", 60 * SECONDS);
    let record = host.read("/run/small/record");
    assert!(record.len() > 4000 && record.ends_with("}\n"), "{record}");
    assert!(holds(&host));
    daemon.kill();
    let flush =
        host.run("setpriv --reuid nobody --clear-groups vrrpd flush --config /etc/vrrp.conf --socket x");
    assert!(flush.status == 1 && flush.stderr.contains("run this as root"), "{flush}");
}

#[test]
fn rejected_vip_causes_failover() {
    let more = "virtual_ipaddress_excluded {\n 2001:db8::111\n}";
    let [a, b] = routers([&file(150, more), &file(100, more)]);
    a.ok("sysctl -w net.ipv6.conf.ens192.disable_ipv6=1");
    let (high, low) = (a.spawn(VRRPD), b.spawn(VRRPD));
    let reports_rejection = || a.run("vrrpd status").stdout.contains("the kernel refuses an address");
    // The other router may have started first.
    wait(20 * SECONDS, "the router with all VIPs to be master", || {
        reports_rejection() && holds(&b) && !holds(&a)
    });
    assert_eq!(low.stop(10 * SECONDS), 0);
    wait(10 * SECONDS, "takeover with a partial set of VIPs", || holds(&a));
    a.ok("sysctl -w net.ipv6.conf.ens192.disable_ipv6=0");
    wait(10 * SECONDS, "all VIPs", || !reports_rejection());
    assert_eq!(high.stop(10 * SECONDS), 0);
}
