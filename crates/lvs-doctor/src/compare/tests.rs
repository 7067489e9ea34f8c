use std::collections::BTreeSet;

use lvs_core::conf::{Env, NoFiles, parse};
use lvs_protocol::checksums::{Checksum, ComparedState};

use super::*;

const CONFIG: &str = "global_defs {\nlvs_sync_daemon eth0 VI id 7\n}\n\
    vrrp_instance VI {\nstate BACKUP\ninterface eth0\nvirtual_router_id 51\npriority 100\nadvert_int 1\n\
    authentication {\nauth_type PASS\nauth_pass s3cret\n}\nunicast_peer {\nPEER\n}\nvirtual_ipaddress {\n10.0.0.100\n}\n}\n\
    virtual_server 10.0.0.100 80 {\nprotocol TCP\nlb_algo mh\nlb_kind DR\n\
    real_server 10.0.0.11 80 {\nweight 1\n}\nreal_server 10.0.0.12 80 {\n}\n}\n";

/// Returns the report of director 1 or 2 after a round trip through JSON.
fn report(number: u8, config: &str, state: &str) -> Report {
    let text = config.replace("PEER", &format!("10.0.0.{}", 3 - number));
    let setup = ConfigSummary::of(&parse("test", text.as_bytes(), &mut NoFiles, &Env::default()).0);
    let director = Director {
        addresses: [[10, 0, 0, number].into()].into(),
        states: setup
            .instances
            .iter()
            .map(|instance| (instance.name.clone(), serde_json::from_value(state.into()).unwrap()))
            .collect(),
        drained: Some(BTreeSet::new()),
        config: Some(setup),
        ..Director::default()
    };
    let json = serde_json::to_string(&Report {
        host: format!("d{number}"),
        director: Some(director),
        ..Report::default()
    })
    .unwrap();
    assert!(!json.contains("s3cret"));
    serde_json::from_str(&json).unwrap()
}

fn causes(second: Report) -> Vec<String> {
    compare(&[report(1, CONFIG, "MASTER"), second])
        .unwrap()
        .problems
        .into_iter()
        .map(|problem| problem.cause)
        .collect()
}

#[test]
fn intended_differences_are_not_reported() {
    let other = CONFIG
        .replace("priority 100", "priority 90")
        .replace("eth0", "ens3")
        .replace("VI ", "OTHER ")
        .replace("BACKUP", "MASTER");
    assert_eq!(causes(report(2, &other, "BACKUP")), [""; 0]);
    assert_eq!(causes(report(2, CONFIG, "RELEASED")), [""; 0]);
}

#[test]
fn each_director_may_be_its_own_only_real_server() {
    let listing = |server: &str| CONFIG.replace("10.0.0.11 80 {\nweight 1\n}\nreal_server 10.0.0.12", server);
    for (second, differences) in [("10.0.0.2", 0), ("10.0.0.12", 2)] {
        let reports = [report(1, &listing("10.0.0.1"), "MASTER"), report(2, &listing(second), "BACKUP")];
        assert_eq!(compare(&reports).unwrap().problems.len(), differences);
    }
}

#[test]
fn notify_script_may_remove_the_services_from_the_backup() {
    let (without_services, _) = CONFIG.split_once("virtual_server").unwrap();
    let mut reports = [report(1, CONFIG, "MASTER"), report(2, without_services, "BACKUP")];
    assert_eq!(compare(&reports).unwrap().problems.len(), 1);
    let mut found = Problems::default();
    found.add(Note, Code::OwnTable, "10.0.0.100:80", "", "");
    reports[0].notes = found.0;
    assert_eq!(compare(&reports).unwrap().problems.len(), 0);
}

