//! `lvs-doctor` on directors that have no keepalived.conf.

use lab::fixtures::doctor_cluster::{
    DoctorCluster, Fault, Topology, assert_healthy, report, wait_for_report,
};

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

fn with_running_table() -> DoctorCluster {
    let from_rules = "start_tcpcheck() {
        ipvsctl apply $F; ipvsctl -Sn >/etc/rules
        start tcpcheck tcpcheck watch --rules /etc/rules
    }";
    let cluster = DoctorCluster::start(Topology::Direct, &format!("{FROM_OPTIONS}; {from_rules}"));
    cluster.wait_for_service();
    assert_healthy(cluster.host("d1"), &[]);
    cluster
}

#[test]
fn typed_changes_are_compared_and_noted_until_saved() {
    let cluster = with_running_table();
    for (edit, difference) in [
        ("-A -t 10.0.0.100:81", "10.0.0.100:81 is on d1 but not on d2"),
        ("-e -t 10.0.0.100:80 -r 10.0.0.12 -w 0", "weight of 10.0.0.12:80 is 0 on d1"),
        ("-d -t 10.0.0.100:80 -r 10.0.0.12", "10.0.0.12:80 is on d2 but not on d1"),
    ] {
        cluster.sh("d1", &format!("ipvsctl apply --prune </dev/null && ipvsctl {edit}"));
        let problems = cluster.compare()["problems"].to_string();
        assert!(problems.contains(difference) && !problems.contains("keepalived"), "{problems}");
    }
    assert_healthy(cluster.host("d1"), &["unsaved-changes"]);
    let found = report(cluster.host("d1"));
    let fix = found["notes"][0]["fix"].as_str().unwrap();
    cluster.apply("d1", &format!("EDITOR='sed -i s/^#unsaved:.//' {fix}"));
    assert_healthy(cluster.host("d1"), &[]);
}

#[test]
fn killed_tcpcheck_is_reported_and_its_file_stays_the_default() {
    let cluster = with_running_table();
    let host = cluster.host("d1");
    cluster.sh("d1", "signal KILL tcpcheck");
    let found = wait_for_report(host, "the dead daemon", |r| r["problems"][0]["code"] == "daemon-stopped");
    for (command, status) in [
        ("tcpcheck check", 0),
        ("vrrpd check", 0),
        ("ipvsctl check", 0),
        ("ipvsctl diff", 0),
        ("tcpcheck status", 1),
        ("lvs-doctor", 1),
    ] {
        let output = host.run(command);
        assert!(output.status == status && !output.to_string().contains("keepalived.conf"), "{output}");
    }
    cluster.apply("d1", found["problems"][0]["fix"].as_str().unwrap());
    assert_healthy(host, &[]);
}

#[test]
fn checks_from_options_are_known() {
    // With these retries, a dead server keeps its clients for the whole test.
    let from_rules = "start_tcpcheck() {
        ipvsctl apply $F; ipvsctl -Sn >/etc/rules
        start tcpcheck tcpcheck watch --rules /etc/rules --check 10.0.0.100:514=ping:// --retries 1000
    }";
    let cluster = DoctorCluster::start(Topology::Direct, &format!("{FROM_OPTIONS}; {from_rules}"));
    cluster.wait_for_service();
    let host = cluster.host("d1");
    let found =
        wait_for_report(host, "the unused check", |r| r["problems"][0]["code"] == "check-without-service");
    assert_eq!(found["problems"][0]["severity"], "warning");

    cluster.sh(
        "d1",
        "ipvsctl -A -u 10.0.0.100:514; ipvsctl -a -u 10.0.0.100:514 -r 10.0.0.77; ipvsctl -Sn >/etc/rules",
    );
    let found = wait_for_report(host, "the dead server", |r| r["problems"][0]["code"] == "no-server");
    let problems = found["problems"].to_string();
    assert!(
        !problems.contains("no health check") && !problems.contains("check-without-service"),
        "{problems}"
    );
}
