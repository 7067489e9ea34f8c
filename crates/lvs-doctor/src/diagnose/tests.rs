use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::conf::{Env, NoFiles, parse};
use lvs_core::ipvs::table::Protocol;
use lvs_core::runtime::firewall::Ruleset;
use lvs_core::sys::kernel_version::KernelVersion;
use lvs_core::sys::rtnl::Link;
use lvs_protocol::doctor::Verdict::{self, Failing, NotTested, Served};
use serde::de::DeserializeOwned;
use serde_json::{Value, from_value, json};

use self::samples::*;
use super::*;
use crate::config_summary::ConfigSummary;
use crate::evidence::Observed::{self, Failed, Seen, Skipped};
use crate::evidence::{Configuration, Evidence, Failure};
use crate::observe::connections::Entry;
use crate::observe::network::{DistantClients, HeldVip};
use crate::observe::requests::Answer;
use crate::observe::sockets::{Connection, Listener, Progress, Sockets};
use crate::output_formats;
use crate::report::{Code, Status};

mod advice;
mod causes;
mod own_firewall;
mod samples;
mod services;

const HOUR: Duration = Duration::from_secs(3600);

/// A director with two samples of one instance, and the findings of one probe.
fn director(before: &Value, now: &Value, probe: &[(&str, &str)]) -> Evidence {
    let finding = |(code, subject): &(&str, &str)| json!({"code": code, "severity": "error", "subject": subject, "sentence": "a | b", "commands": [], "advice": []});
    let mut evidence = Evidence { is_director: true, ..Evidence::default() };
    evidence.daemons.vrrp_before = Some(vrrp_status(before));
    evidence.daemons.vrrp = Seen(vrrp_status(now));
    evidence.probes.vips.push(probe_report(json!({"findings": Vec::from_iter(probe.iter().map(finding))})));
    evidence
}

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
    let mut evidence = director(&status, &status, &[]);
    evidence.config.summary = ConfigSummary::of(&config);
    evidence.config.model = Seen(config);
    evidence.rules = Seen(Ruleset::default());
    evidence.network.addresses.insert(VIP.into());
    evidence.network.vips.insert(VIP.into(), HeldVip::default());
    let connections =
        Vec::from_iter(listeners.contains(&"0.0.0.0:80").then_some(client([9; 4], Progress::Connected)));
    evidence.sockets = Seen(Sockets { listeners: listeners.iter().map(listener).collect(), connections });
    let accepted = crate::floating::syn_targets(&evidence).into_iter().map(|to| (to, Answer::Accepted));
    evidence.probes.answers = accepted.collect();
    evidence
}

fn client(peer: [u8; 4], progress: Progress) -> Connection {
    Connection { local: Endpoint::new(VIP, 80), peer: peer.into(), progress }
}

fn with_failed_script(state: &str, mut evidence: Evidence) -> Evidence {
    let tracker =
        json!({"kind": "script", "name": "web", "standing": "down", "effect": "none", "exit_status": 1});
    let instance = json!({"name": "V", "state": state, "faults": ["script"], "tracked": [tracker]});
    evidence.daemons.vrrp = Seen(vrrp_status(&instance));
    evidence.daemons.vrrp_before = None;
    evidence
}

/// A master with one NAT service, whose connections are given by client, state and seconds to expiry.
fn balancer(protocol: &str, connections: &[(&str, &str, u64)]) -> Evidence {
    let server = json!({"address": "10.1.0.2", "port": 80, "forward": "masq", "weight": 1,
        "upper_threshold": 0, "active_connections": 0, "inactive_connections": 0});
    let service = json!({"protocol": protocol, "address": "10.0.0.1", "port": 80, "servers": [server]});
    let table =
        json!({"daemons": [], "services": [service], "timeouts": {"tcp": 900, "tcp_fin": 120, "udp": 300}});
    let entry = |(client, state, expires): &(&str, &str, u64)| Entry {
        protocol: protocol.to_owned(),
        client: client.parse().unwrap(),
        vip: Endpoint::new(VIP, 80),
        server: "10.1.0.2:80".parse().unwrap(),
        state: (*state).to_owned(),
        expires: *expires,
    };
    master("", &[]).with(|evidence| {
        evidence.ipvs.table = seen(table);
        evidence.ipvs.connections = Seen(connections.iter().map(entry).collect());
    })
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
        text.lines().next().unwrap().contains("healthy"),
        verdict == Served && problems.is_empty() && report.services[0].held_here,
        "{text}"
    );
    assert!(!text.contains("s3cret"), "{text}");
}

fn text(evidence: &Evidence) -> String {
    output_formats::text(&diagnose(evidence, HOUR))
}

fn seen<T: DeserializeOwned>(json: Value) -> Observed<T> {
    Seen(from_value(json).unwrap())
}

impl<T> Observed<T> {
    fn edit(&mut self) -> &mut T {
        let Seen(value) = self else { panic!("not observed") };
        value
    }
}

impl Evidence {
    fn with(mut self, change: impl FnOnce(&mut Self)) -> Self {
        change(&mut self);
        self
    }
}

/// Asserts that the host is healthy, with these notes besides `not-tested`.
#[track_caller]
fn assert_notes(evidence: &Evidence, expected: &[&str]) {
    let report = diagnose(evidence, HOUR);
    assert_eq!(report.status, Status::Healthy, "{report:?}");
    let notes = report.notes.iter().filter(|note| note.code != Code::NotTested);
    assert_eq!(Vec::from_iter(notes.map(|note| note.code.to_string())), expected);
}

