//! The daemon's state file in /run/lvs, which preserves owned services, drains and manual edits across restarts.

use std::fs;
use std::io;
use std::path::Path;

use anyhow::anyhow;
use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::sys::file;
use lvs_protocol::tcpcheck::rule_line;
use serde::{Deserialize, Serialize};

use crate::config::check_options::CheckOptions;
use crate::drain::drain_list::DrainList;
use crate::drain::saved::SavedDrains;
use crate::monitor::SavedState;
use crate::monitor::service::manual_edits::edit::ServiceChange;

/// The format of the file.
#[derive(Default, Serialize, Deserialize)]
struct Saved {
    owned: Vec<ServiceKey>,
    #[serde(flatten)]
    drains: SavedDrains,
    /// The path of the configuration that defined the owned services.
    #[serde(default)]
    config: String,
    #[serde(default)]
    checks: CheckOptions,
    /// True if a weight of 0 in the table may mark a failed server.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    quiesces: bool,
    #[serde(flatten)]
    host_changes: HostChanges,
    /// The manual edits in effect.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    by_hand: Vec<SavedChange>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    edited_services: Vec<ServiceChange>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    kept: Vec<(ServiceKey, Endpoint)>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    blocked_probes: Vec<(ServiceKey, Endpoint)>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    failed_probes: Vec<(ServiceKey, Endpoint)>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    presumed_probes: Vec<(ServiceKey, Endpoint)>,
}

/// What a daemon with `--announce` has set up outside the table. The next daemon cleans it up after a crash.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct HostChanges {
    /// The `--announce` interface.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub announced: Option<String>,
    /// The sync ID of the kernel's sync daemons.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sync_id: Option<u32>,
}

#[derive(Serialize, Deserialize)]
struct SavedChange {
    /// The edit as a rule line in the format of `ipvsctl --save`.
    rule: String,
    /// The server's configured weight, or `None` if the server is not configured.
    weight_in_file: Option<u32>,
}

/// The state that a daemon saves for its successor, and for `tcpcheck explain`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct DaemonState {
    /// The owned services, drains and manual edits.
    pub saved_state: SavedState,
    /// The absolute path of the daemon's configuration, or empty if unknown.
    pub config: String,
    pub checks: CheckOptions,
}

/// Returns the canonical path of a configuration file, or the path as given if it cannot be resolved.
pub(crate) fn full_path(config: &str) -> String {
    fs::canonicalize(config).map_or(config.to_owned(), |path| path.display().to_string())
}

/// Loads the state file. A missing file gives an empty state. The daemon starts even after an error, because running
/// without health checks would be worse.
pub(crate) fn load(path: &Path) -> anyhow::Result<DaemonState> {
    let text = match file::read_state(path) {
        Ok(text) => text,
        Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(DaemonState::default()),
        Err(e) => return Err(forgotten(path, &format!("cannot be read: {e}"))),
    };
    let saved: Saved =
        serde_json::from_slice(&text).map_err(|e| forgotten(path, &format!("is not understood: {e}")))?;
    let drains = DrainList::try_from(saved.drains)
        .map_err(|why| forgotten(path, &format!("is not understood: {why}")))?;
    let by_hand = saved.by_hand.iter().filter_map(|c| Some((rule_line(&c.rule)?, c.weight_in_file)));
    let saved_state = SavedState {
        owned: saved.owned.into_iter().collect(),
        drained_before: drains.clone(),
        drains,
        was_quiescent: saved.quiesces,
        edits: by_hand.collect(),
        service_edits: saved.edited_services,
        kept: saved.kept.into_iter().collect(),
        blocked_probes: saved.blocked_probes.into_iter().collect(),
        failed_probes: saved.failed_probes.into_iter().collect(),
        presumed_probes: saved.presumed_probes.into_iter().collect(),
        ..SavedState::default()
    };
    Ok(DaemonState { saved_state, config: saved.config, checks: saved.checks })
}

