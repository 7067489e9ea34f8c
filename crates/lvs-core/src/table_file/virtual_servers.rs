//! Converts the services of a table to the virtual servers of a configuration.

use crate::addr::Endpoint;
use crate::conf::At;
use crate::conf::model::{RealServer, Target, VirtualServer};
use crate::ipvs::table::{Forward, Server, Service, ServiceEntry, ServiceKey};

/// A real server with direct routing or a tunnel whose port differs from its service's.
#[derive(Debug, thiserror::Error)]
#[error("real server {1} of {0}: keepalived.conf cannot express another port than {port} without NAT", port = .0.port())]
pub struct PortWithoutNat(ServiceKey, Endpoint);

/// Returns the virtual server, without health checks, that produces this service.
///
/// # Errors
/// Fails if a configuration cannot express the port of a real server.
pub fn virtual_server(key: &ServiceKey, entry: &ServiceEntry) -> Result<VirtualServer, PortWithoutNat> {
    for (endpoint, server) in &entry.servers {
        if server.forward != Forward::Masq && endpoint.port != key.port() {
            return Err(PortWithoutNat(*key, *endpoint));
        }
    }
    Ok(with_any_ports(key, entry))
}

/// Returns a virtual server for this service, with default settings and no real servers.
pub(super) fn without_settings(key: &ServiceKey) -> VirtualServer {
    let target = match *key {
        ServiceKey::Addr { vip, .. } => Target::Addr(vip),
        ServiceKey::Mark { mark, .. } => Target::Mark(mark),
    };
    let mut out = VirtualServer::new(At::assumed(target));
    (out.family, out.mark_family) = (key.family(), key.family());
    if let ServiceKey::Addr { protocol, .. } = *key {
        out.protocol = At::assumed(protocol);
    }
    out
}

/// Like [`virtual_server`], for a virtual server that is not going to be written as a keepalived.conf.
pub(super) fn with_any_ports(key: &ServiceKey, entry: &ServiceEntry) -> VirtualServer {
    let service = &entry.service;
    let mut out = without_settings(key);
    out.scheduler = At::assumed(service.scheduler.clone());
    out.flags = At::assumed(service.flags);
    out.engine = service.engine.clone().map(At::assumed);
    out.persistence = service.persistence.map(At::assumed);
    let mask = service.persistence.map(|_| service.netmask);
    out.granularity = At::assumed(mask.unwrap_or(Service::default_netmask(key.family())));
    // The first server's method becomes the default. Other servers get their own line if they differ.
    out.forward = At::assumed(entry.servers.values().next().map_or(Forward::Route, |s| s.forward));
    out.real_servers = entry.servers.iter().map(real_server).collect();
    out
}

fn real_server((&endpoint, server): (&Endpoint, &Server)) -> RealServer {
    RealServer {
        weight: At::assumed(server.weight),
        upper: At::assumed(server.upper),
        lower: At::assumed(server.lower),
        ..RealServer::new(endpoint, server.forward)
    }
}
