//! `lvs-doctor` on directors that have no keepalived.conf.

use lab::fixtures::doctor_cluster::{DoctorCluster, Fault, Topology, report};

/// Starts vrrpd from options, with the VIP `$1` or the usual one.
const FROM_OPTIONS: &str = "start_vrrpd() {
    rm -f $F; [ $(uname -n) = d1 ] && priority=200
    start vrrpd vrrpd --interface ens192 --vrid 51 --priority ${priority:-100} --vip ${1:-10.0.0.100}
}";

#[test]
fn routers_from_options_are_tested_and_compared() {
    let cluster = DoctorCluster::start(Topology::FloatingIp, FROM_OPTIONS);
    cluster.assert_undisturbed("10.0.0.100:80");
    assert_eq!(report(cluster.host("d2"))["services"][0]["verdict"], "served");
    assert_eq!(cluster.compare()["status"], "healthy");

    cluster.sh(
        "d2",
        &format!("{FROM_OPTIONS}; stop vrrpd; start_vrrpd 10.0.0.10; until vrrpd status; do sleep 0.1; done"),
    );
    let problems = cluster.compare()["problems"].to_string();
    assert!(problems.contains("VIP 10.0.0.10 is on d2 but not on d1"), "{problems}");
}

#[test]
fn table_from_rules_is_diagnosed() {
    let from_rules = r#"start_tcpcheck() {
        ipvsctl apply $F; ipvsctl -Sn >/etc/rules
        echo 'TCPCHECK_OPTIONS="--config /etc/rules"' >/etc/default/lvs-tools
        start tcpcheck tcpcheck watch --ipvs --config /etc/rules
    }"#;
    let cluster = DoctorCluster::start(Topology::Direct, &format!("{FROM_OPTIONS}; {from_rules}"));
    cluster.sh("r1 r2", "rm $F");
    cluster.assert_undisturbed("10.0.0.100:80");
    assert_eq!(cluster.compare()["status"], "healthy");
    for (on, cause, repair, code) in [
        ("r1", "stop server", "serve 80", "server-down"),
        ("r1", "ip address del 10.0.0.100/32 dev lo", "rs-prep up 10.0.0.100", "vip-missing"),
        ("d1", "sed -i 's/-s rr/-s wrr/' /etc/rules", "", "config-changed"),
        ("d1", "stop tcpcheck", "", "daemon-stopped"),
    ] {
        cluster.check_faults(&[Fault { on, cause, repair, expect: &[("d1", code)] }]);
    }
    assert_eq!(cluster.compare()["problems"][0]["code"], "service-differs");
}
