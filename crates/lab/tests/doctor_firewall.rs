//! `lvs-doctor` and `ipvsctl settings` on clusters that a firewall breaks. These tests need a kernel with iptables.

use lab::fixtures::doctor_cluster::{DoctorCluster, Fault, Topology};

/// Lets the printed fixes, which call `iptables`, reach the only backend that the lab's kernel has.
const USE_LEGACY: &str = "ln -sf /usr/sbin/iptables-legacy /etc/alternatives/iptables";

fn check_faults(topology: Topology, faults: &[(&str, &str, &str)]) {
    let cluster = DoctorCluster::new(topology);
    cluster.sh("d1 d2", USE_LEGACY);
    for &(on, rule, code) in faults {
        // The repair is the printed fix.
        cluster.check_faults(&[Fault {
            on,
            cause: &format!("iptables -A {rule}"),
            repair: "",
            expect: &[(on, code)],
        }]);
        assert!(cluster.serves(), "{rule}");
        cluster.sh(on, "iptables -F");
    }
}

#[test]
fn printed_fix_repairs_the_firewall() {
    check_faults(
        Topology::Nat,
        &[
            ("d1", "INPUT -p tcp --dport 80 -j REJECT", "firewall"),
            ("d1", "INPUT -m conntrack --ctstate INVALID -j DROP", "invalid_packets"),
            ("d1", "FORWARD -j DROP", "forward_firewall"),
            ("d2", "INPUT -p 112 -j DROP", "vrrp-firewall"),
        ],
    );
}