/// Returns what the previous daemon has left outside the table.
pub(crate) fn host_changes(path: &Path) -> HostChanges {
    // `load` reports an unreadable file.
    let text = file::read_state(path).unwrap_or_default();
    serde_json::from_slice(&text).unwrap_or_default()
}

/// Describes the consequences of an unusable state file, with the remedy.
fn forgotten(path: &Path, why: &str) -> anyhow::Error {
    anyhow!(
        "{} {why}; the list of drained servers is lost, so they get clients again: drain them again ('tcpcheck drain'); \
         services that have left the file stay in the table: remove them with 'ipvsctl -D'",
        path.display()
    )
}

/// Replaces the state file atomically. Only its owner can read one that may contain a token.
pub(crate) fn save(path: &Path, state: DaemonState, host_changes: HostChanges) -> io::Result<()> {
    let SavedState {
        owned,
        drains,
        edits,
        service_edits,
        kept,
        blocked_probes,
        failed_probes,
        presumed_probes,
        was_quiescent,
        ..
    } = state.saved_state;
    let saved = Saved {
        owned: owned.into_iter().collect(),
        drains: SavedDrains::from(&drains),
        config: state.config,
        checks: state.checks,
        quiesces: was_quiescent,
        host_changes,
        edited_services: service_edits,
        kept: kept.into_iter().collect(),
        blocked_probes: blocked_probes.into_iter().collect(),
        failed_probes: failed_probes.into_iter().collect(),
        presumed_probes: presumed_probes.into_iter().collect(),
        by_hand: edits
            .into_iter()
            .map(|(op, weight_in_file)| SavedChange { rule: op.to_string(), weight_in_file })
            .collect(),
    };
    let replace =
        if saved.checks.has_query() { file::replace_private_run_file } else { file::replace_run_file };
    replace(path, &serde_json::to_vec(&saved)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn round_trips_and_reports_corrupt_files() {
        let temp = tempfile::tempdir().unwrap();
        let path = temp.path().join("state.json");
        let key = ServiceKey::tcp(std::net::Ipv4Addr::new(10, 0, 0, 1), 80);
        let mut drains = DrainList::parse("10.0.0.2:80\n").0;
        drains.stamps_mut().insert("10.0.0.3".parse().unwrap(), 1_800_000_000_000);
        for step in [DrainList::leave_marks, DrainList::finish_evacuation] {
            drains.without_sharing("10.0.0.2:80".parse().unwrap(), step);
        }
        assert_eq!(load(&path).unwrap(), DaemonState::default());
        let op = rule_line("-e -t 10.0.0.1:80 -r 10.0.0.2:80 -g -w 0").unwrap();
        let changes = HostChanges { announced: Some("vip0".to_owned()), sync_id: Some(7) };
        let saved_state = SavedState {
            owned: [key].into(),
            drained_before: drains.clone(),
            drains,
            edits: vec![(op, Some(2))],
            kept: [(key, Endpoint::new([10, 0, 0, 3], 80))].into(),
            blocked_probes: [(key, Endpoint::new([10, 0, 0, 4], 80))].into(),
            ..SavedState::default()
        };
        let state = DaemonState { saved_state, config: "/no/such/file".to_owned(), ..DaemonState::default() };
        save(&path, state.clone(), changes.clone()).unwrap();
        assert_eq!(load(&path).unwrap(), state);
        assert_eq!(host_changes(&path), changes);
        for rubbish in ["{", "{\"owned\":[],\"drained\":\"web1\\n\"}"] {
            fs::write(&path, rubbish).unwrap();
            let why = load(&path).unwrap_err().to_string();
            assert!(why.contains("is not understood") && why.contains("drain them again"), "{why}");
        }
        fs::remove_file(&path).unwrap();
        // Even root cannot read a directory as a file.
        fs::create_dir(&path).unwrap();
        let why = load(&path).unwrap_err().to_string();
        assert!(why.starts_with(&format!("{} cannot be read: ", path.display())), "{why}");
    }
}
