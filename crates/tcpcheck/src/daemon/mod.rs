//! The daemon, `tcpcheck watch`.
//!
//! [`start`] sets it up, `event_loop` runs it, and [`apply_changes`] carries out the decisions of the monitor. Each of the other
//! modules handles one kind of event or connects one feature to the event loop.

pub(crate) mod adopt_manual_edits;
pub(crate) mod apply_changes;
pub(crate) mod args;
mod check_outcomes;
mod control_requests;
mod drains;
pub(crate) mod dry_run;
mod event_loop;
pub(crate) mod local_addresses;
pub(crate) mod reload;
mod rules;
mod save_and_restore;
mod scale_out;
pub(crate) mod served_vips_file;
mod shutdown;
pub(crate) mod start;
mod systemd_status;
mod validate_options;

pub(crate) use event_loop::Daemon;
use event_loop::{ADDRESSES, RELAYS, RETRY_DELAY, RULES_FILE};
