//! Computes the desired IPVS table from the configuration and the health of the real servers.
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
pub use weights_and_sorry_server::{entries, table_endpoint, with_all_alive};

#[cfg(test)]
mod tests;
