//! Formats the names of virtual and real servers, for display and in keepalived's format for FIFOs and email.

use lvs_core::addr::Endpoint;
use lvs_core::conf::Config;
use lvs_core::conf::model::{GroupEntry, ServerGroup, Target, VirtualServer};
use lvs_core::ipvs::table::{Forward, Protocol};
use lvs_protocol::tcpcheck::ServiceName;

/// Returns the unique display name of a virtual server.
pub(crate) fn name(vs: &VirtualServer) -> String {
    ServiceName::of(vs).to_string()
}

/// Returns a virtual server's name in keepalived's format: `[10.0.0.1]:tcp:443`, `FWM 7`, `[web]:0`.
pub(crate) fn service(vs: &VirtualServer) -> String {
    match &*vs.target {
        Target::Addr(vip) => bracketed(vip, &protocol_name(*vs.protocol)),
        Target::Mark(mark) => format!("FWM {mark}"),
        Target::Group(group) => format!("[{group}]:0"),
    }
}

/// Returns a real server's name in keepalived's format: `[10.0.0.11]:tcp:443`, or `[10.0.0.11]:none:0` in a fwmark service,
/// where only NAT has a port.
pub(crate) fn server(config: &Config, vs: &VirtualServer, endpoint: &Endpoint) -> String {
    if is_fwmark(config, vs) {
        let real = vs.real_servers.iter().find(|server| *server.endpoint == *endpoint);
        let is_nat = real.map_or(*vs.forward, |server| *server.forward) == Forward::Masq;
        return bracketed(&Endpoint { port: if is_nat { endpoint.port } else { 0 }, ..*endpoint }, "none");
    }
    bracketed(endpoint, &protocol_name(*vs.protocol))
}

fn is_fwmark(config: &Config, vs: &VirtualServer) -> bool {
    let marks = |g: &ServerGroup| g.entries.iter().all(|e| matches!(**e, GroupEntry::Mark { .. }));
    match &*vs.target {
        Target::Addr(_) => false,
        Target::Mark(_) => true,
        Target::Group(name) => config.server_groups.iter().find(|g| *g.name == *name).is_some_and(marks),
    }
}

fn protocol_name(protocol: Protocol) -> String {
    protocol.to_string().to_lowercase()
}

/// Formats `[ADDRESS]:PROTOCOL:PORT`. keepalived uses the brackets for IPv4 too.
fn bracketed(endpoint: &Endpoint, protocol: &str) -> String {
    format!("[{}]:{protocol}:{}", endpoint.addr, endpoint.port)
}
