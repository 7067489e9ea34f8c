//! Frames of other VLANs on the same port do not affect the election.

use std::thread;

use lab::fixtures::vrrp_routers::{Program, VRRPD, file, holds, routers};
use lab::{SECONDS, wait};

/// Asserts that a router ignores another one with the same VRID and VIP on a different VLAN. With `is_member`, its host
/// also has an interface in that VLAN.
fn ignores_other_vlan(program: Program, is_member: bool) {
    let tagged = file(200, "garp_master_refresh 1").replace("ens192", "vlan20");
    let [ours, theirs] = routers([&file(100, ""), &tagged]);
    for (host, last) in [(&theirs, 1), (&ours, 2)].into_iter().take(1 + usize::from(is_member)) {
        host.ok("ip link add link ens192 name vlan20 up type vlan id 20");
        host.ok(&format!("ip address add 10.20.0.{last}/24 dev vlan20"));
    }
    theirs.ok("sysctl -qw net.ipv4.conf.all.arp_ignore=1");
    let other = theirs.spawn(VRRPD);
    other.wait_for_line("becoming master", 30 * SECONDS);
    let daemon = program.start(&ours);
    wait(30 * SECONDS, "the router on the untagged network to be master", || holds(&ours));
    // Long enough for captured advertisements to suggest a firewall, and for announcements to suggest a conflict.
    let received = || {
        ours.read("/sys/class/net/ens192/statistics/rx_packets")
            .trim()
            .parse::<u32>()
            .expect("a packet count")
    };
    let before = received();
    wait(30 * SECONDS, "five seconds of tagged frames", || received() > before + 55);
    let log = daemon.log();
    assert!(holds(&ours), "{log}");
    assert!(!log.contains("packet filter") && !log.contains("two hosts"), "{log}");
}

#[test]
fn the_same_vrid_in_another_vlan_is_ignored() {
    thread::scope(|scope| {
        for (program, is_member) in
            [(Program::Vrrpd, false), (Program::Vrrpd, true), (Program::Keepalived, true)]
        {
            scope.spawn(move || ignores_other_vlan(program, is_member));
        }
    });
}
