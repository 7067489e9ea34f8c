//! Connects `--announce` to the event loop. What it changes on the host is in [`crate::scale_out`].

mod announce_timing;
pub(super) mod sync_daemons;
