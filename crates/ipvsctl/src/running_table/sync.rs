//! Notifies the daemon of the running table.

use std::path::Path;
use std::time::Duration;

use lvs_protocol::running_table::RunningTable;
use lvs_protocol::tcpcheck::{Client, Request};

/// How long to wait for the daemon's response. A daemon that was too busy to respond still finds the edit.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(500);

/// Makes the daemon apply the stored edits soon, or if there are none, store those of other programs now.
pub(super) fn request_sync(running: &RunningTable) {
    send(&running.socket, &Request::SyncRules);
}

/// Lets the daemon turn off the sysctl with which a deletion ends connections, because a script may undo it at once.
pub(super) fn announce_deletion(socket: &Path) {
    send(socket, &Request::Deleting);
}

fn send(socket: &Path, request: &Request) {
    let daemon = Client { socket: socket.to_owned(), timeout: RESPONSE_TIMEOUT };
    // A stopped daemon reads the running table when it starts.
    let _ = daemon.send(request);
}
