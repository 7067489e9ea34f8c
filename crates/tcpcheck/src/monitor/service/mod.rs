//! The last stage of the monitor: the decisions that need all servers of a service, and the table that results from them.

mod capacity;
pub(super) mod deferred_mh_services;
mod desired_table;
pub(crate) mod divert_suspects;
pub(crate) mod grace_period;
pub(crate) mod manual_edits;
pub(crate) mod quiescent;
pub(crate) mod reset_timers;
pub(super) mod services;
pub(super) mod virtual_server;
