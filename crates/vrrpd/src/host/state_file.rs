//! The state file: what vrrpd has set on the host, and what the operator has released.
//!
//! After a crash the configuration alone does not show what is left on the host, because it may have changed since.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use lvs_core::addr::Mac;
use lvs_core::sys::clock;
use lvs_core::sys::file::{self, replace_run_file};
use lvs_core::time::Time;
use lvs_protocol::vrrpd::run_dir::RunDir;
use serde::{Deserialize, Serialize};

use crate::config::Spec;
use crate::host::addresses::AddressId;
use crate::host::interface_sysctls::ChangedSysctl;
use crate::host::sync_daemons::OwnedDaemon;
use crate::maintenance::Maintenance;

/// After a write, the next deferrable one waits this multiple of its duration.
const WRITE_PAUSE_FACTOR: u32 = 50;
/// The expected cost of writing one entry. Time beyond that is attributed to a busy host.
const TIME_PER_ENTRY: Duration = Duration::from_micros(20);
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// The contents of the state file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SavedState {
    /// The objects of each virtual router that has any.
    pub routers: Vec<Record>,
    /// What the operator has released for maintenance.
    #[serde(flatten)]
    pub intent: SavedIntent,
    /// The static addresses, routes and rules.
    #[serde(rename = "fixed", skip_serializing_if = "Option::is_none")]
    pub static_objects: Option<Record>,
    /// Changed sysctls with their original values.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub sysctls: Vec<ChangedSysctl>,
    /// The kernel's sync daemons that vrrpd runs.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub sync_daemons: Vec<OwnedDaemon>,
}

/// What one virtual router has set or is about to set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// The name of the router's VRID lock. Empty for the static configuration.
    pub claim: String,
    /// The router's addresses.
    pub addresses: Vec<AddressId>,
    /// The name and MAC address of each of the router's VMACs.
    pub links: Vec<(String, Mac)>,
    /// The router's routes and rules, as [`IpLine::remove`](crate::config::IpLine::remove).
    pub lines: Vec<String>,
}

/// The stored form of what the operator has released for maintenance.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SavedIntent {
    /// The names of the instances released for maintenance. The first version of vrrpd reads and writes only this
    /// field.
    released: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    maintenance: Option<Maintenance>,
}

impl From<(&Maintenance, &[&Spec])> for SavedIntent {
    fn from((maintenance, specs): (&Maintenance, &[&Spec])) -> Self {
        Self {
            released: maintenance.released(specs).into_iter().collect(),
            maintenance: Some(maintenance.clone()).filter(|m| *m != Maintenance::default()),
        }
    }
}

impl SavedIntent {
    /// Returns what the operator has released for maintenance.
    pub fn maintenance(&self) -> Maintenance {
        self.maintenance.clone().unwrap_or_else(|| Maintenance::from_names(&self.released))
    }
}

impl SavedState {
    /// Builds the contents from records keyed by VRID lock name, dropping duplicates and empty records. The empty name
    /// stands for the static configuration.
    pub fn from_records(records: BTreeMap<&str, Record>) -> Self {
        let mut state = Self::default();
        for (claim, mut record) in records.into_iter().filter(|(_, record)| record.len() > 0) {
            claim.clone_into(&mut record.claim);
            record.addresses.sort();
            record.addresses.dedup();
            record.lines.sort();
            record.lines.dedup();
            if claim.is_empty() {
                state.static_objects = Some(record);
            } else {
                state.routers.push(record);
            }
        }
        state
    }
}

impl Record {
    fn len(&self) -> usize {
        self.addresses.len() + self.links.len() + self.lines.len()
    }
}

/// The state file could not be written.
#[derive(Debug, thiserror::Error)]
#[error("{}: {cause}", path.display())]
pub struct SaveError {
    path: PathBuf,
    cause: io::Error,
}

/// Writes the state file, and limits the time spent on that.
pub struct StateFile {
    run_dir: RunDir,
    /// What the operator has released for maintenance. It is included in every write.
    pub(super) intent: SavedIntent,
    written: SavedState,
    has_failed: bool,
    is_stale: bool,
    next_write: Time,
}

impl StateFile {
    /// Opens the file and returns what the previous run saved.
    pub fn open(run_dir: RunDir) -> (Self, SavedState) {
        let path = &run_dir.state_file;
        let saved = read(path).unwrap_or_else(|e| {
            log::warn!(
                "{}: {e}: only the configuration shows what an earlier run may have left",
                path.display()
            );
            SavedState::default()
        });
        let (intent, written) = (saved.intent.clone(), saved.clone());
        (Self { run_dir, intent, written, has_failed: false, is_stale: false, next_write: Time::ZERO }, saved)
    }

    /// Requests a write that can wait.
    pub fn mark_stale(&mut self) {
        self.is_stale = true;
    }

    /// Returns when the requested write is due.
    pub fn deadline(&self) -> Option<Time> {
        self.is_stale.then_some(self.next_write)
    }

