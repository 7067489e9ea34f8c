//! The daemons' options in /etc/default/lvs-tools, which systemd passes in their environment.
//!
//! `next_start` builds a daemon's command line from what `daemon_units` has read. `validate` applies the daemon's own parser on
//! behalf of `check` and `reload`, and `diagnose` locates the problems. `ignored_text` finds what never reaches that parser.
//! `planned` predicts a reload from the daemon's `invocation`, or else a start.

mod check;
mod diagnose;
mod ignored_text;
mod invocation;
mod locations;
mod next_start;
mod planned;
mod private_includes;
mod reload;
#[cfg(test)]
mod tests;
mod validate;

pub use crate::daemon_units::arguments::arguments;
pub use crate::daemon_units::unit::{Daemon, PATH};
pub use crate::daemon_units::variable::{is_mentioned, value, value_in, values_in, words, words_in};
pub use check::CheckCommand;
pub use ignored_text::ignored_text;
pub use invocation::{Invocation, Presence, QueryError, is_reset_after_running, vrrpd_socket_name};
pub use next_start::default_config;
pub use planned::{PlanError, PlannedOptions};
pub use reload::{ChangedOption, InvalidOptions, Reloaded, RunningOptions, Scope, are_applied, has_changed};
pub use validate::{DaemonOptions, Problem};
