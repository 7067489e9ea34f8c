//! Missing capabilities, missing interfaces and invalid configurations are reported and change nothing.

use lab::Lab;
use lab::fixtures::example_cluster::{CONFIG, Director, FILE, VIP};

use crate::{director, state};

/// Command prefix that drops CAP_NET_ADMIN.
const WITHOUT_NET_ADMIN: &str = "setpriv --bounding-set=-net_admin --inh-caps=-net_admin ";

#[test]
fn commands_report_missing_capability() {
    let (_example, Director { host, .. }) = director();
    let before = state(&host);
    let lines = [
        "ipvsctl list".to_owned(),
        format!("ipvsctl apply {FILE}"),
        format!("rs-prep up {VIP}"),
        format!("vrrpd --config {FILE}"),
        format!("tcpcheck watch --config {FILE} --ipvs"),
    ];
    for line in lines {
        let output = host.run(&format!("{WITHOUT_NET_ADMIN}{line}"));
        // vrrpd exits with 2 because it cannot start. The others exit with 1 because an operation failed.
        assert_eq!(output.status, if line.starts_with("vrrpd") { 2 } else { 1 }, "{output}");
        assert!(output.stderr.contains("CAP_NET_ADMIN"), "{output}");
        assert_eq!(state(&host), before, "{output}");
    }
}

#[test]
fn missing_interface_is_reported() {
    let lab = Lab::new();
    let host = lab.bare_host("d100");
    host.write("/run/keepalived.conf", CONFIG);
    let output = host.run("vrrpd --config /run/keepalived.conf");
    assert!(output.status != 0 && output.stderr.contains("ens192"), "{output}");
    let output = host.run("rs-prep probe 192.168.15.111 --dev ens192");
    assert!(output.status != 0 && output.stderr.contains("ens192"), "{output}");
}

#[test]
fn invalid_config_reports_all_errors_and_changes_nothing() {
    let (_example, Director { host, .. }) = director();
    let broken = CONFIG.replace("        192.168.15.111\n", "        192.168.15.911\n");
    let broken = broken.replace("real_server 192.168.15.110", "real_server 192.168.15.910");
    let broken = broken.replace("real_server 192.168.15.103", "real_server 192.168.15.903");
    let line_of = |part: &str| broken.lines().position(|l| l.contains(part)).map_or(0, |n| n + 1);
    host.write(FILE, &broken);
    let before = state(&host);
    // No valid block is left for any command. Each reports the errors in the blocks that it uses.
    let servers = [line_of(".910"), line_of(".903")];
    for (command, lines) in [
        ("vrrpd --config", [line_of(".911")].as_slice()),
        ("tcpcheck watch --ipvs --config", &servers),
        ("rs-prep up --config", &servers),
        ("ipvsctl apply", &servers),
    ] {
        let output = host.run(&format!("{command} {FILE}"));
        assert_eq!(output.status, 2, "{output}");
        for line in lines {
            assert!(output.stderr.contains(&format!("{FILE}:{line}:")), "line {line}: {output}");
        }
        assert_eq!(state(&host), before, "{output}");
    }
}
