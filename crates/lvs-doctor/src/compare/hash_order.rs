//! Compares the order of the real servers in the kernels, which decides where a hashing scheduler sends a client.
//!
//! Directors with equal files differ in it after ordinary events, such as a reboot, so a difference is a note.

use lvs_core::addr::Endpoint;
use lvs_protocol::vrrpd::State;

use super::Node;
use crate::report::Severity::Note;
use crate::report::{Code, Problems};

/// How much a different order changes the clients' servers in a failover.
enum Sensitivity {
    /// `mh` moves almost no client, and synchronized persistence templates take precedence over any hash.
    Negligible,
    /// `sh` can move every client, and `mh` can replace it.
    Avoidable,
    /// No other scheduler is known to suit the service. For example, only `dh` hashes the destination.
    Inherent,
}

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
            let fix = match sensitivity(service, [reference, node]) {
                Sensitivity::Negligible => continue,
                Sensitivity::Avoidable => format!(
                    "use the scheduler mh, or persistence (-p) with connection sync; or {}",
                    sorting(node, wanted).unwrap_or_else(|| reordering(node, wanted))
                ),
                Sensitivity::Inherent => reordering(node, wanted),
            };

            let cause = format!(
                "{service}: the kernels of {} and {} have the real servers in different orders, so they hash \
                 clients to different servers",
                reference.host, node.host
            );
            found.add(Note, Code::ServiceDiffers, service, &cause, &fix);
        }
    }
}

/// Returns the steps that sort an `sh` service of a rules file, in which the daemon adds each server by its address.
fn sorting(node: &Node<'_>, servers: &[String]) -> Option<String> {
    node.state.rules_file.as_ref()?;
    let lowest = servers.iter().min_by_key(|server| server.parse::<Endpoint>().ok())?;
    Some(format!("on each director, when clients may move: {}", add_again(lowest)))
}

/// Returns the steps that give any other service the `wanted` order.
fn reordering(node: &Node<'_>, wanted: &[String]) -> String {
    format!(
        "on {}, while it has no clients: {} for one server at a time, in this order: {}",
        node.host,
        add_again("SERVER"),
        wanted.join(" ")
    )
}

fn add_again(server: &str) -> String {
    format!("run 'tcpcheck drain {server} --now' and 'tcpcheck resume {server}'")
}

/// Returns how much the order matters for a service.
fn sensitivity(name: &str, nodes: [&Node<'_>; 2]) -> Sensitivity {
    let Some(service) = nodes[0].setup.services.get(name) else { return Sensitivity::Inherent };
    let is_persistent = service.keywords.get("persistence_timeout").is_some_and(|seconds| seconds != "0");
    if is_persistent && nodes.iter().all(|node| node.setup.sync.is_some()) {
        return Sensitivity::Negligible;
    }

    match service.keywords.get("lb_algo").map(String::as_str) {
        Some("mh") => Sensitivity::Negligible,
        Some("sh") => Sensitivity::Avoidable,
        _ => Sensitivity::Inherent,
    }
}

/// Ignores a server that only one list has, because the directors do not remove a failed one at the same moment.
fn has_same_order(a: &[String], b: &[String]) -> bool {
    let shared = a.iter().filter(|server| b.contains(server));
    shared.eq(b.iter().filter(|server| a.contains(server)))
}
