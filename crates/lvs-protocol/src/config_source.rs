//! The configuration file that a daemon runs with.

use lvs_core::runtime::loaded_config::LoadedConfig;
use serde::Deserialize;

/// The `config` object in the status of both daemons.
#[derive(Clone, Debug, Deserialize)]
pub struct ConfigSource {
    /// The absolute path of the file.
    pub file: String,
    /// The configuration ID (`--config-id`).
    pub id: String,
    /// Whether the file has changed since it was loaded, if the client could compare them.
    pub changed_on_disk: Option<bool>,
}

impl ConfigSource {
    /// Reads the fields of `loaded`, which the API of lvs-core exposes only as JSON.
    pub fn of(loaded: Option<&LoadedConfig>) -> Option<Self> {
        serde_json::to_value(loaded?).and_then(serde_json::from_value).ok()
    }
}
