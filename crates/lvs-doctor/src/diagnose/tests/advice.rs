//! A fix must be safe to run on every director, and a report must claim only what was observed.

use super::*;
use crate::report::Problem;

/// Returns the problem or note with this code.
#[track_caller]
fn finding(evidence: &Evidence, code: &Code) -> Problem {
    let report = diagnose(evidence, HOUR);
    let found = report.problems.iter().chain(&report.notes).find(|problem| problem.code == *code);
    found.unwrap_or_else(|| panic!("no {code} in {report:?}")).clone()
}

#[test]
fn lost_quorum_refuses_clients_only_without_a_kept_server() {
    for kept in [false, true] {
        let server = json!({"address": "10.1.0.2:80", "kept": kept});
        let service = json!({"name": "10.0.0.1:80", "quorum": false, "sorry": false, "servers": [server]});
        let mut evidence = balancer("tcp", &[]);
        evidence.daemons.checks = check_status(json!({"services": [service]}));
        assert_eq!(finding(&evidence, &Code::QuorumLost).effect.contains("refused"), !kept);
    }
}

#[test]
fn gateway_without_an_uplink_releases_only_to_a_successor() {
    let mut evidence = master("", &[]);
    evidence.network.vips.get_mut(&VIP.into()).unwrap().distant_clients =
        DistantClients::LinkDown("eth1".into());
    assert!(finding(&evidence, &Code::UplinkDown).fix.starts_with("vrrpd release --require-successor V"));
}

/// Makes a director one with `tcpcheck watch --rules`.
fn with_rules(mut evidence: Evidence) -> Evidence {
    let config = &mut evidence.config;
    (config.file, config.has_rules, config.is_table) = ("/etc/lvs/rules".to_owned(), true, true);
    let loaded = json!({"file": config.file, "id": "", "changed_on_disk": false});
    evidence.daemons.checks = check_status(json!({"config": loaded}));
    evidence
}

#[test]
fn instance_beside_a_rules_file_is_edited_in_its_own_file() {
    let status = json!({"name": "V", "state": "FAULT", "faults": ["peer"]});
    let mut evidence = with_rules(director(&status, &status, &[]));
    evidence.config.vrrp_file = Some("/etc/vrrp.conf".to_owned());
    assert!(finding(&evidence, &Code::VrrpFault).fix.starts_with("vi /etc/vrrp.conf && vrrpd reload"));
}
