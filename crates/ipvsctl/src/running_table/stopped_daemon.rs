//! Explains why a server gets no clients although tcpcheck has stopped.
//!
//! The daemon's last verdicts stay in effect, because it may only be restarting. Nothing ends them while it is stopped.

use std::collections::BTreeSet;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::shell::word;
use lvs_protocol::running_table::Editor;

use crate::output::print_error;

/// The number of servers that the warning names.
const MAX_NAMED_SERVERS: usize = 5;

/// Prints a warning if any of `servers` is withheld by a daemon that no longer runs.
pub(super) fn warn_if_withheld(editor: &Editor, servers: impl Iterator<Item = (ServiceKey, Endpoint)>) {
    let mut withheld = BTreeSet::new();
    for (service, server) in servers {
        if editor.withholds(&service, server) {
            withheld.insert(server);
        }
    }
    if withheld.is_empty() || editor.store().has_daemon() {
        return;
    }
    let mut names: Vec<_> = withheld.iter().take(MAX_NAMED_SERVERS).map(Endpoint::to_string).collect();
    if withheld.len() > MAX_NAMED_SERVERS {
        names.push(format!("{} more", withheld.len() - MAX_NAMED_SERVERS));
    }
    let (names, file) = (names.join(", "), word(editor.rules_file()));
    let state = format!("{}.*json", word(&editor.store().stem().to_string_lossy()));
    let text = format!(
        "warning: no clients go to {names}: down or drained when tcpcheck stopped\n\
         start tcpcheck, or go on without it: ipvsctl save && rm {state} && ipvsctl apply {file}"
    );
    print_error("ipvsctl", text);
}
