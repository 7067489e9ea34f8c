use serde_json::json;

use super::*;
use crate::fixtures::{add_vip, address, cluster, server, summary};

/// Returns a diagnosis with problems such as `warning server-down 10.0.0.1:80`.
fn diagnosis(state: &str, lines: &[&str]) -> Diagnosis {
    let mut problems = Vec::new();
    for line in lines {
        let words: Vec<_> = line.split(' ').collect();
        problems.push(
            json!({"severity": words[0], "code": words[1], "subject": words[2], "cause": "", "fix": ""}),
        );
    }
    let report = json!({"problems": problems, "unknown": [], "director": {"states": {"VI_1": state}}});
    serde_json::from_value(report).unwrap()
}

fn stops(director: &Director, state: &str, before: &[&str], after: &[&str]) -> bool {
    evaluate(director, &diagnosis(state, before), &diagnosis(state, after)).iter().any(Verdict::has_failed)
}

#[test]
fn only_a_new_problem_stops_the_change() {
    let problem = ["warning strict-no-accept keepalived.conf:3"];
    let mut director = cluster();
    assert!(stops(&director, "BACKUP", &[], &problem));
    assert!(!stops(&director, "BACKUP", &problem, &problem));
    director.vips.new_warnings.insert("strict-no-accept".to_owned());
    assert!(stops(&director, "BACKUP", &problem, &problem));
}

#[test]
fn new_vip_needs_a_holder_only_on_the_master() {
    let mut director = cluster();
    add_vip(&mut director, 112);
    let problems = ["critical no-holder 10.0.0.112", "warning vrid-conflict VI_1"];
    assert!(!stops(&director, "BACKUP", &[], &problems));
    assert!(stops(&director, "MASTER", &problems, &problems));
}

#[test]
fn two_holders_pass_only_for_a_moved_vip() {
    let mut director = cluster();
    let (from, to) = ("VI_2".to_owned(), "VI_1".to_owned());
    director.vips.differences.push(Difference::MovedVip { vip: address(111), from, to });
    assert!(!stops(&director, "MASTER", &[], &["critical two-holders 10.0.0.111"]));
    assert!(stops(&director, "MASTER", &[], &["critical two-holders 10.0.0.112"]));
}

#[test]
fn server_may_fail_by_itself() {
    let mut director = cluster();
    director.services.planned[0].servers.push(server(3));
    let (old, new) = ("warning server-down 10.0.0.1:80", "warning server-down 10.0.0.3:80");
    let quorum = "critical quorum-lost 10.0.0.111:80";
    assert!(!stops(&director, "MASTER", &[], &[old, quorum]));
    assert!(stops(&director, "MASTER", &[old], &[old, quorum]));
    assert!(stops(&director, "MASTER", &[], &[new]));
    director.services.running[0].servers[0].has_timeouts = true;
    assert!(!stops(&director, "MASTER", &[], &[new, quorum]));
}

#[test]
fn outage_may_change_its_symptom() {
    let before = ["critical quorum-lost 10.0.0.111:80"];
    assert!(!stops(&cluster(), "MASTER", &before, &["critical server-kept 10.0.0.111:80"]));
    assert!(stops(&cluster(), "MASTER", &before, &["critical server-kept 10.0.0.112:80"]));
}

#[test]
fn unchanged_director_fails_on_a_fault_or_a_critical_problem() {
    for (state, problem, expected) in [
        ("FAULT", "warning vrrp-fault VI_1", "failed"),
        ("MASTER", "critical no-holder 10.0.0.111", "failed"),
        ("BACKUP", "critical no-holder 10.0.0.111", "ok"),
        ("MASTER", "warning server-down 10.0.0.1:80", "note"),
    ] {
        let verdicts = evaluate_unchanged(&cluster(), &diagnosis(state, &[problem]));
        assert_eq!(summary(&verdicts)[0], format!("{expected} diagnosis"), "{problem}");
    }
}

#[test]
fn incomplete_diagnosis_is_not_ok() {
    let mut now = diagnosis("MASTER", &["unknown not-checked rs-prep"]);
    now.unknown = std::mem::take(&mut now.problems);
    assert_eq!(summary(&evaluate(&cluster(), &now, &now)), ["note diagnosis"]);
}
