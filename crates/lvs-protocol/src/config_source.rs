//! The configuration file that a daemon runs with.

use std::path::Path;
use std::sync::LazyLock;

use lvs_core::runtime::config::DEFAULT_PATH;
use lvs_core::runtime::loaded_config::LoadedConfig;
use lvs_core::runtime::ownership::service_owner::watch_file;
use lvs_core::shell::word;
use lvs_core::sys::file;
use lvs_core::sys::process::discovery;
use serde::Deserialize;

use crate::running_table::Store;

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

/// Returns the file for a command that was given none: keepalived.conf if it exists, or else the file of the current or
/// most recent `tcpcheck watch`.
pub fn default_file() -> &'static str {
    static OF_DAEMON: LazyLock<Option<String>> = LazyLock::new(tcpcheck_file);
    if lacks_keepalived_conf() { OF_DAEMON.as_deref().unwrap_or(DEFAULT_PATH) } else { DEFAULT_PATH }
}

fn lacks_keepalived_conf() -> bool {
    matches!(Path::new(DEFAULT_PATH).try_exists(), Ok(false))
}

fn tcpcheck_file() -> Option<String> {
    let state = file::read_state(&watch_file(1, ".json").ok()?).ok()?;
    let state: serde_json::Value = serde_json::from_slice(&state).ok()?;
    state["config"].as_str().filter(|file| Path::new(file).is_file()).map(str::to_owned)
}

/// Adapts the commands in `hint` that start a daemon to a director whose table is in the file `rules`.
pub fn hint_for_rules(hint: &str, rules: &str) -> String {
    hint.replace(&format!("--ipvs --config {DEFAULT_PATH}"), &format!("--rules {}", word(rules)))
        .replace(&format!("--config {DEFAULT_PATH}"), "--interface IFACE --vrid N --vip ADDRESS")
}

/// Returns the advice for a user who has found that `daemon` is not running.
pub fn how_to_start(daemon: &str) -> String {
    let hint = discovery::how_to_start(daemon);
    match Store::read_existing() {
        Ok(Some(running)) if lacks_keepalived_conf() => hint_for_rules(&hint, &running.file),
        _ => hint,
    }
}
