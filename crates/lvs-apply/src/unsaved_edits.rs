//! Reads and drops the edits that commands have made in the running table, and that the rules file lacks.

use std::time::Duration;

use lvs_core::conf;
use lvs_core::sys::resolver::Lookups;
use lvs_core::table_file::TableFile;
use lvs_protocol::running_table::{RunningTable, Store, WriteError};
use lvs_protocol::tcpcheck::{Client, Request};

const SYNC_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the edits as rule lines, including those of the original ipvsadm. The plan reports an unreadable table.
pub(crate) fn read() -> Vec<String> {
    let Some(running) = running_table() else { return Vec::new() };
    running.unsaved_edits().iter().map(ToString::to_string).collect()
}

/// Like [`read`], for the edits that the table of the file `rules` lacks.
pub(crate) fn missing_from(rules: &[u8]) -> Vec<String> {
    let Some(running) = running_table().filter(RunningTable::has_unsaved_edits) else { return Vec::new() };
    let in_file = TableFile::parse(&running.file, &conf::decode(rules), &Lookups::cached()).table;
    running.edits_missing_from(&in_file).iter().map(ToString::to_string).collect()
}

/// Returns true if the installed rules file has no change for whose sake a reload would drop the edits.
pub(crate) fn survive_reload() -> bool {
    let Some(running) = running_table() else { return true };
    running.read_file(&Lookups::cached()).is_some_and(|in_file| running.is_loaded(&in_file))
}

/// Returns the running table. If it has unsaved edits, it gets the addresses that a reload would give it.
fn running_table() -> Option<RunningTable> {
    let socket = Store::read_existing().ok()??.socket;
    // This fails if the daemon is stopped, and the stored table is then the latest one.
    _ = Client { socket, timeout: SYNC_TIMEOUT }.send(&Request::SyncRules);

    let mut running = Store::read_existing().ok()??;
    let names = Lookups::cached();
    running.detect_save(&names);

    if running.has_unsaved_edits() && !running.hosts().is_empty() {
        if let Some(in_file) = running.read_file(&names) {
            running.follow_hosts(&in_file, &names.hosts());
        }
    }
    Some(running)
}

/// Gives the running table the rules of the loaded file. The daemon applies them before it responds to its next request.
pub(crate) fn drop_all() -> Result<(), WriteError> {
    Store::create()?.edit(RunningTable::drop_unsaved_edits)
}
