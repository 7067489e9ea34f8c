//! Notifies the daemon of the running table.

use std::time::Duration;

use lvs_protocol::running_table::RunningTable;
use lvs_protocol::tcpcheck::{Client, Request};

/// How long to wait for the daemon's response. A daemon that was too busy to respond still finds the edit.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(500);

/// Makes the daemon apply the stored edits soon, or if there are none, store those of other programs now.
pub(super) fn request_sync(running: &RunningTable) {
    let daemon = Client { socket: running.socket.clone(), timeout: RESPONSE_TIMEOUT };
    // A stopped daemon reads the running table when it starts.
    let _ = daemon.send(&Request::SyncRules);
}
