//! The requests and the JSON of earlier releases are still understood.
//!
//! released/COMMIT holds what the commands of that commit printed with `--json` on a director with several faults, and
//! the lines that strace showed them sending. Since 8c8b660a, it also holds a response to `roll-state`, and the files of
//! the running table. Recorded files are never edited.

use lvs_protocol::findings::{Setting, Severity};
use lvs_protocol::rs_prep::{CheckReport, ProbeReport};
use lvs_protocol::running_table::{RunningTable, Withheld};
use lvs_protocol::tcpcheck::{Request, RequestError, RollState, Status};
use lvs_protocol::vrrpd::control_protocol::Command;
use lvs_protocol::vrrpd::{HandoverState, Report, State, SyncState, Tracker, TrackerKind};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{from_str, from_value, json, to_string, to_string_pretty};

const FIRST: &str = "9a0736b7";
const LATEST: &str = "8c8b660a";
const RELEASES: [&str; 3] = [FIRST, "f7a29162", LATEST];

fn recorded(release: &str, name: &str) -> String {
    std::fs::read_to_string(format!("tests/released/{release}/{name}")).expect("a recorded file")
}

fn assert_compatible<T: Serialize + DeserializeOwned>(
    name: &str,
    write: fn(&T) -> serde_json::Result<String>,
) {
    for release in RELEASES {
        let text = recorded(release, name);
        let value = from_str(&text).expect(name);
        if release != FIRST {
            assert_eq!(write(&value).expect(name) + "\n", text);
        }
    }
}

#[test]
fn json_is_read_and_that_of_recent_releases_is_written_unchanged() {
    assert_compatible::<Status>("tcpcheck-status.json", to_string_pretty);
    assert_compatible::<Report>("vrrpd-status.json", to_string);
    assert_compatible::<Vec<Setting>>("ipvsctl-settings.json", to_string_pretty);
    assert_compatible::<CheckReport>("rs-prep-check.json", to_string);
    assert_compatible::<ProbeReport>("rs-prep-probe.json", to_string);
}

#[test]
fn running_table_and_roll_state_are_read_whole() {
    fn assert_round_trip<T: Serialize + DeserializeOwned>(name: &str) {
        let text = recorded(LATEST, name);
        assert_eq!(to_string(&from_str::<T>(&text).expect(name)).expect(name), text);
    }
    assert_round_trip::<RunningTable>("running-table.json");
    assert_round_trip::<Withheld>("withheld.json");
    assert_round_trip::<RollState>("tcpcheck-roll-state.json");
}

#[test]
fn requests_are_read_and_written_unchanged() {
    for release in RELEASES {
        for line in recorded(release, "tcpcheck-requests").lines() {
            assert_eq!(Request::parse(line, true).unwrap().to_string(), line);
        }
        for line in recorded(release, "vrrpd-requests").lines() {
            assert_eq!(to_string(&from_str::<Command>(line).unwrap()).unwrap(), line);
        }
    }
}

#[test]
fn untrusted_clients_may_only_query() {
    for line in RELEASES.map(|release| recorded(release, "tcpcheck-requests")).concat().lines() {
        let is_query = ["status", "metrics", "snmp", "places"].iter().any(|query| line.starts_with(query));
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
