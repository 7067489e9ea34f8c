//! Reloads that change, rename or invalidate an instance, or move a VIP between instances.

use lab::fixtures::vrrp_routers::{VRRPD, file, holds, router, routers, wait_for_master};
use lab::{SECONDS, Signal, pause, wait};

#[test]
fn reload_keeps_master_with_valid_or_invalid_config() {
    let host = router(&file(100, ""));
    let daemon = host.spawn(VRRPD);
    daemon.wait_for_line("becoming master", 10 * SECONDS);
    host.write("/etc/vrrp.conf", "vrrp_instance VI_1 {\n interface ens192\n");
    let output = host.run("vrrpd reload");
    assert_eq!(output.status, 1, "{output}");
    assert!(output.stderr.contains("the old configuration stays active"), "{output}");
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
fn renamed_instance_stays_master() {
    let [a, b] = routers([&file(150, ""), &file(100, "")]);
    let (one, other) = (a.spawn(VRRPD), b.spawn(VRRPD));
    other.wait_for_line("started: backup", 10 * SECONDS);
    wait_for_master([&a, &b], 0);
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
    let two_instances = |first: &str, second: &str| {
        let instance = |n: u8, more: &str| {
            let text = file(100, "").replace("VI_1", &format!("VI_{n}"));
            text.replace("router_id 51", &format!("router_id 5{n}"))
                .replace("15.111\n", &format!("15.11{n}\n {more}\n"))
        };
        instance(1, first) + &instance(2, second)
    };
    let third = "192.168.15.113";
    let host = router(&two_instances(third, ""));
    let daemon = host.spawn(VRRPD);
    let has = |last: &str| host.ok("ip -o address").contains(&format!("192.168.15.{last}/32"));
    wait(10 * SECONDS, "all addresses", || ["111", "112", "113"].into_iter().all(has));
    let monitor = host.spawn("ip -o monitor address");
    pause(SECONDS / 2);
    for (first, second) in [("", third), (third, "")] {
        host.write("/etc/vrrp.conf", &two_instances(first, second));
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
