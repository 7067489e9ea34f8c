//! The single-threaded event loop. [`Daemon`] only routes events: each feature keeps its state and logic in its own module.

mod control_requests;
mod event_loop;
mod host_steps;
mod link_events;
mod receive_adverts;
mod reload;
mod router_actions;
mod safeguards;
mod signals;
mod start;
mod start_error;
mod sync_group_events;
mod track_events;

pub use event_loop::Daemon;
use event_loop::{ProcessState, Wakeup};
pub use start_error::StartError;
pub(crate) use start_error::check_interfaces;
