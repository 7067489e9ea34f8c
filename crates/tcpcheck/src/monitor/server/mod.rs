//! The second stage of the monitor: the state and weight of one real server, from its checks and drains.

mod drained_servers;
mod dynamic_weight;
pub(super) mod real_server;
mod record_outcome;
pub(super) mod slow_start;
pub(super) mod steadiness;
