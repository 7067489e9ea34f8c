use lvs_protocol::findings::Severity;

use super::*;
use crate::finding::ready;

pub(in crate::probe) fn mac(last: u8) -> Mac {
    Mac([2, 0, 0xc0, 0xa8, 0x0f, last])
}

fn server(last: u8, ports: &[PortResult]) -> Server {
    Server {
        rip: format!("192.168.15.{last}").parse().unwrap(),
        selected: true,
        macs: vec![mac(last)],
        wanted_ports: vec![],
        ports: ports.to_vec(),
        has_vip: None,
        loses_replies: false,
    }
}

/// A survey taken on the master .100, with the real servers .102 and .103.
pub(in crate::probe) fn survey() -> Survey {
    Survey {
        vip: "192.168.15.111".parse().unwrap(),
        device: "ens192".to_owned(),
        vip_device: "ens192".to_owned(),
        dad: false,
        tests_announcements: true,
        held_here: true,
        active_active: false,
        served: vec![],
        answers: vec![],
        announcers: vec![],
        masters: vec![],
        adverts: vec![],
        servers: vec![server(102, &[]), server(103, &[])],
        known: vec![(mac(101), "192.168.15.101".parse().unwrap())],
    }
}

/// Returns the finding codes, and asserts that each finding has advice.
fn codes(survey: &Survey) -> Vec<&'static str> {
    let found = evaluate(survey);
    assert!(found.iter().all(|finding| !finding.advice.is_empty()), "{found:?}");
    found.iter().map(|finding| finding.code).collect()
}

#[test]
fn firewall_is_told_from_a_missing_vip() {
    let silent = PortResult { port: 80, rip: PortState::Open, vip: PortState::Silent, unknown_mac: None };
    let found = |ports: &[PortResult], has_vip| {
        codes(&Survey { servers: vec![Server { has_vip, ..server(102, ports) }], ..survey() })
    };
    assert_eq!(found(&[silent], Some(true)), ["vip-filtered"]);
    assert_eq!(found(&[silent], None), ["vip-missing"]);
    assert_eq!(found(&[], Some(false)), ["vip-missing"]);
    assert_eq!(found(&[], None), [""; 0]);
}

#[test]
fn master_that_schedules_the_probe_elsewhere_is_not_blamed() {
    let tested = PortResult { port: 80, rip: PortState::Open, vip: PortState::Silent, unknown_mac: None };
    let servers = vec![server(102, &[tested])];
    let backup =
        Survey { held_here: false, answers: vec![mac(102)], masters: vec![mac(102)], servers, ..survey() };
    assert_eq!(codes(&backup), [""; 0]);
}

#[test]
fn master_that_is_also_a_real_server_is_no_leak() {
    let both = Survey { held_here: false, answers: vec![mac(102)], announcers: vec![mac(102)], ..survey() };
    assert_eq!(codes(&both), ["leak", "announces", "no-holder"]);
    assert_eq!(codes(&Survey { masters: vec![mac(102)], ..both.clone() }), [""; 0]);
    // A former master still has the VIP.
    let old = Survey { answers: vec![mac(101), mac(102)], ..both };
    assert!(old.has_possible_leak(), "the probe must wait for advertisements");
    let with_master = Survey { masters: vec![mac(102)], ..old };
    assert_eq!((with_master.has_possible_leak(), codes(&with_master)), (false, vec!["two-holders"]));
}

#[test]
fn single_holder_has_no_findings() {
    assert_eq!(codes(&survey()), [""; 0]);
    let elsewhere = Survey { held_here: false, answers: vec![mac(100)], ..survey() };
    assert_eq!(codes(&elsewhere), [""; 0]);
}

#[test]
fn zero_or_two_holders_are_errors() {
    assert_eq!(codes(&Survey { held_here: false, ..survey() }), ["no-holder"]);
    let found = evaluate(&Survey { answers: vec![mac(101)], ..survey() });
    assert_eq!(found[0].code, "two-holders");
    let sentence = &found[0].sentence;
    assert!(sentence.starts_with("two directors hold the VIP: this one and 192.168.15.101 ("), "{sentence}");
    assert_eq!(
        codes(&Survey { held_here: false, answers: vec![mac(100), mac(101)], ..survey() }),
        ["two-holders"]
    );
}

#[test]
fn active_active_directors_may_all_answer() {
    let active = Survey { held_here: false, active_active: true, ..survey() };
    assert_eq!(codes(&active), [""; 0], "no other host answers on the LAN");
    let active = Survey { answers: vec![mac(100), mac(101)], ..active };
    assert_eq!(codes(&active), [""; 0]);
    assert_eq!(codes(&Survey { answers: vec![mac(101), mac(103)], ..active }), ["leak"]);
}

