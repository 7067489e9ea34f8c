//! The verdicts of floating IPs and virtual services.

use lvs_core::addr::Endpoint;
use lvs_core::conf::{Env, NoFiles, parse};
use lvs_core::ipvs::table::Protocol;
use lvs_core::runtime::firewall::Ruleset;

use super::*;
use crate::config_summary::ConfigSummary;
use crate::observe::connections::Entry;
use crate::observe::network::{DistantClients, HeldVip};
use crate::observe::requests::Answer;
use crate::observe::sockets::Listener;
use crate::verdict::Verdict::{self, Failing, NotTested, Served};

const VIP: [u8; 4] = [10, 0, 0, 1];

/// The master of a floating IP with these TCP listeners. `lines` are added to its instance.
fn master(lines: &str, listeners: &[&str]) -> Evidence {
    let text = format!(
        "vrrp_script web {{\nscript \"/bin/check --quiet admin s3cret\"\n}}\n\
         vrrp_instance V {{\ninterface eth0\nvirtual_router_id 1\nvirtual_ipaddress {{\n10.0.0.1\n}}\n{lines}\n}}\n"
    );
    let (config, _) = parse("f", text.as_bytes(), &mut NoFiles, &Env::default());
    let listener =
        |at: &&str| Listener { protocol: Protocol::Tcp, at: at.parse().unwrap(), backlog: 0, owner: None };
    let status = json!({"name": "V", "state": "MASTER"});
    let mut evidence = Evidence {
        addresses: [VIP.into()].into(),
        setup: Some(ConfigSummary::of(&config)),
        config: Some(config),
        rules: Some(Ruleset::default()),
        listeners: listeners.iter().map(listener).collect(),
        ..director(&status, &status, &[])
    };
    evidence.network.vips.insert(VIP.into(), HeldVip::default());
    let accepted = crate::floating::request_targets(&evidence).into_iter().map(|to| (to, Answer::Accepted));
    evidence.requests = accepted.collect();
    evidence.peers.insert((Endpoint::new(VIP, 80), [9, 9, 9, 9].into()));
    evidence
}

fn with_failed_script(state: &str, mut evidence: Evidence) -> Evidence {
    let tracker = json!({"kind": "script", "name": "web", "standing": "down", "effect": "none"});
    let instance = json!({"name": "V", "state": state, "faults": ["script"], "tracked": [tracker]});
    evidence.vrrp = from_value(json!({"instances": [instance]})).unwrap();
    evidence.vrrp_before = None;
    evidence
}

/// A master with one NAT service, whose connections are given by client, state and seconds to expiry.
fn balancer(protocol: &str, connections: &[(&str, &str, u64)]) -> Evidence {
    let server = json!({"address": "10.1.0.2", "port": 80, "forward": "masq", "weight": 1,
        "upper_threshold": 0, "active_connections": 0, "inactive_connections": 0});
    let service = json!({"protocol": protocol, "address": "10.0.0.1", "port": 80, "servers": [server]});
    let table = json!({"daemons": [], "services": [service], "timeouts": {"tcp": 900, "tcp_fin": 120}});
    let entry = |(client, state, expires): &(&str, &str, u64)| Entry {
        protocol: protocol.to_owned(),
        client: client.parse().unwrap(),
        vip: Endpoint::new(VIP, 80),
        server: "10.1.0.2:80".parse().unwrap(),
        state: (*state).to_owned(),
        expires: *expires,
    };
    Evidence {
        table: from_value(table).unwrap(),
        connections: connections.iter().map(entry).collect(),
        ..master("", &[])
    }
}

#[track_caller]
fn assert_verdict(evidence: &Evidence, verdict: Verdict, problems: &[&str]) {
    let report = diagnose(evidence, HOUR);
    assert_eq!(
        Vec::from_iter(report.services.iter().map(|service| service.verdict)),
        [verdict],
        "{report:?}"
    );
    assert_eq!(codes(evidence), problems);
    let text = output_formats::text(&report);
    assert_eq!(
        text.lines().next().unwrap().ends_with(": healthy"),
        verdict == Served && problems.is_empty(),
        "{text}"
    );
    assert!(!text.contains("s3cret"), "{text}");
}

