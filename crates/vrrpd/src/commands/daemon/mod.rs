//! The command line of the daemon itself: its options, their validation, and the start.

pub(super) mod cleanup;
mod option_notes;
pub(super) mod single_router;
pub(super) mod start;
mod validate_options;