#[test]
fn each_difference_that_breaks_a_failover_is_reported() {
    for (from, to, expected) in [
        ("router_id 51", "router_id 52", "virtual_router_id is 51 on d1 but 52 on d2"),
        ("advert_int 1", "advert_int 2", "advert_int"),
        ("advert_int 1", "version 3", "version"),
        ("auth_type PASS", "auth_type AH", "auth_type"),
        ("PEER", "10.0.0.9", "unicast_peer on d2 has no address of d1"),
        ("unicast_peer {\nPEER\n}\n", "", "transport"),
        ("10.0.0.100\n", "10.0.0.100\n10.0.0.101\n", "VIP 10.0.0.101 is on d2 but not on d1"),
        ("100 80", "100 81", "virtual_server 10.0.0.100:80 is on d1"),
        ("0.12 80", "0.13 80", "real_server 10.0.0.12:80 is on d1"),
        ("lb_algo mh", "lb_algo rr", "lb_algo"),
        ("lb_kind DR", "lb_kind TUN", "lb_kind"),
        ("weight 1", "weight 2", "weight of 10.0.0.11:80"),
        ("11 80 {\nweight 1\n}\nreal_server 10.0.0.12", "12 80 {\n}\nreal_server 10.0.0.11", "order"),
        ("id 7", "id 8", "lvs_sync_daemon: id"),
        ("lvs_sync_daemon eth0 VI id 7", "", "lvs_sync_daemon is on d1"),
    ] {
        let causes = causes(report(2, &CONFIG.replace(from, to), "BACKUP"));
        assert!(causes.iter().any(|cause| cause.contains(expected)), "{expected}: {causes:?}");
    }
}

#[test]
fn runtime_state_is_compared() {
    assert_eq!(causes(report(2, CONFIG, "MASTER")), ["VI has several masters: MASTER on d1, MASTER on d2"]);
    assert_eq!(causes(report(2, CONFIG, "STOP")), ["VI has no backup: MASTER on d1, STOP on d2"]);
    let mut drained = report(2, CONFIG, "BACKUP");
    drained.director.as_mut().unwrap().drained = Some(["10.0.0.11:80".to_owned()].into());
    assert_eq!(causes(drained), ["real server 10.0.0.11:80 is drained on d2 but not on d1"]);
    assert!(compare(&[report(1, CONFIG, "MASTER"), report(1, CONFIG, "MASTER")]).is_err());
}

#[test]
fn problem_of_a_backup_is_passed_on_if_it_affects_a_failover() {
    for (severity, code, expected) in [
        (Critical, Code::NoListener, 1),
        (Warning, Code::Flapping, 1),
        (Warning, Code::TrackerFailed, 1),
        (Warning, Code::VrrpFirewall, 1),
        (Warning, Code::VrrpFault, 0),
        (Warning, Code::ServerDown, 0),
    ] {
        let mut found = Problems::default();
        found.add(severity, code.clone(), "VI", "it is broken", "");
        let backup = Report { problems: found.0, ..report(2, CONFIG, "BACKUP") };
        assert_eq!(causes(backup), ["d2: it is broken"][..expected], "{code}");
    }
}

#[test]
fn nopreempt_is_noted_if_only_the_lower_priority_has_it() {
    for (priority, expected) in [(90, &["nopreempt-differs"][..]), (110, &[])] {
        let other = CONFIG.replace("priority 100", &format!("priority {priority}\nnopreempt"));
        let notes = compare(&[report(1, CONFIG, "MASTER"), report(2, &other, "BACKUP")]).unwrap().notes;
        assert_eq!(Vec::from_iter(notes.iter().map(|note| note.code.to_string())), expected);
    }
}

#[test]
fn backup_does_not_repeat_the_problem_of_a_failing_master() {
    let with = |report: Report, cause| {
        let mut found = Problems::default();
        found.add(Critical, Code::NoListener, "VI", cause, "");
        Report { problems: found.0, ..report }
    };
    let services = vec![lvs_protocol::doctor::Service::failing(&"10.0.0.100", "")];
    let master = Report { services, ..with(report(1, CONFIG, "MASTER"), "nothing listens") };
    let problems = compare(&[with(report(2, CONFIG, "BACKUP"), "it refuses"), master]).unwrap().problems;
    assert_eq!(Vec::from_iter(problems.iter().map(|problem| &problem.cause)), ["d1: nothing listens"]);
}

#[test]
fn split_brain_is_listed_once_even_if_the_other_master_has_no_report() {
    for state in ["MASTER", "BACKUP"] {
        let mut found = Problems::default();
        found.add(Critical, Code::TwoHolders, "10.0.0.100", "another host answers", "");
        assert_eq!(causes(Report { problems: found.0, ..report(2, CONFIG, state) }).len(), 1, "{state}");
    }
}

#[test]
fn fault_explains_a_missing_backup() {
    let mut found = Problems::default();
    found.add(Warning, Code::VrrpFault, "VI", "eth0 is down", "");
    let causes = causes(Report { problems: found.0, ..report(2, CONFIG, "FAULT") });
    assert_eq!(causes, ["d2: eth0 is down", "VI has no backup: MASTER on d1, FAULT on d2"]);
}

