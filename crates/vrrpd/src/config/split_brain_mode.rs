//! Selects how much split-brain detection may do.

use std::env;
use std::ffi::OsString;

use clap::ValueEnum;

/// The environment variable that replaces `--split-brain` where no option can be passed, as when run as `keepalived`.
const VARIABLE: &str = "VRRPD_SPLIT_BRAIN";

/// The value of `--split-brain`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Mode {
    /// Probe, report, and work around a firewall or a network without multicast
    #[default]
    Repair,
    /// Probe and report, but never influence the election
    Report,
    /// Send no probes and capture no packets
    Off,
}

/// The environment variable names no mode.
#[derive(Debug, thiserror::Error)]
#[error("{VARIABLE} is {0:?}; set it to repair, report or off")]
pub struct UnknownMode(OsString);

impl Mode {
    /// Reads the mode from the environment. An unset or empty variable selects the default.
    ///
    /// # Errors
    /// The variable has any other value than the name of a mode.
    pub fn from_env() -> Result<Self, UnknownMode> {
        let Some(value) = env::var_os(VARIABLE).filter(|value| !value.is_empty()) else {
            return Ok(Self::default());
        };
        value.to_str().and_then(|name| Self::from_str(name, false).ok()).ok_or(UnknownMode(value))
    }
}
