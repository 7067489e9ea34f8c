//! Tracks the health of every real server, and derives the desired table and the events from it.
//!
//! The monitor does no I/O. `observe` records check outcomes, and `settle` returns the desired services.

mod capacity;
mod changed_checks;
pub(crate) mod deferred_mh_services;
pub(crate) mod desired_table;
pub(crate) mod divert_suspects;
pub(crate) mod drained_servers;
mod dynamic_weight;
pub(crate) mod event;
mod failure_times;
pub(crate) mod ha_suspend;
pub(crate) mod initial_state;
pub(crate) mod manual_edits;
pub(crate) mod provisional_checks;
pub(crate) mod quiescent;
mod real_server;
mod record_outcome;
pub(crate) mod reload_carry_over;
mod responses;
mod services;
pub(crate) mod slow_start;
mod spread_checks;
mod standby_checks;
mod startup_events;
mod state;
mod steadiness;
mod vip_probes;
mod virtual_server;

pub(crate) use crate::monitor::initial_state::{EngineCommand, SavedState};
pub(crate) use crate::monitor::reload_carry_over::{CurrentConfig, NextConfig};
pub(crate) use real_server::MonitoredServer;
pub(crate) use state::{Monitor, MonitoredCheck};
pub(crate) use virtual_server::MonitoredService;

#[cfg(test)]
pub(crate) mod tests;
