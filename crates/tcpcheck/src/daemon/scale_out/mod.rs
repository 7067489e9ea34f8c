//! Connects `--announce` to the event loop. What it changes on the host is in [`crate::scale_out`].

pub(super) mod announcement;
mod sync_daemons;
