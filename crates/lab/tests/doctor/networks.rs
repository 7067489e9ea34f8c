//! Directors with several networks.

use lab::fixtures::doctor_cluster::{DoctorCluster, Topology, wait_for_report};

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
