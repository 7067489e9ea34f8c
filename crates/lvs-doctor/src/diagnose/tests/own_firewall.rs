//! What the clients' packets and this director's rules mean for a virtual service.

use lvs_core::sys::ethernet::capture::Packet;

use super::*;
use crate::evidence::Capture;

const CLIENT: &str = "9.9.9.9:1000";
const SYN: u8 = 0x02;
const ACK: u8 = 0x10;
const FIN: u8 = 0x01;

/// A service with direct routing, whose server has passed the probe.
fn probed(connections: &[(&str, &str, u64)]) -> Evidence {
    balancer("tcp", connections).with(|evidence| {
        evidence.ipvs.table.edit().services[0].servers[0].forward = "route".to_owned();
        let servers =
            json!([{"rip": "10.1.0.2", "macs": [], "ports": [{"port": 80, "rip": "open", "vip": "open"}]}]);
        evidence.probes.vips = vec![probe_report(json!({"vip": "10.0.0.1", "servers": servers}))];
    })
}

/// Adds a capture of the client's packets, each with its flags and whether it was outgoing.
fn captured(evidence: Evidence, packets: &[(u8, bool)]) -> Evidence {
    let packet = |&(flags, is_outgoing): &(u8, bool)| Packet {
        from: CLIENT.parse().unwrap(),
        to: Endpoint::new(VIP, 80),
        tcp_flags: Some(flags),
        is_outgoing,
    };
    let capture = Capture { packets: packets.iter().map(packet).collect(), duration: Duration::from_secs(2) };
    Evidence { capture, ..evidence }
}

#[test]
fn packet_that_this_host_loses_overrules_the_probe() {
    for (expires, packets, verdict) in [
        (59, &[(SYN, false), (SYN, true)][..], Served),
        (59, &[(SYN, false), (SYN, true), (ACK, false)], Failing),
        (59, &[(SYN, false)], Failing),
        // IPVS has not seen this SYN, so its sender may have been banned.
        (50, &[(SYN, false)], Served),
        (50, &[(FIN | ACK, false)], Served),
    ] {
        let problems: &[_] = if verdict == Failing { &["firewall"] } else { &[] };
        assert_verdict(&captured(probed(&[(CLIENT, "SYN_RECV", expires)]), packets), verdict, problems);
    }

    let beside_a_client = probed(&[(CLIENT, "SYN_RECV", 55), ("9.9.9.8:1000", "ESTABLISHED", 899)]);
    assert_verdict(&captured(beside_a_client, &[(ACK, false)]), Served, &[]);
}

#[test]
fn stalled_or_abandoned_handshakes_are_not_served() {
    assert_verdict(&probed(&[(CLIENT, "SYN_RECV", 55), ("9.9.9.9:1001", "SYN_RECV", 57)]), NotTested, &[]);
    assert!(!text(&probed(&[(CLIENT, "TIME_WAIT", 119)])).contains("was active"));
}

#[test]
fn probe_suffices_only_if_the_rules_pass_every_packet() {
    for (rule, verdict) in [
        ("INPUT -s 9.9.9.9 -j DROP", Served),
        ("INPUT -m set --match-set banned src -j DROP", Served),
        ("INPUT -m u32 --u32 0x0=0x1 -j DROP", NotTested),
        ("OUTPUT -m owner --uid-owner 5 -j DROP", NotTested),
    ] {
        let rules = Seen(Ruleset::from_saved("ip", &format!("*filter\n-A {rule}\n")));
        assert_verdict(&Evidence { rules, ..probed(&[]) }, verdict, &[]);
    }
}

#[test]
fn limit_that_counts_every_packet_is_a_note() {
    let limit = "*filter\n-A INPUT -m conntrack --ctstate NEW -m recent --update --hitcount 6 -j REJECT\n";
    let evidence =
        Evidence { rules: Seen(Ruleset::from_saved("ip", limit)), ..probed(&[(CLIENT, "ESTABLISHED", 899)]) };
    assert_verdict(&evidence, Served, &[]);
    assert!(text(&evidence).contains("counts every packet"));
}