#[test]
fn instance_needs_only_two_of_three_directors() {
    let multicast = CONFIG.replace("unicast_peer {\nPEER\n}\n", "");
    let more = format!(
        "{multicast}vrrp_instance W {{\ninterface eth0\nvirtual_router_id 9\nvirtual_ipaddress {{\n10.0.0.9\n}}\n}}\n"
    );
    let codes = |third: &str| {
        let reports =
            [report(1, &multicast, "BACKUP"), report(2, &more, "MASTER"), report(3, third, "BACKUP")];
        Vec::from_iter(
            compare(&reports).unwrap().problems.into_iter().map(|problem| problem.code.to_string()),
        )
    };
    assert_eq!(codes(&more), [""; 0]);
    assert_eq!(codes(&multicast), ["instance-missing"; 2]);
}

#[test]
fn cause_of_a_missing_master_comes_first() {
    let mut found = Problems::default();
    found.add(Critical, Code::NoInterface, "f:3", "there is no ens18", "");
    let reports = [report(1, CONFIG, "STOP"), Report { problems: found.0, ..report(2, CONFIG, "STOP") }];
    let problems = compare(&reports).unwrap().problems;
    assert_eq!((&problems[0].code, &problems[1].symptom_of), (&Code::NoInterface, &Some(Code::NoInterface)));
}

#[test]
fn split_brain_gets_only_the_reason_of_its_own_instance() {
    for (instance, has_reason) in [("VI", true), ("OTHER", false)] {
        let mut found = Problems::default();
        found.add(Critical, Code::SplitBrain, instance, "a firewall", "");
        let causes = causes(Report { problems: found.0, ..report(2, CONFIG, "MASTER") });
        assert_eq!(causes[0].ends_with("d2: a firewall"), has_reason, "{causes:?}");
    }
}

#[test]
fn script_that_cannot_run_is_a_problem_of_the_cluster() {
    let mut found = Problems::default();
    found.add(Warning, Code::NoProgram, "check", "it is disabled", "install it");
    let backup = Report { problems: found.0, ..report(2, CONFIG, "BACKUP") };
    assert_eq!(causes(backup), ["d2: it is disabled"]);
}

#[test]
fn first_problem_is_the_start_of_a_chain_of_causes() {
    let mut found = Problems::default();
    found.add(Critical, Code::NoListener, "10.0.0.100", "nothing listens", "");
    found.add(Warning, Code::TrackerFailed, "VI", "the script fails", "");
    found.add(Warning, Code::ShellSyntax, "web", "no shell runs it", "");
    let problems = found.into_report(String::new()).problems;
    let services = vec![lvs_protocol::doctor::Service::failing(&"10.0.0.100", "")];
    let master = Report { problems, services, ..report(1, CONFIG, "MASTER") };
    let text = crate::output_formats::text(&compare(&[master, report(2, CONFIG, "BACKUP")]).unwrap());
    assert!(text.contains("1 problem") && text.contains("d1: no shell runs it"), "{text}");
}

#[test]
fn codes_and_subjects_of_other_releases_are_passed_on_unchanged() {
    for (code, subject) in [("bad-response", "[fd00::1]:80"), ("conn_max", "10.0.0.1"), ("no-vip", "f:3")] {
        let json = serde_json::json!({"code": code, "severity": "note", "subject": subject, "cause": "", "effect": "", "fix": ""});
        let problem: Problem = serde_json::from_value(json.clone()).unwrap();
        assert_eq!([problem.code.to_string(), problem.subject.to_string()], [code, subject]);
        assert_eq!(serde_json::to_value(problem).unwrap(), json);
    }
}

/// Returns the report of a director with `--rules`, whose checksums are those of the given texts.
fn with_rules(number: u8, table: &str, drain: Option<&str>, option: &str) -> Report {
    let mut report = report(number, CONFIG, if number == 1 { "MASTER" } else { "BACKUP" });
    let director = report.director.as_mut().unwrap();
    let drains = Vec::from_iter(drain.map(str::to_owned));
    director.drained = Some(drain.iter().map(|_| "10.0.0.11:80".to_owned()).collect());
    director.rules_file = Some("/etc/lvs/rules".to_owned());
    director.saved_table = Some(Checksum::of(table));
    director.compared = Some(ComparedState::new(Checksum::of(table), drains, vec![option.to_owned()]));
    serde_json::from_value(serde_json::to_value(report).unwrap()).unwrap()
}

