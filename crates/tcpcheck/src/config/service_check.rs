//! One value of `--check`: the services that it selects, and the request for their servers.

use std::net::IpAddr;

use anyhow::{Context, anyhow, ensure};
use lvs_core::addr::Endpoint;
use lvs_core::conf::model::{CheckKind, Http};
use lvs_core::ipvs::table::{Protocol, ServiceKey};

use super::per_service::{ServiceIndex, ServiceSelector};
use super::target_syntax::Target;

/// A parsed value of `--check`.
#[derive(Clone, Debug)]
pub(super) struct ServiceCheck {
    selector: Selector,
    /// The request. Its host is never resolved, so that a start does not depend on DNS.
    pub target: Target,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Selector {
    /// There is no `SERVICE=`. The target's host is this VIP, and its port and protocol select the service.
    Target(IpAddr),
    /// The prefix names the service.
    Prefix(ServiceSelector),
}

impl ServiceCheck {
    /// Parses `SERVICE=TARGET`, or a target whose host is the VIP.
    pub(super) fn parse(text: &str) -> anyhow::Result<Self> {
        ensure!(!text.starts_with('/'), "--check {text}: write a URL, such as https://VIP{text}");

        let Some((service, target)) = split_off_service(text) else {
            let target = Target::parse(text)?;
            let hint = || format!("--check {text}: name the service too, as in --check VIP:PORT={text}");
            return Ok(Self { selector: Selector::Target(target.host.parse().with_context(hint)?), target });
        };
        let selector = Selector::Prefix(service.parse().map_err(|why| anyhow!("--check {text}: {why}"))?);
        let target = Target::parse_with_optional_host(target)?;
        ensure!(
            target.host.is_empty() || is_host_name(&target.host),
            "--check {text}: '{}' is not a host; write a name such as www.example.com, or none",
            target.host
        );
        Ok(Self { selector, target })
    }

    /// Returns the value in a fixed spelling.
    pub(super) fn normalized(&self) -> String {
        let target = self.target.normalized();
        match self.selector {
            Selector::Target(_) => target,
            Selector::Prefix(service) => format!("{service}={target}"),
        }
    }

    /// Returns the indexes of the services that the check applies to.
    pub(super) fn select<'a>(&self, services: &'a ServiceIndex<'_>) -> &'a [usize] {
        match (self.selector, self.protocol()) {
            (Selector::Prefix(service), _) => services.selected_by(service),
            (Selector::Target(addr), None) => services.with_vip(addr),
            (Selector::Target(addr), protocol) => {
                let at_port = |port| {
                    services.selected_by(ServiceSelector::Address(Endpoint::new(addr, port), protocol))
                };
                let exact = at_port(self.target.port);
                if exact.is_empty() { at_port(0) } else { exact }
            }
        }
    }

    /// Returns a value of `--check` with the same request for the first of `services` that has the same VIP or is a firewall mark.
    pub(super) fn suggestion(&self, services: &ServiceIndex<'_>) -> Option<String> {
        let Target { text, host, .. } = &self.target;
        let (addr, target) = match self.selector {
            Selector::Target(addr) => {
                let bracketed = format!("[{host}]");
                (Some(addr), text.replacen(if text.contains(&bracketed) { &bracketed } else { host }, "", 1))
            }
            Selector::Prefix(ServiceSelector::Address(vip, _)) => (Some(vip.addr), text.clone()),
            Selector::Prefix(ServiceSelector::Mark(_)) => (None, text.clone()),
        };
        let key = services.first_with_vip_or_mark(addr)?;
        Some(match key {
            ServiceKey::Addr { vip, .. } => self.with_port_of(key).unwrap_or(format!("{vip}={target}")),
            ServiceKey::Mark { mark, .. } => format!("fwmark:{mark}={target}"),
        })
    }

    /// Completes a URL that has the VIP but no port. Unlike `SERVICE=URL`, the result requests each server's own port.
    fn with_port_of(&self, key: &ServiceKey) -> Option<String> {
        let (Selector::Target(_), ServiceKey::Addr { protocol, vip }) = (self.selector, *key) else {
            return None;
        };
        if !self.target.is_port_implied || self.protocol() != Some(protocol) {
            return None;
        }
        let (scheme, rest) = self.target.text.split_once("://")?;
        let scheme = match (scheme, vip.port) {
            ("https", 80) => "http",
            ("http", 443) => "https",
            _ => scheme,
        };
        let path = rest.find(['/', '?']).map_or("", |start| &rest[start..]);
        Some(format!("{scheme}://{vip}{path}"))
    }

    /// Returns true if the request goes to another port than the server's only because its URL has no port.
    pub(super) fn implies_other_port(&self, server: Endpoint) -> bool {
        self.target.is_port_implied && server.port != 0 && self.destination(server) != server
    }

    /// Returns the address and port to which the request for a real server goes.
    pub(super) fn destination(&self, server: Endpoint) -> Endpoint {
        match self.selector {
            // The target has the service's port, which NAT may translate.
            Selector::Target(_) if server.port != 0 => server,
            _ => Endpoint { port: self.target.port, ..server },
        }
    }

    /// Returns the protocol of the request, or `None` for a ping.
    pub(super) fn protocol(&self) -> Option<Protocol> {
        match self.target.kind {
            CheckKind::Ping => None,
            CheckKind::Udp(_) | CheckKind::Dns(_) => Some(Protocol::Udp),
            _ => Some(Protocol::Tcp),
        }
    }

    /// Returns true if the target's host is meant as the Host header, and not as the VIP that selects the service.
    pub(super) fn names_site(&self) -> bool {
        !matches!(self.selector, Selector::Target(_)) && !self.target.host.is_empty()
    }

    /// Returns the settings of an HTTP or HTTPS request.
    pub(super) fn http_mut(&mut self) -> Option<&mut Http> {
        match &mut self.target.kind {
            CheckKind::Http(http) | CheckKind::Ssl(http) => Some(http),
            _ => None,
        }
    }
}

/// Splits `SERVICE=TARGET`. Returns `None` for a target alone, which can contain `=` only after its scheme.
pub(super) fn split_off_service(text: &str) -> Option<(&str, &str)> {
    text.split_once('=').filter(|(service, _)| !service.contains("://"))
}

/// Returns true if the text is safe to send as a Host header.
pub(super) fn is_host_name(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || "-._:[]".contains(c))
}
