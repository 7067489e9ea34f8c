//! A host without a daemon has the VIP on its loopback interface, and an IPVS service for it.

use lab::fixtures::doctor_cluster::{VIP, assert_healthy, report};
use lab::{Host, Lab};
use serde_json::json;

const RULES: &str = "-A -t 10.0.0.100:80 -s rr\n-a -t 10.0.0.100:80 -r 10.0.0.11 -g\n";

fn boot(lab: &Lab, rules: &str) -> Host {
    let host = lab.host("d1", &["10.0.0.1/24"]);
    host.ok("ip address add 10.0.0.100/32 dev lo label lo:1");
    host.ok("ip route add default via 10.0.0.254");
    host.load_rules(rules);
    host
}

/// Asserts that a report mentions the ARP settings, but has no fix that would stop a director.
#[track_caller]
fn assert_harmless(report: &str) {
    assert!(report.contains("arp-ignore"), "{report}");
    for command in ["arp_ignore=", "ipvsctl -D", "rs-prep up", "rs-prep persist", "check --fix"] {
        assert!(!report.contains(command), "{command} is in {report}");
    }
}

#[test]
fn only_host_that_answers_is_the_director() {
    let lab = Lab::new();
    let router = lab.host("router", &["10.0.0.254/24"]);
    let _server = lab.real_server("r1", &["10.0.0.11/24"], VIP, &["lab server web 80"]);
    let host = &boot(&lab, RULES);
    router.ok("lab get 10.0.0.100:80");
    assert_healthy(host, &[]);
    assert_eq!(report(host)["roles"], json!(["director"]));

    host.ok("sysctl -w net.ipv4.conf.all.arp_ignore=1");
    assert_healthy(host, &["no-holder"]);
    host.ok("sysctl -w net.ipv4.conf.all.arp_ignore=0");

    let _own_server = host.serve("lab server web 80");
    host.ok("ipvsctl -a -t 10.0.0.100:80 -r 10.0.0.1 -g");
    assert_healthy(host, &[]);
    assert_eq!(report(host)["roles"], json!(["director", "real server"]));
}

#[test]
fn fixes_for_a_real_server_need_proof_of_that_role() {
    let lab = Lab::new();
    let router = lab.host("router", &["10.0.0.254/24"]);
    let _server = lab.real_server("r1", &["10.0.0.11/24"], VIP, &["lab server web 80"]);
    // Without a file, the VIP of a UDP service is not probed.
    let host = &boot(&lab, &RULES.replace("-t", "-u"));
    assert_harmless(&host.ok("lvs-doctor --json"));

    host.load_rules(RULES);
    assert_harmless(&host.run("setpriv --reuid 65534 --regid 65534 --clear-groups lvs-doctor --json").stdout);

    router.ok("ip address add 10.0.0.100/32 dev ens192");
    let contested = report(host);
    assert_eq!(contested["status"], "critical");
    assert_harmless(&contested.to_string());

    host.ok("rs-prep up 10.0.0.100");
    let problems = report(host)["problems"].to_string();
    assert!(problems.contains("ipvsctl -D -t 10.0.0.100:80"), "{problems}");
}
