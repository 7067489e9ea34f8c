//! A VRRP instance on this host: its configuration, state machine, trackers, statistics and pending work.

pub mod advert_admission;
pub(crate) mod log_messages;
mod runtime_state;
pub mod stats;
pub mod step_queue;

pub use runtime_state::{Deadlines, Instance, OwnerId, configured_specs, select};
