//! Rates the findings of `probe` by what they prove about the clients of one path. No I/O.

use std::net::IpAddr;

use lvs_protocol::findings::Severity;
use lvs_protocol::paths::Observation::{
    self, Bypasses, Fails, ListenerNotTested, NotListening, NotTested, Serves, Silent, Unreachable,
};
use lvs_protocol::paths::{Method, PathQuery};
use lvs_protocol::rs_prep::PortState;

use super::route::Route;
use crate::finding::Finding;
use crate::host::HostState;
use crate::probe::findings;
use crate::probe::survey::{Server, Survey};
use crate::probe::syn_nat_tunnel::RoutedResult;

pub(super) fn out_of_time() -> Observation {
    not_tested("there was no time left to probe it")
}

fn not_tested(reason: &str) -> Observation {
    NotTested(reason.to_owned())
}

/// This host's place in the cluster, on which the meaning of a response depends.
pub(super) struct Director<'a> {
    host: &'a HostState,
    /// The other hosts that are VRRP masters.
    pub masters: Vec<IpAddr>,
    /// The VIPs that this host gets with the change.
    gained_vips: Vec<IpAddr>,
}

impl<'a> Director<'a> {
    pub(super) fn new(host: &'a HostState, query: &PathQuery) -> Self {
        let not_here = |all: &[IpAddr]| all.iter().copied().filter(|addr| !host.answers_for(*addr)).collect();
        Self { host, masters: not_here(&query.masters), gained_vips: not_here(&query.own_vips) }
    }

    /// Rates a path by the survey of its VIP and, for NAT or a tunnel, by the responses of its server.
    pub(super) fn rate(
        &self,
        route: &Route<'_>,
        survey: Option<&Survey>,
        routed: Option<&RoutedResult>,
    ) -> Observation {
        let neighbor = survey.and_then(|survey| Some((survey, survey.server(route.rip())?)));
        let observation = match (routed, neighbor) {
            (Some(result), _) if route.path.method == Method::Nat => return self.nat(route, result),
            (Some(result), _) => tunnel(route, result),
            (None, Some((survey, server))) => self.direct(route, survey, server),
            (None, None) => out_of_time(),
        };
        let Some((survey, server)) = neighbor else { return observation };
        if survey.is_master(server) {
            return not_tested("the server is the master, which may pass the probe on to another server");
        }
        match findings::leak_of(survey, server) {
            None => observation,
            Some(leak) if self.is_leak_certain(survey) => Bypasses(with_preparation(leak, route).report()),
            Some(_) => not_tested(
                "the server answers for the VIP, but it may be the master, or no client may ask there",
            ),
        }
    }

    /// Returns true if clients resolve the VIP on this network, and a server that answers cannot be an unknown master.
    fn is_leak_certain(&self, survey: &Survey) -> bool {
        let mut networks = self.host.addresses.iter().filter(|own| own.device == survey.device);
        if survey.active_active || !networks.any(|own| own.prefix.contains(survey.vip)) {
            return false;
        }
        if survey.held_here || survey.has_other_director() {
            return true;
        }
        if self.masters.is_empty() {
            return self.gained_vips.contains(&survey.vip);
        }
        self.masters.iter().all(|master| survey.server(*master).is_some_and(|found| !found.macs.is_empty()))
    }

    fn direct(&self, route: &Route<'_>, survey: &Survey, server: &Server) -> Observation {
        if let Some(gateway) = route.gateway {
            return self.behind_router(gateway, survey, server);
        }
        if server.macs.is_empty() {
            return Unreachable(findings::no_server(server.rip).report());
        }
        if !server.selected {
            return not_tested("this host has no address besides the VIP from which to probe");
        }
        let tested = server.ports.iter().copied().find(|tested| Some(tested.port) == route.port());
        if route.port().is_some() && tested.is_none() {
            return out_of_time();
        }
        let found =
            findings::server_findings(survey, &Server { ports: Vec::from_iter(tested), ..server.clone() });
        // A listener on only the VIP serves its clients.
        if let Some(finding) = found.into_iter().find(|finding| finding.code != "vip-only") {
            return classify(finding, route);
        }
        let has_vip =
            server.has_vip == Some(true) || server.ports.iter().any(|other| other.vip != PortState::Silent);
        match tested {
            Some(tested) if tested.vip == PortState::Open => Serves,
            None if has_vip => ListenerNotTested,
            _ => not_tested("no response shows whether the server has the VIP"),
        }
    }

