//! Handles virtual servers and real servers that are defined twice.

use std::collections::HashMap;

use crate::addr::Endpoint;
use crate::conf::findings::Findings;
use crate::conf::model::{Config, GroupEntry, RealServer, Target, VirtualServer};

/// Merges a duplicate block. The kernel has one service for both, and keepalived adds all their real servers to it.
pub(super) fn merge(findings: &mut Findings, first: &mut VirtualServer, second: VirtualServer) {
    let message = "this virtual server is already defined; its real servers are added to the first block, and its settings have no effect";
    findings
        .warning("duplicate-service", second.target.place, message.to_owned())
        .help("put its real servers into the first block")
        .related_location("first here", first.target.place);
    first.real_servers.extend(second.real_servers);
    drop_duplicate_real_servers(findings, &mut first.real_servers);
}

/// Warns about group addresses that also have their own virtual server. Only the first block's real servers are used.
pub(super) fn warn_shared_services(findings: &mut Findings, config: &Config) {
    let own = config.virtual_servers.iter().filter_map(|vs| match &*vs.target {
        Target::Addr(e) => Some(((*e, *vs.protocol), vs.target.place)),
        _ => None,
    });
    let own: HashMap<_, _> = own.collect();
    let groups: HashMap<_, _> = config.server_groups.iter().map(|g| (&*g.name, &g.entries)).collect();
    for vs in &config.virtual_servers {
        let Target::Group(name) = &*vs.target else { continue };
        for entry in groups.get(name).copied().into_iter().flatten() {
            let GroupEntry::Range { port, .. } = **entry else { continue };
            let mut services = entry.addresses().map(|addr| Endpoint { addr, port });
            let Some((at, other)) = services.find_map(|e| Some((e, own.get(&(e, *vs.protocol))?))) else {
                continue;
            };
            let message = format!(
                "{at} has two virtual servers: only the first is used, whereas keepalived merges their real servers"
            );
            let help = "take the address out of the group, or write all real servers into the first block";
            findings
                .warning("shared-service", entry.place, message)
                .help(help)
                .related_location("the other one", *other);
        }
    }
}

/// Drops real servers that are listed twice.
pub(in crate::conf) fn drop_duplicate_real_servers(findings: &mut Findings, servers: &mut Vec<RealServer>) {
    let mut seen = HashMap::with_capacity(servers.len());
    servers.retain(|rs| match seen.get(&rs.endpoint.value) {
        None => {
            seen.insert(rs.endpoint.value, rs.endpoint.place);
            true
        }
        Some(first) => {
            let message =
                format!("real_server {} is listed twice; the second is left out", rs.endpoint.value);
            findings
                .warning("duplicate-server", rs.endpoint.place, message)
                .related_location("first here", *first);
            false
        }
    });
}
