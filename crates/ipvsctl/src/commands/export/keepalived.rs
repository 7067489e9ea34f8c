//! Formats a table as the virtual_server blocks of a keepalived.conf.

use lvs_core::addr::Endpoint;
use lvs_core::conf::model::{RealServer, Target, VirtualServer};
use lvs_core::conf::{At, print};
use lvs_core::ipvs::table::{Forward, Server, Service, ServiceEntry, ServiceKey, Table};

/// A table that cannot be written in the requested format.
#[derive(Debug, thiserror::Error)]
pub(super) enum ExportError {
    #[error("real server {1} of {0}: keepalived.conf cannot express another port than {port} without NAT", port = .0.port())]
    PortWithoutNat(ServiceKey, Endpoint),
    #[error(transparent)]
    Json(#[from] serde_json::Error),
}

/// The output for an empty table. An empty file would look truncated.
const NONE: &str = "global_defs {\n}\n";

pub(super) fn render(table: &Table) -> Result<String, ExportError> {
    if table.services.is_empty() {
        return Ok(NONE.to_owned());
    }
    let blocks = table.services.iter().map(|(key, entry)| Ok(print::virtual_server(&block(key, entry)?)));
    blocks.collect::<Result<Vec<String>, ExportError>>().map(|blocks| blocks.join("\n"))
}

fn block(key: &ServiceKey, entry: &ServiceEntry) -> Result<VirtualServer, ExportError> {
    let service = &entry.service;
    let target = match *key {
        ServiceKey::Addr { vip, .. } => Target::Addr(vip),
        ServiceKey::Mark { mark, .. } => Target::Mark(mark),
    };
    let mut out = VirtualServer::new(At::assumed(target));
    (out.family, out.mark_family) = (key.family(), key.family());
    if let ServiceKey::Addr { protocol, .. } = *key {
        out.protocol = At::assumed(protocol);
    }
    out.scheduler = At::assumed(service.scheduler.clone());
    out.flags = At::assumed(service.flags);
    out.engine = service.engine.clone().map(At::assumed);
    out.persistence = service.persistence.map(At::assumed);
    let mask = service.persistence.map(|_| service.netmask);
    out.granularity = At::assumed(mask.unwrap_or(Service::default_netmask(key.family())));
    // The first server's method becomes the default. Other servers get their own line if they differ.
    out.forward = At::assumed(entry.servers.values().next().map_or(Forward::Route, |s| s.forward));
    let servers = entry.servers.iter().map(|(endpoint, server)| real_server(key, *endpoint, server));
    out.real_servers = servers.collect::<Result<_, _>>()?;
    Ok(out)
}

fn real_server(key: &ServiceKey, endpoint: Endpoint, server: &Server) -> Result<RealServer, ExportError> {
    let port = key.port();
    if server.forward != Forward::Masq && endpoint.port != port {
        return Err(ExportError::PortWithoutNat(*key, endpoint));
    }
    Ok(RealServer {
        weight: At::assumed(server.weight),
        upper: At::assumed(server.upper),
        lower: At::assumed(server.lower),
        ..RealServer::new(endpoint, server.forward)
    })
}
