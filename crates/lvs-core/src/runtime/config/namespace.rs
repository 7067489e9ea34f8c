//! Enters the network namespace that `net_namespace` names.

use std::path::Path;

use super::disk::read_up_to;
use super::load_file::{INCLUDE, load, mentions};
use crate::compatibility::Compatibility;
use crate::conf::schema::Tool;
use crate::conf::{Config, MAX_FILE_BYTES};
use crate::sys::netns;

/// Enters the network namespace that the configuration names in `net_namespace`, if any.
///
/// # Errors
/// Returns a message with a hint. The process stays in its current namespace.
pub fn enter_namespace(path: &str) -> Result<(), String> {
    // The caller reports an unreadable file when it loads the configuration.
    let Ok(text) = read_up_to(MAX_FILE_BYTES, Path::new(path)) else { return Ok(()) };
    if !mentions(&text, &["net_namespace", INCLUDE]) {
        return Ok(());
    }
    load(Compatibility::Native, path, Tool::Tcpcheck, None)
        .map_or(Ok(()), |parsed| enter_namespace_of(&parsed.config))
}

/// Like [`enter_namespace`], for a configuration that is already loaded.
///
/// # Errors
/// See [`enter_namespace`].
pub fn enter_namespace_of(config: &Config) -> Result<(), String> {
    let Some(name) = config.global.net_namespace.as_deref() else { return Ok(()) };
    netns::enter(name).map_err(|e| {
        let help =
            format!("write NetworkNamespacePath=/run/netns/{name} into the unit, or use 'ip netns exec'");
        format!("net_namespace {name}: {e}: staying in the current namespace; {help}")
    })
}
