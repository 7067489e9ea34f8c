//! Tracks the health of every real server, and derives the events from it. [`crate::plan`] derives the table.
//!
//! The monitor does no I/O. `observe` records check outcomes, and `settle` updates the services. Both return
//! their `effects` for the daemon to perform.
//! An outcome passes through three stages: `check`, `server` and `service`. `lifecycle` starts and reloads all three.

pub(crate) mod check;
pub(crate) mod effects;
pub(crate) mod event;
mod lifecycle;
mod server;
pub(crate) mod service;
mod state;

pub(crate) use crate::monitor::lifecycle::initial_state::{EngineCommand, SavedState};
pub(crate) use crate::monitor::lifecycle::reload_carry_over::{CurrentConfig, NextConfig};
pub(crate) use check::check_set::CheckSet;
pub(crate) use check::monitored_check::MonitoredCheck;
pub(crate) use server::real_server::MonitoredServer;
pub(crate) use service::virtual_server::MonitoredService;
pub(crate) use state::Monitor;

#[cfg(test)]
pub(crate) mod tests;
