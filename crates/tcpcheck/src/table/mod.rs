//! The kernel's IPVS table, as managed with `--ipvs`.
//!
//! `wanted` builds it from the monitor and the `host_state`. `resync` writes and resyncs it, [`reconcile`] computes the
//! operations, and [`debounce`] batches them. [`state_file`] preserves state across restarts, and [`backup_only`] disables
//! forwarding until vrrpd is master.

pub(crate) mod backup_only;
pub(crate) mod debounce;
mod host_state;
mod keep_sh_slots;
mod presence;
mod read_host_state;
pub(crate) mod reconcile;
mod resync;
pub(crate) mod scheduler_probe;
pub(crate) mod state_file;
mod wanted;
mod writer;
pub(crate) mod zero_before_delete;

pub(crate) use host_state::HostState;
pub(crate) use resync::KernelTable;
pub(crate) use wanted::WantedTable;
pub(crate) use writer::Writer;