#[test]
fn floating_ip_needs_a_listener_unless_it_may_have_another_use() {
    assert_verdict(&master("", &["0.0.0.0:22", "0.0.0.0:80"]), Served, &[]);
    assert_verdict(&master("", &[]), Failing, &["no-listener"]);
    assert_verdict(&master("", &["0.0.0.0:22", "10.0.0.2:80"]), Failing, &["rip-only"]);
    assert_verdict(&master("", &["0.0.0.0:22", "0.0.0.0:9100"]), NotTested, &[]);
    let dead_proxy = Evidence { stopped_proxy: Some("haproxy"), ..master("", &["0.0.0.0:22"]) };
    assert_verdict(&dead_proxy, Failing, &["no-listener"]);
    let mut gateway = master("", &["10.0.0.2:53"]);
    gateway.network.vips.insert(VIP.into(), HeldVip { forwards: true, ..HeldVip::default() });
    assert_verdict(&gateway, NotTested, &[]);
}

#[test]
fn only_another_host_can_show_that_the_network_delivers_the_vip() {
    let idle = Evidence { peers: [].into(), ..master("", &["0.0.0.0:80"]) };
    assert_verdict(&idle, NotTested, &[]);
    let backup = |at_vip, at_master| {
        let status = json!({"name": "V", "state": "BACKUP", "master": "10.0.0.2"});
        let Evidence { vrrp, vrrp_before, .. } = director(&status, &status, &[]);
        let requests =
            [(Endpoint::new(VIP, 80), at_vip), (Endpoint::new([10, 0, 0, 2], 80), at_master)].into();
        let mut evidence =
            Evidence { vrrp, vrrp_before, requests, addresses: [].into(), ..master("", &["0.0.0.0:80"]) };
        evidence.network.prefixes.push("10.0.0.3/24".parse().unwrap());
        evidence
    };
    assert_verdict(&backup(Answer::Accepted, Answer::Accepted), Served, &[]);
    assert_verdict(&backup(Answer::Silent, Answer::Accepted), Failing, &["vip-unreachable"]);
    assert_verdict(&backup(Answer::Silent, Answer::Silent), NotTested, &[]);
}

#[test]
fn tracker_that_cannot_run_is_blamed_for_a_vip_that_stays() {
    let finding = json!({"code": "no-program", "severity": "warning", "file": "f", "line": 2, "message": ""});
    let evidence = Evidence { config_findings: from_value(json!([finding])).unwrap(), ..master("", &[]) };
    assert_verdict(&evidence, Failing, &["no-program", "no-listener"]);
}

#[test]
fn dns_response_must_come_from_the_vip() {
    let mut evidence = master("", &["0.0.0.0:53"]);
    evidence.listeners[0].protocol = Protocol::Udp;
    evidence.dns_responders.insert(VIP.into(), [10, 0, 0, 2].into());
    assert_verdict(&evidence, Failing, &["reply-source"]);
    evidence.dns_responders.insert(VIP.into(), VIP.into());
    assert_verdict(&evidence, NotTested, &[]);
}

#[test]
fn missing_default_route_is_a_problem_only_with_distant_clients() {
    let mut evidence = master("", &["0.0.0.0:80"]);
    evidence
        .network
        .vips
        .insert(VIP.into(), HeldVip { distant_clients: DistantClients::NoRoute, ..HeldVip::default() });
    assert_verdict(&evidence, NotTested, &[]);
    evidence.network.has_unroutable_clients = true;
    assert_verdict(&evidence, Failing, &["no-gateway"]);
}

#[test]
fn master_with_a_failed_script_is_critical_if_its_service_is_gone() {
    let dead = with_failed_script("MASTER", master("nopreempt", &["0.0.0.0:22"]));
    assert_verdict(&dead, Failing, &["tracker-failed", "no-listener"]);
    let text = output_formats::text(&diagnose(&dead, HOUR));
    for part in
        ["1 problem", "critical [tracker-failed]", "nopreempt", "/bin/check --quiet ...", "vrrpd release V"]
    {
        assert!(text.contains(part), "{part}: {text}");
    }
    let alive = with_failed_script("MASTER", master("", &["0.0.0.0:80"]));
    assert_eq!(diagnose(&alive, HOUR).status, Status::Warning);
}

