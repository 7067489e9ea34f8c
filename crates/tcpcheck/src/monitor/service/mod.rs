//! The last stage of the monitor: the decisions that need all servers of a service.

mod capacity;
pub(super) mod deferred_mh_services;
pub(crate) mod divert_suspects;
pub(crate) mod manual_edits;
pub(crate) mod quiescent;
pub(super) mod services;
mod settle;
pub(super) mod virtual_server;
