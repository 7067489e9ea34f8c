//! Reads and drops the edits that commands have made in the running table, and that the rules file lacks.

use std::time::Duration;

use lvs_core::sys::resolver::System;
use lvs_protocol::running_table::{RunningTable, Store, WriteError};
use lvs_protocol::tcpcheck::{Client, Request};

const SYNC_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the edits as rule lines, including those of the original ipvsadm. The plan reports an unreadable table.
pub(crate) fn read() -> Vec<String> {
    let Ok(Some(running)) = Store::read_existing() else { return Vec::new() };
    // This fails if the daemon is stopped, and the stored table is then the latest one.
    _ = Client { socket: running.socket, timeout: SYNC_TIMEOUT }.send(&Request::SyncRules);

    let Ok(Some(mut running)) = Store::read_existing() else { return Vec::new() };
    running.detect_save(&System);
    running.unsaved_edits().iter().map(ToString::to_string).collect()
}

/// Gives the running table the rules of the loaded file. The daemon applies them before it responds to its next request.
pub(crate) fn drop_all() -> Result<(), WriteError> {
    Store::create()?.edit(RunningTable::drop_unsaved_edits)
}
