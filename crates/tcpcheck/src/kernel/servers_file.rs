//! `--reset-after`: the file in /run/lvs with the servers that may have connections.
//!
//! The kernel does not list a deleted server. The next daemon therefore compares this file with the table, to find the
//! deletions whose connections nobody has ended yet.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::PathBuf;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::sys::file;

use crate::plan::facts::EntryId;

/// The format of the file, which is JSON.
type Services = Vec<(ServiceKey, Vec<Endpoint>)>;

pub(super) struct ServersFile {
    path: PathBuf,
    /// The hash of the servers that were last written.
    written: Option<u64>,
}

impl ServersFile {
    pub(super) fn new(path: PathBuf) -> Self {
        Self { path, written: None }
    }

    /// Returns the servers that the previous daemon has saved. A missing or damaged file has none.
    pub(super) fn load(&self) -> Vec<EntryId> {
        let json = file::read_state(&self.path).unwrap_or_default();
        let mut entries = Vec::new();
        for (key, servers) in serde_json::from_slice::<Services>(&json).unwrap_or_default() {
            entries.extend(servers.into_iter().map(|server| (key, server)));
        }
        entries
    }

    /// Replaces the file if the servers have changed. The next call repeats a failed write.
    pub(super) fn save(&mut self, entries: impl Iterator<Item = EntryId> + Clone) {
        let mut hasher = DefaultHasher::new();
        for entry in entries.clone() {
            entry.hash(&mut hasher);
        }
        if self.written == Some(hasher.finish()) && self.path.exists() {
            return;
        }

        let mut services: BTreeMap<ServiceKey, Vec<Endpoint>> = BTreeMap::new();
        for (key, server) in entries {
            services.entry(key).or_default().push(server);
        }
        let Ok(json) = serde_json::to_vec(&Services::from_iter(services)) else { return };

        // The writer of the state file reports a full disk.
        self.written = file::replace_run_file(&self.path, &json).ok().map(|()| hasher.finish());
    }

    pub(super) fn remove(&mut self) {
        self.written = None;
        _ = file::remove(&self.path);
    }
}
