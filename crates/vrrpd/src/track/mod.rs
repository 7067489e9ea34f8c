//! Tracking: scripts, files, processes, interfaces and BFD sessions that change an instance's priority or put it into FAULT.
//!
//! [`watch`] does the I/O. The other modules are pure, and [`TrackedPriority`] combines the results for one instance.

mod ability;
pub(crate) mod priority;
pub mod process_rules;
pub mod script_rules;
mod state;
pub mod watch;

pub use ability::Setup;
pub use lvs_protocol::vrrpd::TrackerKind as Kind;
pub use priority::{Effect, Entry, TrackedPriority};
pub use state::TrackState;
