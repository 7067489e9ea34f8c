//! Finds the files that configure this host's daemons.

use std::path::{Path, PathBuf};

use lvs_core::compatibility::Compatibility;
use lvs_core::runtime::config::DEFAULT_PATH;
use lvs_protocol::config_source::{DEFAULT_RULES_FILE, saved_table};
use lvs_protocol::options_file::{Daemon, PATH, Presence, value_in, words, words_in};

use super::CandidateError;

/// Returns the rules file that a new options file names, or else the installed one. `None` is a host without such a file.
///
/// Fails if a daemon reads a keepalived.conf, now or with those options. One that no daemon reads does not matter.
pub(super) fn rules_file(new_options: Option<&[u8]>) -> Result<Option<PathBuf>, CandidateError> {
    let options_of = |daemon| match new_options {
        Some(bytes) => words_in(&String::from_utf8_lossy(bytes), daemon),
        None => words(daemon),
    };

    let mut running_rules = None;
    for (daemon, replacement) in [(Daemon::Vrrpd, "--interface"), (Daemon::Tcpcheck, "--rules")] {
        let presence = Presence::query(daemon)?;
        let has_default = Path::new(DEFAULT_PATH).exists();
        let is_rules =
            |path: &PathBuf| daemon == Daemon::Tcpcheck && saved_table(&path.to_string_lossy()).is_some();
        let mut config =
            config_named_by(&options_of(daemon), replacement, has_default).filter(|path| !is_rules(path));
        if let Some(invocation) = presence.invocation() {
            let file = invocation.config_file();
            if daemon == Daemon::Tcpcheck && presence.has_option(daemon, replacement)
                || file.as_ref().is_some_and(is_rules)
            {
                running_rules = file;
            } else {
                config = file;
            }
        }
        if config.is_none() && presence.compatibility() == Compatibility::Keepalived {
            if !has_default {
                return Err(CandidateError::DropIn);
            }
            config = Some(DEFAULT_PATH.into());
        }

        if let Some(path) = config {
            return Err(CandidateError::KeepalivedConf(path));
        }
    }

    // Only the running daemon knows what a relative path or a shell variable stands for.
    let named = value_in(&options_of(Daemon::Tcpcheck), "--rules").map(PathBuf::from);
    Ok(named.filter(|path| path.is_absolute()).or(running_rules))
}

/// Returns true if neither the options file nor the default rules file exists.
pub(super) fn lacks_both_files() -> bool {
    [PATH, DEFAULT_RULES_FILE].iter().all(|path| matches!(Path::new(path).try_exists(), Ok(false)))
}

/// Returns true if `--edit` and `--rules` work on this host.
pub(crate) fn has_editable_rules() -> bool {
    rules_file(None).is_ok_and(|file| file.is_some())
}

/// Returns the keepalived.conf that a daemon with these options would read. The option `replacement` makes it read none.
fn config_named_by(options: &[String], replacement: &str, has_default: bool) -> Option<PathBuf> {
    if let Some(path) = value_in(options, "--config").or(value_in(options, "-f")) {
        return Some(path.into());
    }
    (has_default && value_in(options, replacement).is_none()).then(|| DEFAULT_PATH.into())
}
