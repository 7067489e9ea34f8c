//! The kernel's IPVS table, as managed with `--ipvs`.
//!
//! `resync` writes and resyncs it, [`reconcile`] computes the operations, and [`debounce`] batches them. [`state_file`]
//! preserves state across restarts, and [`backup_only`] disables forwarding until vrrpd is master.

pub(crate) mod backup_only;
pub(crate) mod debounce;
pub(crate) mod keep_connections;
mod keep_sh_slots;
pub(crate) mod reconcile;
mod resync;
pub(crate) mod state_file;

use lvs_core::ipvs::table::Table;
pub(crate) use resync::KernelTable;

use crate::monitor::Monitor;

/// Makes the adjustments for drained servers that depend on the kernel's current table.
pub(crate) fn adapt_to_drains(monitor: &Monitor, want: &mut Table) {
    keep_connections::keep_connections(monitor, want);
    keep_sh_slots::keep_sh_slots(monitor, want);
}
