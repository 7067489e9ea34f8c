//! Findings about virtual servers.

use super::{codes, instance, reported};

#[test]
fn unreachable_quorum_warns() {
    let servers = "real_server 10.0.0.2 80 {\nTCP_CHECK {\n}\n}\nreal_server 10.0.0.3 80 {\n}\n";
    let text = format!("virtual_server 10.0.0.1 80 {{\nprotocol TCP\nquorum 2\nhysteresis 1\n{servers}}}\n");
    assert_eq!(
        reported(&text, None, false),
        [
            "4 quorum-unreachable: once lost, the quorum is never regained: it requires a total weight of 3, but the real servers have only 2",
            "9 no-checker: real_server 10.0.0.3:80 has no health check: it gets connections even when it is down",
        ]
    );
}

#[test]
fn udp_with_inhibit_on_failure_warns() {
    let with = |protocol, lines: &str| {
        let server = "real_server 10.0.0.2 53 {\ninhibit_on_failure\nPING_CHECK {\n}\n}";
        codes(&format!("virtual_server 10.0.0.1 53 {{\nprotocol {protocol}\n{lines}\n{server}\n}}\n"))
    };
    let expected = |codes: Vec<String>| codes.iter().any(|code| code == "5 udp-inhibit");
    assert!(expected(with("UDP", "")), "{:?}", with("UDP", ""));
    assert!(!expected(with("UDP", "ops")) && !expected(with("TCP", "")));
}

#[test]
fn direct_routing_does_not_translate_ports() {
    let with = |kind| {
        format!(
            "virtual_server 10.0.0.1 80 {{\nprotocol TCP\nlb_kind {kind}\nreal_server 10.0.0.2 8080 {{\nPING_CHECK {{\n}}\n}}\n}}\n"
        )
    };
    assert!(codes(&with("DR")).contains(&"4 port-differs".to_owned()));
    assert!(codes(&with("TUN")).contains(&"4 port-differs".to_owned()));
    assert!(!codes(&with("NAT")).contains(&"4 port-differs".to_owned()));
}

#[test]
fn persistence_on_a_mark_ties_all_ports_together() {
    let text = "virtual_server fwmark 3 {\npersistence_timeout 60\nreal_server 10.0.0.2 {\nweight 1\n}\n}\n";
    assert_eq!(codes(text), ["2 mark-persistence", "3 no-checker"]);
}

#[test]
fn active_active_needs_consistent_hashing() {
    let text = |algorithm: &str, instance: &str| {
        format!(
            "global_defs {{\nlvs_sync_daemon eth0\n}}\nvirtual_server 10.0.0.1 80 {{\nprotocol TCP\nlb_algo {algorithm}\n\
             real_server 10.0.0.2 80 {{\nTCP_CHECK {{\n}}\n}}\n}}\n{instance}"
        )
    };
    let found = reported(&text("rr", ""), None, false);
    assert!(found.len() == 1 && found[0].starts_with("6 scheduler: with rr each director"), "{found:?}");
    assert_eq!(reported(&text("mh", ""), None, false), [""; 0]);
    assert_eq!(
        reported(&text("rr", &instance("")), None, false),
        [""; 0],
        "with VRRP, only one director is active"
    );
}
