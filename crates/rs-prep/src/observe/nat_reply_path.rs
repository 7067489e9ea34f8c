//! Finds out whether the replies of a NAT real server go through a director.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use lvs_core::addr::Family;
use lvs_core::sys::rtnl::Flow;
use lvs_core::sys::socket::tcp;

use super::gateway_arp_query::Gateways;
use super::route_lookups::{Router, distant};
use crate::cluster::nat_role::NatRole;
use crate::host::HostState;
use crate::host::kernel::{Kernel, RouteLookup};

const ATTEMPTS: usize = 3;
const TIMEOUT: Duration = Duration::from_millis(300);

/// The gateway through which a NAT real server replies to clients on remote networks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NextHop {
    /// There is no route, or it has no gateway.
    Missing,
    /// The gateway is an address that fails over with the VIP, or this host is itself a director.
    Floating,
    /// The gateway is a fixed address of the director that currently holds the VIP.
    Director(IpAddr),
    /// The gateway is a host that does not hold the VIP.
    Other(IpAddr),
    Unknown(IpAddr),
    /// The gateway does not matter: the director rewrites the source address (SNAT), so replies are addressed to it.
    Translated,
}

/// The path of the replies from one address of this host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ReplyPath {
    pub rip: IpAddr,
    pub next_hop: NextHop,
}

impl ReplyPath {
    /// Returns a message for the list of skipped checks if it is unknown whether the gateway is the director.
    pub(crate) fn not_checked(&self) -> Option<String> {
        let NextHop::Unknown(gateway) = self.next_hop else { return None };
        Some(format!(
            "nat-gateway: cannot tell whether {gateway} is the director; run 'rs-prep probe' on the master"
        ))
    }
}

pub(super) fn reply_paths(kernel: &mut Kernel, host: &HostState, role: &NatRole) -> Vec<ReplyPath> {
    let rips: BTreeSet<_> = role.services.iter().map(|(_, endpoint)| endpoint.addr).collect();
    let mut paths: Vec<_> =
        rips.into_iter().map(|rip| ReplyPath { rip, next_hop: next_hop(kernel, host, role, rip) }).collect();
    let bypasses = |path: &ReplyPath| {
        matches!(path.next_hop, NextHop::Missing | NextHop::Other(_) | NextHop::Unknown(_))
    };
    if paths.iter().any(bypasses) && is_served_through_vip(host, role) {
        paths.iter_mut().filter(|path| bypasses(path)).for_each(|path| path.next_hop = NextHop::Translated);
    }
    paths
}

/// Returns true if this host is served as a client of its own service. Without SNAT it is not, because the real
/// server's reply would bypass the director. Several attempts make the director try several real servers.
fn is_served_through_vip(host: &HostState, role: &NatRole) -> bool {
    let service = role.tcp_service.filter(|service| host.addresses_of(service.addr).next().is_none());
    service.is_some_and(|service| (0..ATTEMPTS).all(|_| tcp::probe(service, TIMEOUT).is_ok()))
}

fn next_hop(kernel: &mut Kernel, host: &HostState, role: &NatRole, rip: IpAddr) -> NextHop {
    if role.vips.iter().any(|vip| host.answers_for(*vip)) {
        return NextHop::Floating;
    }
    let flow = Flow { to: distant(host, Family::of(rip)), from: Some(rip), on: None };
    let RouteLookup::Routed { link, gateway: Some(gateway) } = kernel.route_lookup(&flow) else {
        return NextHop::Missing;
    };
    if role.floating.contains(&gateway) || role.vips.contains(&gateway) {
        return NextHop::Floating;
    }
    let Some(director) = director_address(host, role, rip) else {
        return NextHop::Unknown(gateway);
    };
    let device = host.nics.iter().find(|nic| Some(nic.index) == link).map_or("", |nic| &nic.name);
    // A floating address on this network is the intended gateway, whether or not it can be queried.
    let is_intended_gateway = is_on_network_of(host, rip, director) && !role.vips.contains(&director);
    match gateway_holds(host, Router { device, gateway }, director) {
        Some(true) => NextHop::Director(gateway),
        Some(false) => NextHop::Other(gateway),
        None if is_intended_gateway => NextHop::Other(gateway),
        None => NextHop::Unknown(gateway),
    }
}

/// Returns an address for which the director answers: the floating address on the network of `rip`, or else a VIP.
fn director_address(host: &HostState, role: &NatRole, rip: IpAddr) -> Option<IpAddr> {
    if let Some(floating) = role.floating.iter().find(|addr| is_on_network_of(host, rip, **addr)) {
        return Some(*floating);
    }
    role.vips.iter().copied().find(|vip| vip.is_ipv4() == rip.is_ipv4())
}

fn is_on_network_of(host: &HostState, rip: IpAddr, addr: IpAddr) -> bool {
    host.addresses_of(rip).any(|own| own.prefix.contains(addr))
}

/// Returns whether the gateway is the host that answers for `addr`, or `None` if either cannot be resolved.
fn gateway_holds(host: &HostState, router: Router<'_>, addr: IpAddr) -> Option<bool> {
    let mut found = Gateways::default();
    found.identify(host, router, &[addr]);
    if !found.directors.is_empty() {
        return Some(true);
    }
    if found.unknown.is_empty() { Some(false) } else { None }
}
