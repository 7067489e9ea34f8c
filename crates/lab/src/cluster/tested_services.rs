//! Selects the services that the clients test, one of each kind.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use lvs_core::addr::{Endpoint, Family, Prefix};
use lvs_core::conf::model::{CheckKind, Config, Instance, Target, VirtualServer};
use lvs_core::desired;
use lvs_core::ipvs::table::{Forward, Protocol, ServiceKey};

use super::adapt_config::Notes;
use super::networks::{Networks, is_routable};
use super::plan::client_endpoints;
use super::{Backend, Director, Holder, MarkRule, Service};
use crate::tools::traffic::ClientProtocol;

/// The lab has one CPU, so the clients of more services would distort each other's results.
const MAX_SERVICES: usize = 4;
/// The port to use when the configuration gives none.
pub(super) const PORT: u16 = 80;

/// Chooses the services. A firewall mark gets a VIP of its own.
pub(super) fn services(
    directors: &mut [Director],
    default_interface: &str,
    networks: &mut Networks,
    notes: &mut Notes,
) -> Vec<Service> {
    let config = directors.first().map(|d| d.config.clone()).unwrap_or_default();
    let (mut services, mut kinds) = (Vec::new(), BTreeSet::new());
    let mut untested = 0;
    let keys = desired::keys(&config);
    for (number, (server, keys)) in config.virtual_servers.iter().zip(&keys).enumerate() {
        let kind = kind(server);
        if server.real_servers.is_empty() || services.len() == MAX_SERVICES || !kinds.insert(kind.clone()) {
            untested += usize::from(!server.real_servers.is_empty());
            continue;
        }
        services.extend(match keys.first() {
            Some(ServiceKey::Addr { vip, .. }) => {
                Some(service(number, server, *vip, holder(&config, vip.addr)))
            }
            Some(ServiceKey::Mark { mark, family }) => {
                marked(directors, (number, server), (*mark, *family), default_interface, networks, notes)
            }
            None => None, // another virtual server already defines all of its services
        });
    }
    let served: BTreeSet<IpAddr> = client_endpoints(&keys.concat(), &[]).map(|vip| vip.addr).collect();
    for (number, instance) in config.instances.iter().enumerate() {
        let mut vips = instance.addresses.iter().chain(&instance.excluded).map(|a| a.prefix.addr);
        let Some(vip) = vips.find(|a| is_routable(*a)) else { continue };
        // Next to virtual servers, an extra VIP is a NAT gateway or belongs to another service.
        if served.contains(&vip) || !config.virtual_servers.is_empty() && !services.is_empty() {
            continue;
        }
        if services.len() == MAX_SERVICES || !kinds.insert(instance_kind(instance)) {
            untested += 1;
            continue;
        }
        services.push(Service {
            name: format!("{vip} of {}", *instance.name),
            kind: "an application on the host that holds the VIP".to_owned(),
            address: SocketAddr::new(vip, PORT),
            client_protocol: ClientProtocol::Tcp,
            holder: Holder::Instance(number),
            backend: Backend::Program,
        });
    }
    if untested > 0 {
        notes.insert(format!("{untested} more services of the same kinds are configured but not tested"));
    }
    services
}

/// Returns a key that is equal for instances with the same failover behavior.
fn instance_kind(instance: &Instance) -> String {
    let track = &instance.track;
    let tracked = track.scripts.len() + track.processes.len() > 0;
    format!("{:?} {tracked} {:?}", *instance.advert_interval, instance.interface.as_ref().map(|i| i.as_str()))
}

/// Describes a virtual server, as in `TCP, direct routing, sh, persistent`.
fn kind(server: &VirtualServer) -> String {
    let protocol = match (*server.protocol, client_protocol(server)) {
        (Protocol::Sctp, _) => "SCTP",
        (_, ClientProtocol::Udp) => "UDP",
        _ => "TCP",
    };
    let forward = match *server.forward {
        Forward::Masq => "NAT",
        Forward::Tunnel(_) => "tunnel",
        _ => "direct routing",
    };
    let persistent = if server.persistence.is_some() { ", persistent" } else { "" };
    format!("{protocol}, {forward}, {}{persistent}", *server.scheduler)
}

fn service(number: usize, server: &VirtualServer, vip: Endpoint, holder: Holder) -> Service {
    let servers = server.real_servers.iter().enumerate().filter(|(_, real)| *real.weight > 0);
    Service {
        name: server.target.to_string(),
        kind: kind(server),
        address: SocketAddr::new(vip.addr, if vip.port == 0 { PORT } else { vip.port }),
        client_protocol: client_protocol(server),
        holder,
        backend: Backend::Servers(number, servers.map(|(n, _)| (n, None)).collect()),
    }
}

/// Returns the protocol for a virtual server's clients. Without `protocol TCP` it is UDP, whatever the checks use.
pub(super) fn client_protocol(server: &VirtualServer) -> ClientProtocol {
    let checks = server.real_servers.iter().flat_map(|r| &r.checks);
    let is_udp = |kind: &CheckKind| matches!(kind, CheckKind::Udp(_) | CheckKind::Dns(_));
    let uses_udp = match *server.target {
        Target::Mark(_) => checks.clone().next().is_some() && checks.map(|c| &c.kind).all(is_udp),
        _ => *server.protocol == Protocol::Udp,
    };
    if uses_udp { ClientProtocol::Udp } else { ClientProtocol::Tcp }
}

fn holder(config: &Config, addr: IpAddr) -> Holder {
    let has = |i: &Instance| i.addresses.iter().chain(&i.excluded).any(|a| a.prefix.addr == addr);
    config.instances.iter().position(has).map_or(Holder::First, Holder::Instance)
}

/// Plans a firewall mark service. The configuration does not say which packets are marked, so a VIP and port are chosen.
fn marked(
    directors: &mut [Director],
    (number, server): (usize, &VirtualServer),
    (mark, family): (u32, Family),
    default_interface: &str,
    networks: &mut Networks,
    notes: &mut Notes,
) -> Option<Service> {
    let config = &directors.first()?.config;
    let is_of_family = |a: &IpAddr| Family::of(*a) == family;
    let vips = config.instances.iter().flat_map(|i| &i.addresses).map(|a| a.prefix.addr);
    let held = vips.filter(|a| is_routable(*a)).find(is_of_family);
    let network = networks.iter().map(|n| n.prefix).find(|n: &Prefix| is_of_family(&n.addr))?;
    let vip = held.or_else(|| networks.take(network).map(|p| p.addr))?;
    let interface = networks.of(vip).map_or(default_interface, |n| &n.interface).to_owned();
    // Use a separate port for each virtual server.
    let vip = Endpoint::new(vip, PORT + u16::try_from(number).ok()?);
    let service = service(number, server, vip, holder(config, vip.addr));
    let protocol = if service.client_protocol == ClientProtocol::Udp { Protocol::Udp } else { Protocol::Tcp };
    notes.insert(format!("the firewall sets mark {mark} on packets to {}", service.address));
    for director in directors.iter_mut() {
        director.marks.push(MarkRule { mark, vip, protocol });
    }
    if held.is_none() {
        directors[0].static_vips.insert(vip.addr, interface);
    }
    Some(service)
}
