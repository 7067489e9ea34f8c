use lvs_protocol::plan::{Difference, Health};
use serde_json::{from_value, json};

use super::*;
use crate::fixtures::{add_vip, address, cluster, server, service, summary};

/// Returns a diagnosis with problems such as `warning server-down 10.0.0.1:80`.
fn diagnosis(state: &str, lines: &[&str]) -> Diagnosis {
    let mut problems = Vec::new();
    for line in lines {
        let words: Vec<_> = line.split(' ').collect();
        problems.push(json!({
            "severity": words[0], "code": words[1], "subject": words[2], "cause": "", "effect": "", "fix": "",
        }));
    }
    let director = json!({"addresses": [], "states": {"VI_1": state}});
    Diagnosis {
        problems: from_value(problems.into()).unwrap(),
        director: from_value(director).unwrap(),
        ..Diagnosis::default()
    }
}

fn verdicts(director: &Director, state: &str, before: &[&str], after: &[&str]) -> Vec<Verdict> {
    evaluate(director, &ProbedServers::default(), &diagnosis(state, before), &diagnosis(state, after))
}

fn stops(director: &Director, state: &str, before: &[&str], after: &[&str]) -> bool {
    verdicts(director, state, before, after).iter().any(Verdict::has_failed)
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
    assert!(stops(&director, "MASTER", &[], &[new, quorum]));

    let overloaded = &mut director.services.running[0].servers[1];
    (overloaded.health, overloaded.has_just_failed) = (Health::TimesOut(String::new()), true);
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
        let verdicts = evaluate_unchanged(&cluster(), &diagnosis(state, &[problem]), Mode::default());
        assert_eq!(summary(&verdicts)[0], format!("{expected} diagnosis"), "{problem}");
    }
}

#[test]
fn incomplete_diagnosis_is_not_ok() {
    let mut now = diagnosis("MASTER", &["unknown not-checked rs-prep"]);
    now.unknown = std::mem::take(&mut now.problems);
    assert_eq!(summary(&evaluate(&cluster(), &ProbedServers::default(), &now, &now)), ["note diagnosis"]);
}

#[test]
fn forced_problem_is_not_ok() {
    let now = diagnosis("MASTER", &["critical quorum-lost 10.0.0.111:80"]);
    let verdicts = evaluate_unchanged(&cluster(), &now, Mode { force: true, ..Mode::default() });
    assert_eq!(summary(&verdicts), ["note diagnosis"]);
}

#[test]
fn confirmed_failure_excuses_only_its_own_port_and_service() {
    let mut director = cluster();
    director.services.planned[0].servers[0].checks[0].digest = 0;
    let mut other = service(112);
    other.servers[0].address.set_port(81);
    other.servers[0].health = Health::Fails(String::new());
    director.services.planned.push(other);

    let confirmed = "warning server-down 10.0.0.1:81";
    assert_eq!(verdicts(&director, "MASTER", &[], &[confirmed])[0].message, "as confirmed: [server-down] ");
    assert!(!stops(&director, "MASTER", &[], &[confirmed, "critical quorum-lost 10.0.0.112:80"]));
    assert!(stops(&director, "MASTER", &[], &[confirmed, "critical quorum-lost 10.0.0.111:80"]));
    assert!(stops(&director, "MASTER", &[], &[confirmed, "warning server-down 10.0.0.1:80"]));
}

#[test]
fn silence_passes_only_on_an_unproven_path() {
    let mut director = cluster();
    director.services.planned[0].servers.extend([server(3), server(4)]);
    let probed = ProbedServers { unproven: [server(3).address].into(), ..ProbedServers::default() };

    let after =
        diagnosis("MASTER", &["critical vip-missing 10.0.0.3:80", "critical vip-missing 10.0.0.4:80"]);
    let verdicts = evaluate(&director, &probed, &diagnosis("MASTER", &[]), &after);
    assert_eq!(summary(&verdicts), ["note diagnosis", "failed diagnosis"]);
}
