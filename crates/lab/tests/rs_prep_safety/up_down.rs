//! `up` and `down` with secondary addresses, renamed interfaces and a read-only /proc/sys.

use lab::Lab;

use crate::{VIP, addresses, real_server};

/// The second address of a network on lo is a secondary of the first.
#[test]
fn down_keeps_secondary_addresses() {
    let lab = Lab::new();
    let host = real_server(&lab);
    host.ok("sysctl -qw net.ipv4.conf.all.promote_secondaries=0 net.ipv4.conf.lo.promote_secondaries=0");
    host.ok("ip address add 10.9.9.1/24 dev lo");
    host.ok("ip address add 10.9.9.2/24 dev lo");
    host.ok("rs-prep down 10.9.9.1");
    let after = addresses(&host);
    assert!(!after.contains("10.9.9.1/24") && after.contains("10.9.9.2/24"), "{after}");
}

/// Emulates a container whose sysctls are preset, so that nothing needs to be written.
#[test]
fn read_only_proc_is_fine_if_settings_match() {
    let lab = Lab::new();
    let host = real_server(&lab);
    host.ok("sysctl -qw net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2");
    host.ok("mount -o bind,ro /proc/sys /proc/sys");
    host.ok("mount -o remount,bind,ro /proc/sys");
    host.ok("rs-prep up 192.168.15.111");
    host.ok("rs-prep check 192.168.15.111");
    host.ok("rs-prep down 192.168.15.111");
    assert!(!addresses(&host).contains(VIP));
}

#[test]
fn down_reports_only_actual_removals() {
    let lab = Lab::new();
    let host = real_server(&lab);
    host.ok("ip address add 192.168.15.111/32 dev ens192");
    for vip in ["192.168.15.111", "192.168.15.112"] {
        assert_eq!(host.ok(&format!("rs-prep down {vip}")), "");
    }
}

#[test]
fn renamed_interface_gets_settings_restored() {
    let lab = Lab::new();
    let host = real_server(&lab);
    host.ok("rs-prep up 192.168.15.111");
    host.ok("ip link set dev ens192 down");
    host.ok("ip link set dev ens192 name lan0");
    host.ok("ip link set dev lan0 up");
    host.ok("rs-prep down 192.168.15.111");
    assert_eq!(host.ok("sysctl -n net.ipv4.conf.lan0.arp_ignore net.ipv4.conf.lan0.arp_announce"), "0\n0\n");
}