#[test]
fn checksums_show_what_the_summaries_lack() {
    let second = with_rules(2, "other", Some("10.0.0.11 now"), "--rise=2");
    let result = compare(&[with_rules(1, "table", Some("10.0.0.11"), "--rise=1"), second]).unwrap();
    let causes: Vec<_> = result.problems.iter().map(|problem| &problem.cause).collect();
    let expected = [
        "'ipvsctl -Sn' prints different rules on d1 and d2",
        "the drains differ: only d1 has 10.0.0.11; only d2 has 10.0.0.11 now",
        "the checks differ: only d1 has --rise=1; only d2 has --rise=2",
    ];
    assert_eq!(causes, expected);
}

#[test]
fn running_roll_and_older_report_are_no_difference() {
    let [mut rolling, mut older] = [1, 2].map(|number| with_rules(number, "table", None, "--rise=1"));
    rolling.director.as_mut().unwrap().drained = Some(["10.0.0.11:80".to_owned()].into());
    let director = older.director.as_mut().unwrap();
    (director.compared, director.saved_table) = (None, None);
    let result = compare(&[rolling, older]).unwrap();
    assert_eq!(result.status, crate::report::Status::Healthy, "{result:?}");
    assert!(result.notes[0].cause.starts_with("the report of d2 lacks its check options and saved table"));
}

#[test]
fn drains_are_repeated_only_if_a_server_remains() {
    let mut reports = [report(1, CONFIG, "MASTER"), report(2, CONFIG, "BACKUP")];
    reports[0].director.as_mut().unwrap().drained = Some(["10.0.0.11:80".to_owned()].into());
    assert_eq!(compare(&reports).unwrap().problems[0].fix, "on d2: tcpcheck drain 10.0.0.11:80");

    reports[1].director.as_mut().unwrap().drained = Some(["10.0.0.12:80".to_owned()].into());
    let problems = compare(&reports).unwrap().problems;
    assert_eq!(problems.len(), 2);
    assert!(problems.iter().all(|problem| problem.fix.contains("resume")), "{problems:?}");
}

#[test]
fn order_in_the_kernels_is_noted_only_if_it_moves_clients() {
    let fix = |scheduler: &str, has_sync: bool| {
        let mut config = CONFIG.replace("lb_algo mh", &format!("lb_algo {scheduler}"));
        if !has_sync {
            config = config.replace("lvs_sync_daemon eth0 VI id 7", "");
        }
        let mut reports = [report(1, &config, "MASTER"), report(2, &config, "BACKUP")];
        for (report, order) in reports.iter_mut().zip([[11, 12], [12, 11]]) {
            let servers = order.map(|last| format!("10.0.0.{last}:80")).to_vec();
            report.director.as_mut().unwrap().hash_order.insert("10.0.0.100:80".to_owned(), servers);
        }
        let notes = compare(&reports).unwrap().notes;
        notes.into_iter().find(|note| note.code == Code::ServiceDiffers).map(|note| note.fix)
    };
    let persistent = "sh\npersistence_timeout 3600";

    assert_eq!(fix("mh", false), None);
    assert_eq!(fix(persistent, true), None);
    for found in [fix("sh", true), fix(persistent, false)] {
        assert!(found.unwrap().starts_with("use the scheduler mh, or persistence (-p)"));
    }
    assert!(fix("dh", true).unwrap().starts_with("on d2"));
}

#[test]
fn edit_of_a_copy_is_advised_only_if_it_works_on_each_director() {
    for (table, edits_copies) in [("table", true), ("table", false), ("other", true), ("other", false)] {
        let mut reports = [with_rules(1, "table", None, "--rise=1"), with_rules(2, table, None, "--rise=2")];
        reports[0].director.as_mut().unwrap().edits_copies = true;
        let second = reports[1].director.as_mut().unwrap();
        (second.edits_copies, second.saved_table) = (edits_copies, Some(Checksum::of("saved")));
        second.config.as_mut().unwrap().sync = None;

        let problems = compare(&reports).unwrap().problems;

        assert_eq!(problems.len(), 3, "{problems:?}");
        assert!(problems.iter().all(|found| found.fix.contains("--edit") == edits_copies), "{problems:?}");
    }
}
