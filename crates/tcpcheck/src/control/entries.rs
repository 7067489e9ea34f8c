//! The `entries` request of the control socket.

use lvs_core::ipvs::plan::Op;
use lvs_protocol::tcpcheck::Drained;

use crate::monitor::Monitor;

/// Lists the IPVS table entries of a real server, each as the rule line that would delete it. This is the response to `entries`.
pub(crate) fn format_entries(monitor: &Monitor, server: Drained) -> String {
    monitor
        .services
        .table_entries(server)
        .map(|(key, endpoint)| format!("{}\n", Op::DelServer(key, endpoint)))
        .collect()
}
