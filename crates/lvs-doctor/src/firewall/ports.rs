//! Finds the ports at which a service receives packets.

use std::net::IpAddr;

use lvs_core::addr::{Endpoint, Family};
use lvs_core::ipvs::table::{Protocol, ServiceKey};
use lvs_core::runtime::firewall::{Action, Field, Rule, Ruleset};

use super::site::Site;

/// A range of ports at a VIP.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Ports {
    pub vip: IpAddr,
    pub protocol: Protocol,
    pub first: u16,
    pub last: u16,
}

impl Ports {
    pub(super) fn all(vip: IpAddr, protocol: Protocol) -> Self {
        Self { vip, protocol, first: 1, last: u16::MAX }
    }

    /// Returns the VIP with its single port, or else with port 0.
    pub(super) fn endpoint(self) -> Endpoint {
        Endpoint::new(self.vip, if self.first == self.last { self.first } else { 0 })
    }

    /// Returns the ports in the syntax of a tool that separates a range with `separator`.
    pub(super) fn text(self, separator: char) -> String {
        let Self { first, last, .. } = self;
        if first == last { first.to_string() } else { format!("{first}{separator}{last}") }
    }
}

/// Returns the ports of a service. Those of a mark come from the rules that set it.
pub(super) fn of(key: ServiceKey, site: &Site, present: &Ruleset) -> Vec<Ports> {
    let (mark, family) = match key {
        ServiceKey::Mark { mark, family } => (mark, family),
        ServiceKey::Addr { protocol, vip } if vip.port == 0 => return vec![Ports::all(vip.addr, protocol)],
        ServiceKey::Addr { protocol, vip } => {
            return vec![Ports { vip: vip.addr, protocol, first: vip.port, last: vip.port }];
        }
    };

    let mut found = Vec::new();
    for rule in
        present.rules().filter(|rule| matches!(rule.action, Action::Mark { value, .. } if value == mark))
    {
        for vip in site.vips().into_iter().chain(rule.addresses(Field::Destination)) {
            if Family::of(vip) == family && rule.admits_address(Field::Destination, vip) == Some(true) {
                found.extend(marked_ports(rule, vip));
            }
        }
    }
    found
}

/// Returns the ports that a rule selects. There are none if it names neither the VIP nor a port, as with an ipset.
fn marked_ports(rule: &Rule, vip: IpAddr) -> Vec<Ports> {
    let mut found: Vec<Ports> = Vec::new();
    if !rule.tests(Field::Destination) && !rule.tests(Field::Port) {
        return found;
    }

    for protocol in [Protocol::Tcp, Protocol::Udp] {
        if rule.admits_number(Field::Protocol, protocol.number()) != Some(true) {
            continue;
        }
        for port in (1..=u16::MAX).filter(|port| rule.admits_number(Field::Port, *port) == Some(true)) {
            match found.last_mut() {
                Some(range) if range.protocol == protocol && range.last == port - 1 => range.last = port,
                _ => found.push(Ports { vip, protocol, first: port, last: port }),
            }
        }
    }
    found
}
