//! The ID that selects the `@NAME` lines of a configuration: `--config-id`, or the host name.

use std::fs;
use std::sync::OnceLock;

use crate::conf::Env;
use crate::sys::clock;

/// The value of `--config-id`, if it was given.
static ID: OnceLock<String> = OnceLock::new();

/// Sets the configuration ID (`--config-id`) for all later loads. Only the first ID takes effect. `None` keeps the
/// default, which is derived from the host name.
pub fn set_config_id(id: Option<String>) {
    if let Some(id) = id {
        let _ = ID.set(id);
    }
}

/// Returns the host name, or an empty string if it cannot be read.
pub fn host_name() -> String {
    fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default().trim().to_owned()
}

/// Returns the parser's environment: the configuration ID (by default the host name up to its first dot) and a random
/// seed.
pub fn env() -> Env {
    let host = host_name();
    let name = host.split('.').next().unwrap_or_default();
    let id = ID.get().cloned().unwrap_or_else(|| name.to_owned());
    Env {
        id,
        seed: clock::now().as_nanos() ^ u64::from(std::process::id()).rotate_left(40),
        ..Env::default()
    }
}
