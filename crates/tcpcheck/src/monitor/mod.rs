//! Tracks the health of every real server, and derives the desired table and the events from it.
//!
//! The monitor does no I/O. `observe` records check outcomes, and `settle` returns the desired services.

mod counterparts;
pub(crate) mod desired_table;
pub(crate) mod drain;
pub(crate) mod event;
pub(crate) mod manual_edits;
pub(crate) mod observe;
pub(crate) mod reload;
pub(crate) mod slow_start;
pub(crate) mod start;
mod state;
pub(crate) mod suspend;
pub(crate) mod suspicion;
pub(crate) mod untried;

pub(crate) use crate::monitor::reload::{CurrentConfig, NextConfig};
pub(crate) use crate::monitor::start::{EngineCommand, SavedState};
pub(crate) use state::{Monitor, MonitoredCheck, Server};

#[cfg(test)]
pub(crate) mod tests;
