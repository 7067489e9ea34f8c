//! The kernel's IPVS state as plain values, with request encoding ([`wire::encode`]), response decoding
//! ([`wire::decode`]) and error messages (`error_messages`).

pub mod connection;
pub(crate) mod error_messages;
#[cfg(feature = "testing")]
pub mod fake;
mod interface;
pub mod load;
pub mod op_list;
pub mod plan;
pub mod proc_ip_vs;
pub mod scheduler;
mod state;
pub mod sysctl_advice;
pub mod table;
pub mod wire;

pub use interface::{Ipvs, IpvsError};
pub use state::{Info, ServerState, ServiceState, Stats, table};

#[cfg(test)]
mod tests;
