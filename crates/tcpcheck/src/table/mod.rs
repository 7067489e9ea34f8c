//! The kernel's IPVS table, as managed with `--ipvs`.
//!
//! `resync` writes and resyncs it, [`reconcile`] computes the operations, and [`debounce`] batches them. [`state_file`]
//! preserves state across restarts, and [`backup_only`] disables forwarding until vrrpd is master.

pub(crate) mod backup_only;
mod competing_programs;
pub(crate) mod debounce;
pub(crate) mod keep_sh_slots;
pub(crate) mod reconcile;
mod resync;
pub(crate) mod state_file;

pub(crate) use resync::KernelTable;
