//! The daemons' options in /etc/default/lvs-tools, which systemd appends to their command lines.
//!
//! `syntax` parses the file as systemd does, `variable` finds a daemon's options, and `unit` the arguments that precede them.
//! `next_start` combines them for this host. `validate` applies the daemon's own parser on behalf of `check` and `reload`, and
//! `diagnose` locates the problems. `ignored_text` finds what never reaches that parser. `planned` predicts a reload from the
//! daemon's `invocation`, or else a start.

mod check;
mod diagnose;
mod ignored_text;
mod invocation;
mod next_start;
mod planned;
mod reload;
mod syntax;
#[cfg(test)]
mod tests;
mod unit;
mod validate;
mod variable;

pub use check::CheckCommand;
pub use ignored_text::ignored_text;
pub use invocation::{Invocation, Presence, QueryError, vrrpd_socket_name};
pub use next_start::default_config;
pub use planned::{Obstacle, PlanError, PlannedOptions};
pub use reload::{
    InvalidOptions, Reloaded, RunningOptions, Scope, are_applied, has_changed, old_daemon_warning,
};
pub use unit::{Daemon, PATH};
pub use validate::{DaemonOptions, Problem};
pub use variable::{is_mentioned, value, value_in, words, words_in};