#[test]
fn replica_is_told_from_a_backup_whose_service_is_dead() {
    assert_eq!(codes(&with_failed_script("FAULT", master("nopreempt", &["0.0.0.0:5432"]))), [""; 0]);
    assert_eq!(codes(&with_failed_script("FAULT", master("nopreempt", &["0.0.0.0:22"]))), ["vrrp-fault"]);
}

#[test]
fn stalled_handshakes_need_no_known_cause() {
    let retries = [("9.9.9.9:1000", "SYN_RECV", 55), ("9.9.9.9:1001", "SYN_RECV", 57)];
    let with = |other| balancer("tcp", &[&retries[..], &[other]].concat());
    assert_verdict(&with(("9.9.9.9:999", "FIN_WAIT", 112)), Failing, &["no-replies"]);
    assert_verdict(&with(("9.9.9.9:1002", "ESTABLISHED", 899)), Served, &[]);
    let scans = [("9.9.9.9:1000", "SYN_RECV", 55), ("9.9.9.8:1000", "SYN_RECV", 57)];
    assert_verdict(&balancer("tcp", &scans), NotTested, &[]);
    let from_the_director = [("10.0.0.1:1000", "SYN_RECV", 55), ("10.0.0.1:1001", "SYN_RECV", 57)];
    assert_verdict(&balancer("tcp", &from_the_director), NotTested, &[]);
    assert_verdict(&balancer("udp", &[]), NotTested, &[]);
}

#[test]
fn udp_client_of_a_removed_server_is_explained() {
    let mut evidence = balancer("udp", &[("9.9.9.9:1000", "UDP", 290)]);
    evidence.connections[0].server = "10.1.0.3:80".parse().unwrap();
    let service = json!({"name": "10.0.0.1:80/udp", "quorum": true, "sorry": false, "servers": [{"address": "10.1.0.3:80"}]});
    evidence.checks = from_value(json!({"services": [service]})).unwrap();
    for (value, expected) in [(0, &["expire_nodest_conn", "server-down"][..]), (1, &["server-down"])] {
        let setting = json!({"name": "expire_nodest_conn", "key": "", "value": value, "meaning": "", "severity": "advice"});
        evidence.settings = from_value(json!([setting])).unwrap();
        assert_eq!(codes(&evidence), expected);
    }
}

#[test]
fn arp_leak_is_one_problem() {
    let rival = json!({"address": "10.0.0.1", "mac": "", "advice": "", "cause": "silent"});
    let status = json!({"name": "V", "state": "MASTER", "rivals": [rival]});
    for (finding, expected) in [("leak", "leak"), ("two-holders", "split-brain")] {
        let Evidence { vrrp, mut probes, .. } = director(&status, &status, &[(finding, "10.0.0.1")]);
        probes[0].vip = Some(VIP.into());
        assert_verdict(&Evidence { vrrp, probes, ..master("", &["0.0.0.0:80"]) }, Failing, &[expected]);
    }
}

#[test]
fn firewall_that_blocks_the_handover_is_named() {
    let handover = json!({"state": "unconfirmed", "cause": "no_answer", "detail": "", "interface": "eth0",
        "group": "224.0.0.81", "port": 8848});
    let mut evidence = balancer("tcp", &[]);
    evidence.vrrp.as_mut().unwrap().handover = from_value(handover).unwrap();
    let survival =
        |evidence: &Evidence| diagnose(evidence, HOUR).planned_failover.unwrap().connections_survive;
    assert_eq!((codes(&evidence).len(), survival(&evidence)), (0, None));
    evidence.rules = Some(Ruleset::from_saved("ip", "*filter\n-A INPUT -p udp -j DROP\n"));
    assert_eq!((codes(&evidence), survival(&evidence)), (vec!["sync-firewall".to_owned()], Some(false)));
}
