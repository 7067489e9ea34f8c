//! Split-brain detection: finds another host that answers for an address of a master, and explains why.
//!
//! A master probes for its own addresses with ARP or neighbor discovery. Routers also capture advertisements below the firewall,
//! which shows why two of them do not receive each other. [`Detector`] owns the sockets, the timer and a
//! [`ConflictState`] for each instance.
//!
//! Detection affects the election in two ways, both listed in [`Effect`] and both limited to [repair mode](crate::config::split_brain_mode::Mode::Repair). ARP and neighbor
//! discovery are unauthenticated, so they never change the state of a router. They only add recipients for its own advertisements.

mod advert_evidence;
mod capture_sockets;
mod conflict_state;
mod detector;
mod diagnosis;
mod gateway_check;
mod instance_view;
mod probe_schedule;
mod probes;

pub use capture_sockets::{CapturedAdvert, Observation};
pub use conflict_state::ConflictState;
pub use detector::{Detector, Effect};
pub use diagnosis::Conflict;
