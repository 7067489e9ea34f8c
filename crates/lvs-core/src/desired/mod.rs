//! Turns a configuration into IPVS services, and computes weights and quorums from the health of the real servers.
//!
//! Weights, quorum and membership are recomputed each time instead of updated incrementally, so they cannot drift.

mod health_and_quorum;
mod health_from_table;
mod service_keys;
mod weights_and_sorry_server;

pub use health_and_quorum::{ServerHealth, ServiceHealth, starts_down};
pub use health_from_table::{serving, table_weights};
pub use service_keys::{Reserved, keys, reserved};
pub(crate) use weights_and_sorry_server::entry_endpoint;
pub use weights_and_sorry_server::{entry, server, service, sorry_weight, table_endpoint, with_all_alive};

#[cfg(test)]
mod tests;