    /// Rates direct routing to a server whose route has a gateway.
    fn behind_router(&self, gateway: IpAddr, survey: &Survey, server: &Server) -> Observation {
        let rip = server.rip;
        let is_default =
            self.host.routes.iter().any(|route| route.to.len == 0 && route.gateway == Some(gateway));
        if !is_default || !server.macs.is_empty() {
            return NotTested(format!(
                "direct routing works only if the gateway {gateway} is the server itself"
            ));
        }
        let sentence = format!("{rip} is behind the router {gateway}, where direct routing cannot reach it");
        let finding = Finding::error("no-server", &rip, sentence)
            .advice("correct the server's address, or use a tunnel: -i or lb_kind TUN".to_owned());
        // A VIP can bring a route to the server's network with it.
        if survey.held_here && self.gained_vips.is_empty() {
            Fails(finding.report())
        } else {
            Unreachable(finding.report())
        }
    }

    fn nat(&self, route: &Route<'_>, result: &RoutedResult) -> Observation {
        if result.is_unreachable() {
            return dead_server(route);
        }
        match result.finding().map(|finding| classify(finding, route)) {
            Some(Silent(finding)) => self.doubt_about_replies(route).map_or(Silent(finding), not_tested),
            Some(observation) => observation,
            None if result.client == Some(PortState::Open) => Serves,
            None if result.may_have_snat => {
                not_tested("a probe does not pass through this host's SNAT rules")
            }
            None if result.replies_return == Some(true) => ListenerNotTested,
            None => not_tested(
                self.doubt_about_replies(route).unwrap_or("no response shows where the server's replies go"),
            ),
        }
    }

    /// Returns why the replies of a working NAT server might not reach the probe.
    fn doubt_about_replies(&self, route: &Route<'_>) -> Option<&'static str> {
        if !self.host.answers_for(route.vip()) {
            return Some("NAT replies arrive only at the director that holds the VIP");
        }
        if self.host.nics.iter().any(|nic| nic.mac.is_virtual_router()) {
            return Some("the probe cannot see NAT replies to a virtual MAC address");
        }
        let mut networks = self.host.addresses.iter().filter(|own| own.prefix.contains(route.rip()));
        let gains_gateway = networks.any(|own| self.gained_vips.iter().any(|vip| own.prefix.contains(*vip)));
        gains_gateway.then_some("the server's gateway may be a VIP that this host does not hold yet")
    }
}

fn tunnel(route: &Route<'_>, result: &RoutedResult) -> Observation {
    let has_port = route.port().is_some();
    // Many firewalls drop the unused port that stands in for a service without a TCP port.
    if result.is_unresolved || has_port && result.is_unreachable() {
        return dead_server(route);
    }
    let finding = if has_port { result.finding() } else { result.tunnel_finding() };
    match (finding, result.client) {
        (Some(finding), Some(_)) => classify(finding, route),
        (None, Some(PortState::Open)) if has_port => Serves,
        (None, Some(PortState::Open | PortState::Closed)) if !has_port => ListenerNotTested,
        _ => not_tested("no response shows whether the tunnel works"),
    }
}

fn dead_server(route: &Route<'_>) -> Observation {
    let rip = route.rip();
    let finding =
        Finding::error("no-server", &rip, format!("{rip} does not answer: it is down or unreachable"));
    Unreachable(finding.advice(format!("check the address, and that {rip} is up")).report())
}

fn classify(finding: Finding, route: &Route<'_>) -> Observation {
    match finding.code {
        _ if finding.severity != Severity::Error => NotTested(finding.sentence),
        "rip-only" => Fails(finding.report()),
        "no-service" => NotListening(finding.report()),
        "vip-missing" | "tunnel-broken" => Silent(with_preparation(finding, route).report()),
        // The server may treat real clients differently from the simulated one.
        "nat-gateway" | "nat-conntrack" | "nat-refused" | "gateway-director" => Silent(finding.report()),
        _ => NotTested(finding.sentence),
    }
}

/// Replaces the advice of `probe` by that for a new server, whose repair must outlast a reboot.
fn with_preparation(finding: Finding, route: &Route<'_>) -> Finding {
    let (vip, rip) = (route.vip(), route.rip());
    let tunnel = if route.path.method == Method::Ipip { " --tunnel" } else { "" };
    let advice = vec![
        format!("on {rip}: rs-prep up {vip}{tunnel}"),
        format!("if that does not help, there: rs-prep check {vip}{tunnel}"),
    ];
    Finding { advice, ..finding }
}
