//! Reads `virtual_server`, with its real servers and health checks, and `virtual_server_group`.

pub(super) mod block;
pub(super) mod group;
mod health_check;
mod http_check;
mod lb_algo_and_persistence;
mod lb_kind;
pub(super) mod real_server;
