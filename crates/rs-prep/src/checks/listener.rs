//! Checks that a service listens on the VIP.

use std::net::IpAddr;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::Protocol;

use crate::cluster::expected::Expected;
use crate::cluster::role::VipService;
use crate::cluster::vip::{self, Vip};
use crate::finding::Finding;
use crate::host::HostState;
use crate::observe::Observed;

pub(super) fn findings(host: &HostState, expected: &Expected, observed: &Observed) -> Vec<Finding> {
    // SCTP sockets are not inspected.
    let is_known = |served: &&VipService| served.port != 0 && served.protocol != Some(Protocol::Sctp);
    let mut found: Vec<_> = expected
        .served
        .iter()
        .filter(is_known)
        .filter_map(|served| check_service(host, observed, served))
        .collect();
    if expected.served.is_empty() {
        found.extend(expected.vips.iter().flat_map(|vip| rip_only_ports(host, observed, *vip)));
    }
    found
}

/// Returns true if a socket bound to `listener` accepts packets for `addr`. `::` is assumed to accept IPv4 too.
fn accepts(listener: Endpoint, addr: IpAddr) -> bool {
    listener.addr == addr
        || (listener.addr.is_unspecified() && (listener.addr.is_ipv4() == addr.is_ipv4() || addr.is_ipv4()))
}

/// Returns true if a socket listens on `at`, or a DNAT rule forwards that port elsewhere.
pub(super) fn listens(observed: &Observed, protocol: Option<Protocol>, at: Endpoint) -> bool {
    has_listener(observed, protocol, at) || observed.dnat(protocol, at.addr, Some(at.port), true).is_some()
}

fn has_listener(observed: &Observed, protocol: Option<Protocol>, at: Endpoint) -> bool {
    observed.listeners.iter().any(|(of, listener)| {
        protocol.is_none_or(|protocol| protocol == *of)
            && listener.port == at.port
            && accepts(*listener, at.addr)
    })
}

/// Formats a service for messages. The protocol is omitted for TCP.
fn format_service(protocol: Option<Protocol>, service: Endpoint) -> String {
    match protocol {
        None | Some(Protocol::Tcp) => service.to_string(),
        Some(other) => format!("{service} ({other})"),
    }
}

/// Reports a REDIRECT rule whose target port has no listener on the host's own address.
fn redirected(host: &HostState, observed: &Observed, served: &VipService) -> Option<Finding> {
    let VipService { vip, protocol, port, rip } = *served;
    let service = Endpoint::new(vip.addr, port);
    let is_held = host.addresses_of(vip.addr).next().is_some();
    let rule = observed.dnat(protocol, vip.addr, Some(port), is_held)?;
    let target = Endpoint::new(rip, rule.redirect_port(port)?);
    let sentence = format!(
        "a rule redirects {} to {target}, where no program listens: {}",
        format_service(protocol, service),
        rule.rule.text
    );
    (!has_listener(observed, protocol, target))
        .then(|| Finding::error("no-listener", &service, sentence).advice(listen_advice(rip, target.port)))
}

/// Checks the listeners of a service from the configuration or `--port`.
fn check_service(host: &HostState, observed: &Observed, served: &VipService) -> Option<Finding> {
    if let Some(finding) = redirected(host, observed, served) {
        return Some(finding);
    }
    let VipService { vip, protocol, port, rip } = *served;
    // Nothing can bind to the VIP until it is configured.
    host.addresses_of(vip.addr).next()?;
    let service = Endpoint::new(vip.addr, port);
    let name = format_service(protocol, service);
    match (listens(observed, protocol, service), listens(observed, protocol, Endpoint::new(rip, port))) {
        (true, true) => None,
        (true, false) => Some(
            Finding::warning(
                "vip-only",
                &service,
                format!("a program listens on {name} only: health checks of {rip} fail"),
            )
            .advice(listen_advice(vip.addr, port)),
        ),
        (false, true) => Some(rip_only(service, &name, rip)),
        (false, false) => Some(
            Finding::error("no-listener", &service, format!("no program listens on {name}"))
                .advice(listen_advice(vip.addr, port)),
        ),
    }
}

fn listen_advice(vip: IpAddr, port: u16) -> String {
    let all = Endpoint::new(vip::unspecified(vip), port);
    format!("let the service listen on {all} (or on both addresses) and restart it")
}

fn rip_only(service: Endpoint, name: &str, rip: IpAddr) -> Finding {
    let sentence = format!(
        "the service is bound to {} only: checks of it succeed while clients of {name} are refused",
        Endpoint::new(rip, service.port)
    );
    Finding::error("rip-only", &service, sentence).advice(listen_advice(service.addr, service.port))
}

/// Warns about every port that is bound only to the RIP. Used when the services are unknown.
fn rip_only_ports(host: &HostState, observed: &Observed, vip: Vip) -> Vec<Finding> {
    if host.addresses_of(vip.addr).next().is_none() {
        return Vec::new();
    }
    let on_rip = observed.listeners.iter().filter(|(_, l)| {
        l.addr.is_ipv4() == vip.addr.is_ipv4()
            && host.addresses_of(l.addr).any(|held| !host.lacks_arp(&held.device))
    });
    let lacks_vip_listener =
        |(protocol, l): &&(_, Endpoint)| !listens(observed, Some(*protocol), Endpoint::new(vip.addr, l.port));
    let mut rip_bound: Vec<_> = on_rip.filter(lacks_vip_listener).map(|(_, l)| l).collect();
    rip_bound.sort_unstable();
    rip_bound.dedup();
    let found = rip_bound.into_iter().map(|l| {
        let service = Endpoint::new(vip.addr, l.port);
        let sentence =
            format!("a program listens on {l} only: if it is to serve {service}, its clients are refused");
        Finding::warning("rip-only", &service, sentence).advice(listen_advice(vip.addr, l.port))
    });
    found.collect()
}
