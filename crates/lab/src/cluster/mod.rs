//! Plans ([`plan()`]) and builds ([`build`]) the cluster that an arbitrary keepalived.conf describes.
//!
//! Missing details are assumed, and features that the lab cannot provide are omitted. [`Plan::notes`] lists both.

pub mod adapt_config;
mod backup_config;
pub mod build;
pub mod config_ids;
pub mod downtime_limits;
pub mod edit_user_config;
mod model;
mod networks;
mod plan;
mod real_servers;
mod statement_spans;
mod tested_services;
#[cfg(test)]
mod tests;

pub use model::{Backend, Director, Holder, Machine, MarkRule, Plan, Server, Service};
pub use plan::plan;
