//! The daemon, `tcpcheck watch`.
//!
//! [`start`] sets it up, and `event_loop` runs it. Events only change the monitor or the running table. The `cycle` then
//! does the rest: it `adopt`s other programs' edits, plans, and writes. `requests`, [`reload`]
//! and `shutdown` handle the other events. Each remaining module is a part of the daemon that owns its state.

mod adopt;
pub(crate) mod args;
mod checks;
mod cycle;
mod debounce;
mod drains;
pub(crate) mod dry_run;
mod event_loop;
mod local_addresses;
pub(crate) mod reload;
mod requests;
mod rules;
mod save_and_restore;
mod scale_out;
pub(crate) mod served_vips_file;
mod shutdown;
mod source;
pub(crate) mod start;

pub(crate) use event_loop::Daemon;
use event_loop::{ADDRESSES, NAMES, RELAYS, RETRY_DELAY, ROLL, RULES_FILE};
