//! A real server that fails for one VIP does not change the verdict of another.

use lab::fixtures::doctor_cluster::{DoctorCluster, Topology, wait_for_report};
use serde_json::Value;

/// Adds the VIP 10.0.0.99 on the directors only, with the same real servers.
const SECOND_VIP: &str = r"
stop tcpcheck
ipvsctl export --format rules $F | sed 'p; s/10.0.0.100/10.0.0.99/' >/run/rules
edit '/^virtual_server/,$d; s/^10.0.0.100$/&\n10.0.0.99/'
vrrpd reload";

fn verdict<'a>(report: &'a Value, name: &str) -> Option<&'a str> {
    report["services"].as_array()?.iter().find(|service| service["name"] == name)?["verdict"].as_str()
}

#[test]
fn unprepared_vip_fails_alone() {
    let cluster = DoctorCluster::start(Topology::Direct, ":");
    cluster.sh("d2 d1", SECOND_VIP);
    for (check, code) in [("", "vip-missing"), ("--check 10.0.0.99:80=http://:81/", "server-kept")] {
        cluster.sh("d1", &format!("start tcpcheck tcpcheck watch --rules /run/rules --interval 1 {check}"));
        cluster.wait_for_service();
        let report = wait_for_report(cluster.host("d1"), code, |r| r["problems"].to_string().contains(code));
        assert_eq!(verdict(&report, "10.0.0.99:80"), Some("failing"), "{report}");
        assert_eq!(verdict(&report, "10.0.0.100:80"), Some("served"), "{report}");
        cluster.sh("d1", "stop tcpcheck");
    }
}
