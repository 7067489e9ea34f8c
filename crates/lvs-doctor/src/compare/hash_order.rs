//! Compares the order of the real servers in the kernels, which decides where a hashing scheduler sends a client.
//!
//! Directors with equal files differ in it after ordinary events, such as a reboot, so a difference is a note.

use lvs_protocol::vrrpd::State;

use super::Node;
use crate::report::Severity::Note;
use crate::report::{Code, Problems};

/// Compares each director with a master, whose order must stay because its clients depend on it.
pub(super) fn compare(nodes: &[Node<'_>], found: &mut Problems) {
    let reporting: Vec<_> = nodes.iter().filter(|node| !node.state.hash_order.is_empty()).collect();
    let master =
        reporting.iter().find(|node| node.state.states.values().any(|state| *state == State::Master));
    let Some(reference) = master.or(reporting.first()) else { return };

    for node in &reporting {
        for (service, wanted) in &reference.state.hash_order {
            let Some(actual) = node.state.hash_order.get(service) else { continue };
            if has_same_order(wanted, actual) || found.has(&Code::ServiceDiffers, service) {
                continue;
            }

            let cause = format!(
                "{service}: the kernels of {} and {} have the real servers in different orders, so they hash \
                 clients to different servers",
                reference.host, node.host
            );
            let fix = format!(
                "on {}, while it has no clients: run 'tcpcheck drain SERVER --now' and 'tcpcheck resume SERVER' \
                 for one server at a time, in this order: {}",
                node.host,
                wanted.join(" ")
            );
            found.add(Note, Code::ServiceDiffers, service, &cause, &fix);
        }
    }
}

/// Ignores a server that only one list has, because the directors do not remove a failed one at the same moment.
fn has_same_order(a: &[String], b: &[String]) -> bool {
    let shared = a.iter().filter(|server| b.contains(server));
    shared.eq(b.iter().filter(|server| a.contains(server)))
}
