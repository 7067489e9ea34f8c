//! Directors with several networks.

use lab::fixtures::doctor_cluster::{DoctorCluster, Topology, wait_for_report};
use lab::{SECONDS, wait};

#[test]
fn rp_filter_is_named_if_it_drops_advertisements() {
    const REPAIR: &str = "net.ipv4.conf.ens192.rp_filter=2";
    let cluster = DoctorCluster::start(Topology::FloatingIp, ":");
    let backup = cluster.host("d2");
    backup.nic("ens224", &["10.0.0.22/24"]);
    backup.ok("ip route add 10.0.0.1 dev ens224");
    backup.ok("sysctl -qw net.ipv4.conf.all.rp_filter=1");
    wait_for_report(backup, "the advice", |report| report["problems"].to_string().contains(REPAIR));

    backup.ok(&["sysctl", "-qw", REPAIR]);
    wait_for_report(backup, "the repair", |report| !report.to_string().contains("are blocked"));
}

#[test]
fn vip_on_a_device_outside_its_subnet_gets_a_warning() {
    const WARNING: &str = "10.0.0.100 is in the subnet of ens192, but is added to ens224";
    let cluster = DoctorCluster::start(Topology::FloatingIp, ":");
    let backup = cluster.host("d2");
    backup.nic("ens224", &["10.1.0.2/24"]);
    cluster.sh("d2", "edit 's/^10.0.0.100/& dev ens224/'");

    let plan = backup.ok("lvs-apply -n");
    assert!(plan.contains(WARNING), "{plan}");
    assert!(plan.contains("VIP 10.0.0.100: interface ens192 to ens224"), "{plan}");
    assert!(!plan.contains("other settings of VIP"), "{plan}");

    backup.ok("vrrpd reload");
    wait(10 * SECONDS, "the warning in the log", || backup.read("/run/vrrpd.log").contains(WARNING));
}