    /// Writes `state` with the current maintenance state, if that differs from the file. `started` is when the caller
    /// began to collect `state`.
    ///
    /// # Errors
    /// The file is unchanged. Only the first failure in a row is logged.
    pub fn save(&mut self, state: SavedState, started: Time) -> Result<(), SaveError> {
        let state = SavedState { intent: self.intent.clone(), ..state };
        let entries = state.routers.iter().chain(&state.static_objects).map(Record::len).sum();
        let path = &self.run_dir.state_file;
        if state == self.written {
            self.is_stale = false;
            return Ok(());
        }
        let result = write(path, &state).map_err(|cause| SaveError { path: path.clone(), cause });
        match &result {
            Err(e) if !self.has_failed => {
                log::warn!("{e}: after a crash, only the configuration shows what to clean up");
            }
            Ok(()) if self.has_failed => log::info!("{}: written again", path.display()),
            _ => (),
        }
        (self.has_failed, self.is_stale) = (result.is_err(), result.is_err());
        let now = clock::now();
        self.next_write =
            now + if self.has_failed { RETRY_INTERVAL } else { pause_after(now - started, entries) };
        result.map(|()| self.written = state)
    }

    /// Takes the daemon's lock again if someone deleted the lock file, and requests a write if the state file is
    /// missing.
    pub fn restore(&mut self) {
        if let Err(e) = self.run_dir.renew() {
            log::error!("the lock of this daemon was deleted, and cannot be taken again: {e}");
        }
        if !self.run_dir.state_file.exists() {
            (self.written, self.is_stale) = (SavedState::default(), true);
        }
    }
}

/// Returns the pause after a write. A small file that was slow to write does not cause a long pause.
fn pause_after(took: Duration, entries: usize) -> Duration {
    took.min(TIME_PER_ENTRY * u32::try_from(entries).unwrap_or(u32::MAX)) * WRITE_PAUSE_FACTOR
}

fn write(path: &Path, state: &SavedState) -> io::Result<()> {
    if *state != SavedState::default() {
        return replace_run_file(path, &serde_json::to_vec(state)?);
    }
    match file::remove(path) {
        Err(e) if e.kind() != io::ErrorKind::NotFound => Err(e),
        _ => Ok(()),
    }
}

fn read(path: &Path) -> io::Result<SavedState> {
    match file::read_state(path) {
        Ok(bytes) => Ok(serde_json::from_slice(&bytes)?),
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(SavedState::default()),
        Err(e) => Err(e),
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::config::tests::plain;

    const FIRST_RELEASE: &str = concat!(
        r#"{"routers":[{"claim":"vrrpd-router/51/eth0/4","addresses":[{"dev":"vrrp.51","prefix":{"addr":"192.0.2.1","len":32},"#,
        r#""peer":null}],"links":[["vrrp.51",[0,0,94,0,1,51]]],"lines":["-4 route del 10.8.0.0/16 dev eth0 protocol 18"]}],"#,
        r#""released":["V"],"fixed":{"claim":"","addresses":[],"links":[],"lines":["-4 rule del from 10.7.0.0/16 protocol 18"]}}"#
    );

    #[test]
    fn a_file_of_the_first_release_is_read_without_loss() {
        let saved: SavedState = serde_json::from_str(FIRST_RELEASE).unwrap();
        assert_eq!(serde_json::to_string(&saved).unwrap(), FIRST_RELEASE);
        let other = Spec { name: "W".to_owned(), ..plain("eth0", 52, Vec::new()) };
        let released = saved.intent.maintenance().released(&[&plain("eth0", 51, Vec::new()), &other]);
        assert_eq!(Vec::from_iter(released), ["V"]);
    }

    #[test]
    fn only_a_large_file_postpones_the_next_write() {
        let ms = Duration::from_millis;
        assert_eq!(pause_after(ms(10), 30_000), ms(500));
        assert_eq!(pause_after(ms(10), 3), ms(3));
        assert_eq!(pause_after(ms(10), 0), Duration::ZERO);
    }

    #[test]
    fn the_file_round_trips_and_is_deleted_when_empty() {
        let temp = tempfile::tempdir().unwrap();
        let run = temp.path();
        let open = || StateFile::open(RunDir::take(run, "vrrpd").unwrap());
        let (mut state_file, saved) = open();
        let path = state_file.run_dir.state_file.clone();
        assert_eq!(saved, SavedState::default());
        let mut state: SavedState = serde_json::from_str(FIRST_RELEASE).unwrap();
        state.intent = (&Maintenance::whole_host(true), &[][..]).into();
        state_file.intent = state.intent.clone();
        state_file.save(state.clone(), clock::now()).unwrap();
        drop(state_file);
        let (mut state_file, saved) = open();
        assert_eq!(saved, state);
        state_file.intent = SavedIntent::default();
        state_file.save(SavedState::default(), clock::now()).unwrap();
        drop(state_file);
        assert!(!path.exists());
        fs::write(&path, "{").unwrap();
        assert_eq!(open().1, SavedState::default());
    }
}
