//! Failover inside a VRF. The other VRRP tests run on the host's kernel, which may not support VRFs.

use lab::fixtures::vrrp_routers::{VRRPD, file, holds, routers, wait_for_master};
use lab::{SECONDS, wait};

#[test]
fn unicast_works_in_vrf() {
    let unicast = |own: u8, peer: u8| {
        format!("vrf blue\n unicast_src_ip 192.168.15.{own}\n unicast_peer {{\n 192.168.15.{peer}\n }}")
    };
    let [high, low] = routers([&file(150, &unicast(100, 101)), &file(100, &unicast(101, 100))]);
    for host in [&high, &low] {
        host.ok("ip link add blue type vrf table 10");
        host.ok("ip link set blue up");
        host.ok("ip link set ens192 master blue");
    }
    let _daemons = (high.spawn(VRRPD), low.spawn(VRRPD));
    wait_for_master([&high, &low], 0);
    high.ok("ip link set ens192 down");
    wait(10 * SECONDS, "the lower-priority router to be master", || holds(&low));
}
