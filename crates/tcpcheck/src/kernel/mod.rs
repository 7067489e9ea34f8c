//! Observes and writes the kernel's IPVS table and the two sysctls that move clients. No other module writes either.
//!
//! [`Kernel`] is the way in. `reconcile` keeps a copy of the table and computes operations, `hash_order` arranges them,
//! and `resync` decides when the whole table is read. `sysctls` sets the sysctls for a plan and for the `deleted` servers.

pub(crate) mod backup_only;
pub(crate) mod competitors;
mod deleted;
mod hash_order;
pub(crate) mod listings;
mod pause;
pub(crate) mod reconcile;
mod resync;
pub(crate) mod scheduler_probe;
mod servers_file;
mod sorting;
pub(crate) mod state_file;
pub(crate) mod sysctls;
mod table;
mod timeouts;
mod write_log;
mod zero_before_delete;

pub(crate) use table::Kernel;
