//! The tables that `-S`, `export`, `diff` and `apply` see. Each combines the running table with the kernel's, which has the
//! services of other programs.

use std::io;

use lvs_core::ipvs::table::Table;
use lvs_core::ipvs::{Ipvs, IpvsError};
use lvs_protocol::running_table::{RunningTable, Store, add_missing};

use super::or_warn;
use super::sync::request_sync;

/// Returns the table as the admin has edited it.
pub(crate) fn as_edited(kernel: &mut impl Ipvs) -> Result<Table, IpvsError> {
    let Some(running) = or_warn(read_current()) else { return kernel.read() };
    let mut table = running.table();
    add_missing(&mut table, kernel.read()?);
    Ok(table)
}

/// Returns the table from which `apply` computes its changes.
pub(super) fn for_apply(mut running: Table, in_kernel: Table) -> Table {
    // `apply` must add a service again that the kernel has lost while no daemon was running.
    running.services.retain(|key, _| in_kernel.services.contains_key(key));
    add_missing(&mut running, in_kernel);
    running
}

/// Reads the running table, after its daemon has entered the edits of other programs.
fn read_current() -> io::Result<Option<RunningTable>> {
    let Some(mut store) = Store::existing()? else { return Ok(None) };
    let Some(running) = store.read()? else { return Ok(None) };
    request_sync(&running);
    store.read()
}