fn codes(evidence: &Evidence) -> Vec<String> {
    diagnose(evidence, HOUR).problems.into_iter().map(|problem| problem.code.to_string()).collect()
}

#[test]
fn release_is_a_problem_only_when_forgotten_or_nobody_took_over() {
    let released = |age: u32, probe| {
        let instance = json!({"state": "RELEASED", "age": age});
        codes(&Evidence { config: master("", &[]).config, ..director(&instance, &instance, probe) })
    };
    assert_eq!(released(60, &[]), [""; 0]);
    assert_eq!(released(7200, &[]), ["released"]);
    assert_eq!(released(60, &[("no-holder", "10.0.0.1")]), ["released", "no-holder"]);
}

#[test]
fn unsupported_kernel_is_a_note() {
    for (major, minor, notes) in [(3, 10, &["old-kernel"][..]), (4, 18, &[]), (5, 4, &[])] {
        let kernel = Some(KernelVersion::new(major, minor));
        assert_notes(&Evidence { kernel, ..master("", &["0.0.0.0:80"]) }, notes);
    }
}

#[test]
fn only_increasing_counters_are_reported() {
    let sample =
        |count: u32| json!({"state": "MASTER", "rejected": {"password": 5, "vrid": count, "ttl": count}});
    assert_eq!(codes(&director(&sample(1), &sample(1), &[])), [""; 0]);
    assert_eq!(
        codes(&director(&sample(1), &sample(2), &[("two-holders", "10.0.0.1")])),
        ["advert-rejected", "two-holders"]
    );
}

#[test]
fn fix_names_the_setting_that_this_director_has() {
    let sample = |count: u32| json!({"state": "MASTER", "rejected": {"interval": count}});
    for (has_options, setting, other) in
        [(false, "advert_int", "--interval"), (true, "--interval", "advert_int")]
    {
        let text =
            text(&director(&sample(1), &sample(2), &[]).with(|e| e.config.has_vrrp_options = has_options));
        assert!(text.contains(setting) && !text.contains(other), "{text}");
    }
}

#[test]
fn probe_during_a_failover_is_not_trusted() {
    let evidence =
        director(&json!({"state": "BACKUP"}), &json!({"state": "MASTER"}), &[("two-holders", "10.0.0.1")]);
    let report = diagnose(&evidence, HOUR);
    assert_eq!((report.status, report.notes[0].code.to_string().as_str()), (Status::Healthy, "failover"));
}

#[test]
fn repeated_takeovers_are_flapping() {
    let with_ages = |ages: [u32; 4]| {
        let instance = json!({"interval": 1, "transitions": ages.map(|age| json!({"age": age, "to": "MASTER", "cause": ""}))});
        let report = diagnose(&director(&instance, &instance, &[]), HOUR);
        [report.problems, report.notes]
            .map(|found| found.iter().any(|problem| problem.code == Code::Flapping))
    };
    assert_eq!(with_ages([50, 30, 20, 5]), [true, false]);
    assert_eq!(with_ages([500, 30, 20, 5]), [false, true]);
    assert_eq!(with_ages([5000, 30, 20, 5]), [false, false]);
}

#[test]
fn script_that_moves_the_vip_back_and_forth_is_flapping() {
    let changes = [("BACKUP", "MASTER"), ("MASTER", "BACKUP")].repeat(2);
    let changes = Vec::from_iter(
        changes.iter().map(|(from, to)| json!({"age": 5, "from": from, "to": to, "cause": ""})),
    );
    for (kind, expected) in [("script", &["flapping"][..]), ("interface", &[])] {
        let tracker = json!({"kind": kind, "name": "a", "standing": "up", "effect": "none"});
        let instance = json!({"interval": 1, "transitions": changes, "tracked": [tracker]});
        assert_eq!(codes(&director(&instance, &instance, &[])), expected);
    }
}

#[test]
fn failed_check_is_never_healthy() {
    let sockets = Failed(Failure::timeout("listeners"));
    assert_eq!(
        diagnose(&Evidence { is_director: true, sockets, ..Evidence::default() }, HOUR).status,
        Status::Unknown
    );
    assert_eq!(diagnose(&Evidence::default(), HOUR).status, Status::Unknown);
}

#[test]
fn many_problems_fit_on_one_screen_and_keep_the_nagios_format() {
    let names: Vec<_> = (0..300).map(|n| (format!("code-{}", n / 30), format!("server {n}"))).collect();
    let probe: Vec<_> = names.iter().map(|(code, subject)| (code.as_str(), subject.as_str())).collect();
    let report = diagnose(&director(&json!({}), &json!({}), &probe), HOUR);
    assert_eq!(report.problems.len(), 300);
    assert!(output_formats::text(&report).lines().count() <= 24);
    let nagios = output_formats::nagios(&report);
    assert!(
        nagios.starts_with("LVS CRITICAL - a / b | problems=300;") && nagios.matches('|').count() == 1,
        "{nagios}"
    );
    assert!(
        output_formats::metrics(&report)
            .contains("lvs_doctor_problems{code=\"code-3\",severity=\"critical\"} 30\n")
    );
}
