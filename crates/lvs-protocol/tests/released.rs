//! The requests and the JSON of each release are still understood, and written in the same form.
//!
//! `scripts/lab/record-messages` has recorded released/v0_9_0. The other directories are named after the release or
//! commit that wrote their files, and keep only those with further keys or requests. Recorded files are never edited.

use std::fs;

use lvs_core::rule::NoNames;
use lvs_core::table_file::TableFile;
use lvs_protocol::doctor;
use lvs_protocol::findings::{Setting, Severity};
use lvs_protocol::options_file::Invocation;
use lvs_protocol::plan::RunningServices;
use lvs_protocol::rs_prep::{CheckReport, ProbeReport};
use lvs_protocol::running_table::{RunningTable, Withheld};
use lvs_protocol::shared_drains::Confirmations;
use lvs_protocol::tcpcheck::{Request, RequestError, RollState, Status};
use lvs_protocol::vrrpd::control_protocol::Command;
use lvs_protocol::vrrpd::{HandoverState, Report, State, SyncState, Tracker, TrackerKind};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, from_str, from_value, json, to_string, to_string_pretty};

/// Returns the file `name` of each release that has one.
fn recorded(name: &str) -> Vec<String> {
    let releases = fs::read_dir("tests/released").expect("the recorded releases").flatten();
    let files: Vec<_> =
        releases.filter_map(|release| fs::read_to_string(release.path().join(name)).ok()).collect();
    assert!(!files.is_empty(), "no release has {name}");
    files
}

fn assert_round_trip<T: Serialize + DeserializeOwned>(
    name: &str,
    write: fn(&T) -> serde_json::Result<String>,
) {
    for text in recorded(name) {
        assert_eq!(write(&from_str(&text).expect(name)).expect(name), text.trim_end());
    }
}

#[test]
fn json_is_read_and_written_unchanged() {
    assert_round_trip::<Status>("tcpcheck-status.json", to_string_pretty);
    assert_round_trip::<Confirmations>("tcpcheck-confirmations.json", to_string);
    assert_round_trip::<Invocation>("tcpcheck-invocation.json", to_string);
    assert_round_trip::<RunningServices>("tcpcheck-services.json", to_string);
    assert_round_trip::<Report>("vrrpd-status.json", to_string);
    assert_round_trip::<Vec<Setting>>("ipvsctl-settings.json", to_string_pretty);
    assert_round_trip::<CheckReport>("rs-prep-check.json", to_string);
    assert_round_trip::<ProbeReport>("rs-prep-probe.json", to_string);
    assert_round_trip::<RunningTable>("running-table.json", to_string);
    assert_round_trip::<Withheld>("withheld.json", to_string);
}

#[test]
fn report_of_lvs_doctor_is_read_whole() {
    for text in recorded("lvs-doctor.json") {
        let report: doctor::Report<Value> = from_str(&text).unwrap();
        assert_eq!(json!(report), from_str::<Value>(&text).unwrap());
    }
}

#[test]
fn roll_state_is_read() {
    for text in recorded("tcpcheck-roll-state.json") {
        let state: RollState = from_str(&text).unwrap();
        assert!(state.history.is_down && state.history.latest.refusal.is_some(), "{state:?}");
    }
}

#[test]
fn saved_rules_are_those_of_the_running_table() {
    let read = |name| fs::read_to_string(format!("tests/released/v0_9_0/{name}")).unwrap();
    let running: RunningTable = from_str(&read("running-table.json")).unwrap();
    assert_eq!(TableFile::parse("rules", &read("saved-rules"), &NoNames).table, running.table());
}

/// Returns the recorded requests to tcpcheck, except one that only the `roll` command of the same release has sent.
fn tcpcheck_requests() -> Vec<String> {
    let all = recorded("tcpcheck-requests").concat();
    all.lines().filter(|line| *line != "roll-ended").map(str::to_owned).collect()
}

#[test]
fn requests_are_read_and_written_unchanged() {
    for line in &tcpcheck_requests() {
        assert_eq!(Request::parse(line, true).unwrap().to_string(), *line);
    }
    for line in recorded("vrrpd-requests").concat().lines() {
        assert_eq!(to_string(&from_str::<Command>(line).unwrap()).unwrap(), line);
    }
}

#[test]
fn announcement_of_a_deletion_is_read_and_written_unchanged() {
    assert_eq!(Request::parse("deleting", true).unwrap().to_string(), "deleting");
    assert!(matches!(Request::parse("deleting", false), Err(RequestError::Denied)));
}

#[test]
fn untrusted_clients_may_only_query() {
    for line in &tcpcheck_requests() {
        let is_query =
            ["status", "metrics", "snmp", "places", "resets"].iter().any(|query| line.starts_with(query));
        assert_eq!(matches!(Request::parse(line, false), Err(RequestError::Denied)), !is_query, "{line}");
    }
}

#[test]
fn values_of_a_later_release_are_accepted() {
    let unknown = (State::Unknown, SyncState::Unknown, HandoverState::Unknown, Severity::Unknown);
    assert_eq!(from_value(json!(["a", "b", "c", "d"])).ok(), Some(unknown));
    let tracker: Tracker =
        from_value(json!({"kind": "a", "name": "", "standing": "b", "effect": "c"})).unwrap();
    assert_eq!(tracker.kind, TrackerKind::Unknown);
    assert_eq!(format!("{} {}", tracker.state, tracker.effect), "b c");
}
