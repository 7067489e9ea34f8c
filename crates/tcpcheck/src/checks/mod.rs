//! The health checks, with one module per check type.
//!
//! [`Task`] lists the types. `up_down_state` decides from the outcomes whether a server is up, and `schedule` defines the timing.

pub(crate) mod attempt_history;
pub(crate) mod bfd;
mod check_types;
pub mod datagram;
pub(crate) mod file;
pub(crate) mod hold_down;
pub mod http;
pub(crate) mod latency_histogram;
pub(crate) mod misc;
pub(crate) mod outcome;
pub(crate) mod ping;
mod read_available;
pub(crate) mod response_times;
pub(crate) mod schedule;
pub mod smtp;
pub(crate) mod tcp_attempt;
pub(crate) mod up_down_state;
pub(crate) mod via_vip;

pub use check_types::{Task, VipCheck};
pub use misc::MiscCheck;