#[test]
fn leak_names_server_and_remedy() {
    let found = evaluate(&Survey { answers: vec![mac(103)], ..survey() });
    assert_eq!(found.len(), 1);
    assert!(found[0].sentence.starts_with("192.168.15.103 ("), "{}", found[0].sentence);
    assert_eq!(
        found[0].advice,
        [
            "on 192.168.15.103: rs-prep check --fix 192.168.15.111",
            "then on the director that holds it: rs-prep heal 192.168.15.111 --dev ens192",
        ]
    );
    // A second interface is attributed to the server because it also answers for the server's address.
    let mut second = Survey { answers: vec![mac(203)], ..survey() };
    second.servers[1].macs.push(mac(203));
    assert_eq!(codes(&second), ["leak", "two-servers"]);
}

#[test]
fn unselected_server_is_checked_only_for_leaks() {
    let mut survey = survey();
    survey.servers[1].selected = false;
    assert_eq!(codes(&Survey { answers: vec![mac(103)], ..survey.clone() }), ["leak"]);
    survey.servers[1].macs.clear();
    assert_eq!(codes(&survey), [""; 0]);
}

#[test]
fn second_holder_may_be_a_leak_if_servers_are_unknown() {
    let found = evaluate(&Survey { answers: vec![mac(9)], servers: vec![], ..survey() });
    assert_eq!(found[0].code, "two-holders");
    assert!(found[0].sentence.contains("or a real server leaks it"), "{}", found[0].sentence);
}

#[test]
fn only_real_servers_are_reported_for_announcing() {
    assert_eq!(codes(&Survey { announcers: vec![mac(102)], ..survey() }), ["announces"]);
    assert_eq!(codes(&Survey { announcers: vec![mac(100)], ..survey() }), [""; 0]);
}

#[test]
fn port_states_map_to_findings() {
    use PortState::{Closed, Open, Silent};
    let table = [
        (Open, Open, None),
        (
            Open,
            Closed,
            Some((
                "rip-only",
                "192.168.15.102:7885: RIP open, VIP closed: the service is bound to the RIP only",
            )),
        ),
        (
            Open,
            Silent,
            Some(("vip-missing", "192.168.15.102:7885: RIP open, VIP silent: the VIP is missing there")),
        ),
        (Closed, Open, Some(("vip-only", "192.168.15.102:7885: RIP closed, VIP open"))),
        (Silent, Open, Some(("vip-only", "192.168.15.102:7885: RIP silent, VIP open"))),
        (Closed, Closed, Some(("no-service", "192.168.15.102:7885: RIP closed, VIP closed"))),
        (Closed, Silent, Some(("no-service", "192.168.15.102:7885: RIP closed, VIP silent"))),
        (Silent, Silent, Some(("no-service", "192.168.15.102:7885: RIP silent, VIP silent"))),
    ];
    for (rip, vip, want) in table {
        let survey = Survey {
            servers: vec![server(102, &[PortResult { port: 7885, vip, rip, unknown_mac: None }])],
            ..survey()
        };
        let found = evaluate(&survey);
        assert_eq!(found.first().map(|f| f.code), want.map(|w| w.0), "{rip:?} {vip:?}");
        if let Some((code, sentence)) = want {
            assert!(found[0].sentence.starts_with(sentence), "{}", found[0].sentence);
            assert_eq!(ready(&found), code == "vip-only");
            assert!(found.iter().all(|f| (f.severity == Severity::Warning) == (code == "vip-only")));
        }
    }
}

#[test]
fn response_from_unknown_mac_is_a_warning() {
    for rip in [PortState::Open, PortState::Closed] {
        let tested = PortResult { port: 80, vip: PortState::Open, rip, unknown_mac: Some(mac(9)) };
        let found = evaluate(&Survey { servers: vec![server(102, &[tested])], ..survey() });
        assert_eq!((found.len(), found[0].code, ready(&found)), (1, "vip-stranger", true));
        assert!(found[0].sentence.contains("answered by 02:00:c0:a8:0f:09"), "{}", found[0].sentence);
    }
}

#[test]
fn duplicate_server_address_is_an_error() {
    let mut survey = survey();
    survey.servers[1].macs.push(mac(9));
    let found = evaluate(&survey);
    assert_eq!((found[0].code, found.len(), ready(&found)), ("two-servers", 1, false));
    let sentence = &found[0].sentence;
    assert!(
        sentence.starts_with("192.168.15.103 is at 02:00:c0:a8:0f:67 and at 02:00:c0:a8:0f:09:"),
        "{sentence}"
    );
}

/// A server that uses the VIP as its ARP sender cannot respond, whether or not its service listens.
#[test]
fn announcing_server_timeout_is_not_blamed_on_service() {
    let silent = PortResult { port: 7885, rip: PortState::Silent, vip: PortState::Silent, unknown_mac: None };
    let closed = PortResult { port: 80, rip: PortState::Closed, vip: PortState::Closed, unknown_mac: None };
    let survey =
        Survey { announcers: vec![mac(102)], servers: vec![server(102, &[silent, closed])], ..survey() };
    assert_eq!(codes(&survey), ["announces", "no-service"]);
    assert!(evaluate(&survey)[1].subject.ends_with(":80"));
}

#[test]
fn unresolved_server_is_an_error() {
    let mut survey = survey();
    survey.servers[0].macs.clear();
    assert_eq!(codes(&survey), ["no-server"]);
}
