//! Interfaces that are deleted and recreated before the daemon notices.

use lab::fixtures::vrrp_routers::{VRRPD, file};
use lab::{Lab, SECONDS, Signal, wait};

#[test]
fn recreated_interface_rejoins_multicast_group() {
    let lab = Lab::new();
    let host = lab.bare_host("d100");
    let make = |index: u32| {
        format!(
            "ip link add ens192 index {index} type veth peer name peer && ip link set peer up && \
             ip link set ens192 up && ip address add 192.168.15.100/21 dev ens192"
        )
    };
    host.ok(&["sh", "-c", &make(77)]);
    host.write("/etc/vrrp.conf", &file(100, ""));
    let daemon = host.spawn(VRRPD);
    let joined = || host.ok("ip maddress show dev ens192").contains("224.0.0.18");
    wait(10 * SECONDS, "the group", joined);
    wait(10 * SECONDS, "the VIP", || host.ok("ip -o address").contains("192.168.15.111/32"));
    for index in [77, 78] {
        // Freeze the daemon so that it receives both events together.
        daemon.signal(Signal::SIGSTOP);
        host.ok(&["sh", "-c", &format!("ip link delete ens192 && {}", make(index))]);
        daemon.signal(Signal::SIGCONT);
        wait(10 * SECONDS, "the group on the new one", joined);
        wait(10 * SECONDS, "the VIP on the new one", || {
            host.ok("ip -o address").contains("192.168.15.111/32")
        });
    }
    // A missing interface does not make a reload fail.
    host.ok("ip link delete ens192");
    daemon.wait_for_line("taking no part in the election", 10 * SECONDS);
    host.write("/etc/vrrp.conf", &file(120, ""));
    host.ok("vrrpd reload");
    assert_eq!(daemon.stop(10 * SECONDS), 0);
}
