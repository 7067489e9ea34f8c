//! The daemon, `tcpcheck watch`.
//!
//! [`start`] sets it up and `event_loop` runs it. [`apply_changes`] carries out the decisions of the monitor, and [`reload`] switches
//! to a new configuration. [`announce_timing`], [`conn_sync`], [`hash_slots`], [`adopt_manual_edits`] and [`passive_detector`] each connect
//! one feature to the event loop.

pub(crate) mod adopt_manual_edits;
pub(crate) mod announce_timing;
pub(crate) mod apply_changes;
pub(crate) mod args;
pub(crate) mod conn_sync;
pub(crate) mod dry_run;
mod event_loop;
pub(crate) mod hash_slots;
pub(crate) mod local_addresses;
pub(crate) mod reload;
pub(crate) mod reload_change_log;
pub(crate) mod served_vips_file;
pub(crate) mod start;

pub(crate) use event_loop::Daemon;
use event_loop::{ADDRESSES, RETRY_DELAY, log_all};
