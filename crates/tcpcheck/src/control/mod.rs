//! The control socket of the daemon, and the subcommands that use it. A request is one line and gets one response.

pub(crate) mod client;
pub(crate) mod drain_commands;
pub(crate) mod drain_request;
pub(crate) mod drain_wait;
pub(crate) mod metrics;
pub(crate) mod readiness;
pub(crate) mod roll_state;
mod socket;
pub(crate) mod status_json;
pub(crate) mod status_plain;
mod status_terminal;

pub(crate) use socket::{listen, result};
