//! Recognizes an edit that takes out the server which tcpcheck keeps as a service's last one.
//!
//! All servers of such a service are shown as down, so nothing tells the admin that this one has every client.

use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::ServiceKey;
use lvs_protocol::running_table::Editor;
use lvs_protocol::tcpcheck::{Client, Server, ServiceName};

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Returns the warning to print once `op` is applied, if it takes out the last server. Call it before the change.
pub(super) fn last_server_warning(editor: &Editor, op: &Op) -> Option<String> {
    let (service, server) = match *op {
        Op::DelServer(service, server) => (service, server),
        Op::EditServer(service, server, ref settings) if settings.weight == 0 => (service, server),
        _ => return None,
    };
    // This rules out most edits without a request to the daemon.
    if !editor.owns(op) || editor.has_other_server(service, server) || !is_kept_alone(service, server) {
        return None;
    }
    Some(format!(
        "warning: {server} had all clients of {service}, because every server fails its checks; they are refused now\n\
         help: undo this change, or repair a server; see 'tcpcheck status'"
    ))
}

fn is_kept_alone(service: ServiceKey, server: Endpoint) -> bool {
    let name = ServiceName::Single(service).to_string();
    let gets_clients = |server: &&Server| (server.up || server.kept) && server.weight > 0 && !server.drained;
    for status in Client::all(RESPONSE_TIMEOUT).filter_map(|daemon| daemon.status().ok()) {
        let Some(service) = status.services.iter().find(|service| service.name == name) else { continue };
        let serving: Vec<_> = service.servers.iter().filter(gets_clients).collect();
        return matches!(serving[..], [last] if last.kept && last.address.parse() == Ok(server));
    }
    false
}
