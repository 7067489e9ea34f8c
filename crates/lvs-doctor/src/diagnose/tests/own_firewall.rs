//! What the clients' packets and this director's rules mean for a virtual service.

use lvs_core::sys::ethernet::capture::{Packet, Record};

use super::*;

const CLIENT: &str = "9.9.9.9:1000";
const SECOND_CONNECTION: &str = "9.9.9.9:1001";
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

/// Adds a capture of these packets for each connection. A packet has its flags and whether it was outgoing.
fn captured(mut evidence: Evidence, packets: &[(u8, bool)]) -> Evidence {
    evidence.capture = Record { packets: Vec::new(), complete_for: Duration::from_secs(2) };
    for entry in evidence.ipvs.connections.items() {
        for &(flags, is_outgoing) in packets {
            evidence.capture.packets.push(Packet {
                from: entry.client,
                to: entry.vip,
                tcp_flags: Some(flags),
                is_outgoing,
            });
        }
    }
    evidence
}

#[test]
fn packet_that_this_host_loses_overrules_the_probe() {
    let handshake = [(SYN, false), (SYN, true), (ACK, false)];
    for (count, expires, packets, problems) in [
        (2, 59, &handshake[..2], &[][..]),
        (2, 59, &handshake, &["firewall"]),
        (1, 59, &handshake, &[]),
        (1, 59, &[(SYN, false)], &["firewall"]),
        // IPVS has not seen this SYN, so its sender may have been banned.
        (1, 50, &[(SYN, false)], &[]),
        (2, 50, &[(FIN | ACK, false)], &[]),
    ] {
        let connections = [CLIENT, SECOND_CONNECTION].map(|client| (client, "SYN_RECV", expires));
        assert_eq!(codes(&captured(probed(&connections[..count]), packets)), problems, "{count} {packets:?}");
    }

    let half_open = [CLIENT, SECOND_CONNECTION].map(|client| (client, "SYN_RECV", 55));
    let beside_a_client = probed(&[&half_open[..], &[("9.9.9.8:1000", "ESTABLISHED", 899)]].concat());
    assert_verdict(&captured(beside_a_client, &[(ACK, false)]), Served, &[]);

    for (keeps_conntrack, problems) in [(false, &["firewall"][..]), (true, &[])] {
        let with_nat = balancer("tcp", &[&half_open[..], &[("9.9.9.8:1000", "TIME_WAIT", 119)]].concat());
        let evidence = with_nat.with(|evidence| evidence.ipvs.keeps_conntrack = keeps_conntrack);
        assert_eq!(codes(&captured(evidence, &[(ACK, false)])), problems);
    }
}

#[test]
fn rule_against_scans_casts_doubt_on_marks_local_servers_and_nat() {
    let scans = "*mangle\n-A PREROUTING -d 10.0.0.1 -j MARK --set-mark 7\n\
                 *filter\n-A INPUT -p tcp ! --tcp-flags SYN,ACK SYN -m u32 --u32 0x0=0x1 -j DROP\n";
    let marked = probed(&[]).with(|evidence| {
        let service = &mut evidence.ipvs.table.edit().services[0];
        (service.mark, service.address, service.port, service.protocol) = (Some(7), None, None, None);
    });
    let local = probed(&[]).with(|evidence| {
        evidence.network.addresses.insert([10, 1, 0, 2].into());
        let listener =
            Listener { protocol: Protocol::Tcp, at: "0.0.0.0:80".parse().unwrap(), backlog: 0, owner: None };
        evidence.sockets.edit().listeners.push(listener);
    });
    for evidence in [marked, local, balancer("tcp", &[(CLIENT, "TIME_WAIT", 119)])] {
        let verdict = |evidence: &Evidence| diagnose(evidence, HOUR).services[0].verdict;
        let with = |evidence, saved| Evidence { rules: Seen(Ruleset::from_saved("ip", saved)), ..evidence };
        let open = with(evidence, scans.split("*filter").next().unwrap());
        assert_eq!(verdict(&open), Served);
        assert_eq!(verdict(&with(open, scans)), NotTested);
    }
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
