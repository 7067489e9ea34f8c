//! The tables that `-S`, `save`, `export`, `diff` and `apply` see. Each combines the running table with the kernel's, which has the
//! services of other programs.

use std::io;

use lvs_core::ipvs::table::Table;
use lvs_core::ipvs::{Ipvs, IpvsError};
use lvs_protocol::running_table::{RunningTable, Store, add_missing};

use super::or_warn;
use super::sync::request_sync;
use crate::error::Failure;

/// Returns the table as the admin has edited it.
pub(crate) fn as_edited(kernel: &mut impl Ipvs) -> Result<Table, IpvsError> {
    let Some(running) = or_warn(read_current()) else { return kernel.read() };
    Ok(combine(running.table(), kernel.read()?))
}

/// Returns the running table alone. Fails if there is none.
pub(crate) fn own_services() -> Result<Table, Failure> {
    match read_current() {
        Ok(Some(running)) => Ok(running.table()),
        Ok(None) => {
            Err(Failure::Refused("--own needs 'tcpcheck watch --rules', which has not run here".to_owned()))
        }
        Err(e) => Err(Failure::Refused(e.to_string())),
    }
}

/// Returns the table from which `apply` would compute its changes towards `want`, without locking it.
pub(crate) fn for_diff(kernel: &mut impl Ipvs, want: &Table) -> Result<Table, IpvsError> {
    match or_warn(read_current()) {
        Some(running) if running.is_editable => Ok(for_apply(running.table(), kernel.read()?, want)),
        // With `--by-vip`, the kernel lacks services on purpose.
        Some(running) => Ok(combine(running.table(), kernel.read()?)),
        None => kernel.read(),
    }
}

/// Returns the table from which `apply` computes its changes towards `want`.
///
/// The kernel may have lost a service while no daemon was running. If it is wanted, it counts as missing, so that it is added
/// again. Otherwise it counts as present, so that `--prune` deletes it from the running table.
pub(super) fn for_apply(mut running: Table, in_kernel: Table, want: &Table) -> Table {
    running
        .services
        .retain(|key, _| in_kernel.services.contains_key(key) || !want.services.contains_key(key));
    combine(running, in_kernel)
}

fn combine(mut running: Table, in_kernel: Table) -> Table {
    add_missing(&mut running, in_kernel);
    running
}

/// Reads the running table, after its daemon has entered the edits of other programs.
pub(crate) fn read_current() -> io::Result<Option<RunningTable>> {
    let Some(mut store) = Store::existing()? else { return Ok(None) };
    let Some(running) = store.read()? else { return Ok(None) };
    request_sync(&running);
    store.read()
}
