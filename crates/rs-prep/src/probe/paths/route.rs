//! Finds the interface of a path, and the results that need no probe.

use std::net::IpAddr;

use lvs_core::addr::Family;
use lvs_core::sys::rtnl::{RouteKind, Rtnl};
use lvs_core::sys::sysctl::{self, Key};
use lvs_protocol::paths::{Method, Observation, Path, Transport};
use lvs_protocol::sysctl_command::set_permanently;

use crate::finding::Finding;
use crate::host::{HostState, Nic};
use crate::probe::networks::without_vmac;
use crate::probe::syn_nat_tunnel::{ONE_WAY_PORTS, RoutedServer, UNUSED_PORT};
use crate::probe::targets::ANY_PORT;

/// A path that can be probed, with this host's route to its server.
#[derive(Clone, Copy, Debug)]
pub(super) struct Route<'a> {
    pub path: Path,
    pub device: &'a str,
    pub gateway: Option<IpAddr>,
}

impl Route<'_> {
    pub(super) fn vip(&self) -> IpAddr {
        self.path.target.address.ip()
    }

    pub(super) fn rip(&self) -> IpAddr {
        self.path.server.ip()
    }

    /// Returns the TCP port on which the server must listen, if there is a single one.
    pub(super) fn port(&self) -> Option<u16> {
        let Path { target, server, method } = self.path;
        let is_translated = method == Method::Nat && server.port() != ANY_PORT;
        let port = if is_translated { server.port() } else { target.address.port() };
        (target.protocol == Transport::Tcp && port != ANY_PORT).then_some(port)
    }

    /// Returns the server to probe for NAT or a tunnel.
    pub(super) fn routed_server(&self) -> Option<RoutedServer> {
        let (vip, rip) = (self.vip(), self.rip());
        match (self.path.method, self.port()) {
            (Method::Nat, Some(port)) => Some(RoutedServer::nat(vip, rip, port)),
            (Method::Nat, None) => Some(RoutedServer::nat_replies(vip, rip, self.path.server.port())),
            (Method::Ipip, port) => Some(RoutedServer::tunnel(vip, rip, port.unwrap_or(UNUSED_PORT))),
            (Method::Direct | Method::Gue | Method::Gre, _) => None,
        }
    }
}

/// What this host's own state says about a path.
pub(super) enum Lookup<'a> {
    Probe(Route<'a>),
    Decided(Observation),
}

pub(super) fn look_up<'a>(rtnl: &mut Rtnl, host: &'a HostState, path: Path) -> Lookup<'a> {
    let not_tested = |reason: &str| Lookup::Decided(Observation::NotTested(reason.to_owned()));
    let rip = path.server.ip();
    if matches!(path.method, Method::Gue | Method::Gre) {
        return not_tested("GUE and GRE tunnels cannot be probed");
    }
    if rip.is_ipv4() != path.target.address.is_ipv4() {
        return not_tested("a server of another address family than its VIP cannot be probed");
    }
    let Ok(Some(route)) = rtnl.route_to(rip) else {
        let finding = Finding::error("no-server", &rip, format!("this host has no route to {rip}"))
            .advice("correct the server's address, or add a route to it".to_owned());
        return Lookup::Decided(Observation::Unreachable(finding.report()));
    };
    if route.kind == RouteKind::Local {
        return not_tested("this host cannot probe itself");
    }
    let Some(nic) = host.nics.iter().find(|nic| Some(nic.index) == route.link) else {
        return not_tested("the route to the server has no interface");
    };
    let is_one_way = path.target.protocol == Transport::Udp
        && [path.target.address, path.server].iter().any(|at| ONE_WAY_PORTS.contains(&at.port()));
    if path.method == Method::Nat && !is_one_way && !may_forward(host, nic, Family::of(rip)) {
        return Lookup::Decided(Observation::Fails(forwarding_finding(path, nic).report()));
    }
    Lookup::Probe(Route { path, device: without_vmac(host, nic, rip), gateway: route.gateway })
}

/// Returns false if the kernel certainly drops the replies that arrive on `nic` or on a VMAC.
fn may_forward(host: &HostState, nic: &Nic, family: Family) -> bool {
    let read = |scope, name| sysctl::read(&Key::conf(family, scope, name)).ok().flatten();
    let vmacs = host.nics.iter().filter(|other| other.mac.is_virtual_router());
    vmacs.chain([nic]).any(|nic| match family {
        Family::Inet => read(&nic.name, "forwarding") != Some(0),
        Family::Inet6 => {
            read("all", "forwarding") != Some(0) || read(&nic.name, "force_forwarding") == Some(1)
        }
    })
}

fn forwarding_finding(Path { server, .. }: Path, nic: &Nic) -> Finding {
    let key = if server.is_ipv4() { "net.ipv4.ip_forward" } else { "net.ipv6.conf.all.forwarding" };
    let sentence =
        format!("{server} uses NAT, but IP forwarding is off on {}, so its replies are dropped", nic.name);
    Finding::error("forwarding", &server, sentence)
        .advice("for direct routing, use -g or lb_kind DR".to_owned())
        .advice(format!("for NAT, run here: {}", set_permanently(key, 1)))
}
