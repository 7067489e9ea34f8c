//! Warns when a copy of the kernel's table turns a failure or a drain into an edit of the running table.
//!
//! `list --json` shows the kernel's table, in which a failed server is missing and a drained one has weight 0.

use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::Server;
use lvs_protocol::running_table::Store;

use crate::output::print_error;

/// The number of changes that get a line of their own.
const MAX_LISTED_CHANGES: usize = 20;

/// Prints a warning if `ops`, which came from JSON, delete a server that is down or drained, or give it weight 0.
pub(super) fn warn_about_withheld_servers(ops: impl Iterator<Item = Op>) {
    let Ok(Some(store)) = Store::existing() else { return };
    let Ok(withheld) = store.read_withheld() else { return };
    let mut lines = Vec::new();
    for op in ops {
        let (Op::DelServer(service, server) | Op::EditServer(service, server, Server { weight: 0, .. })) = op
        else {
            continue;
        };
        if withheld.contains(&service, server) && lines.len() < MAX_LISTED_CHANGES {
            lines
                .push(format!("warning: {server} is only down or drained, but will not return after '{op}'"));
        }
    }
    if !lines.is_empty() {
        lines.push(
            "'list --json' shows only the kernel's table; copy the running table with 'ipvsctl -Sn'"
                .to_owned(),
        );
    }
    for line in lines {
        print_error("ipvsctl", line);
    }
}
