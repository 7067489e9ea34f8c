//! Decides which services can be opened to all clients, and which stay closed to some of them.

use std::collections::BTreeSet;
use std::net::IpAddr;

use lvs_core::addr::{Family, Prefix};
use lvs_core::internal::{Position, allow_list_rule, remaining_drop};
use lvs_core::ipvs::table::{Protocol, ServiceKey};
use lvs_core::runtime::firewall::{Field, Inbound, Ruleset};

use super::ports::{self, Ports};
use super::rules::Group;
use super::site::Site;
use super::traffic::{Message, Traffic};
use super::{Tool, iptables, manager, nftables};

/// Marks the services that must not be opened. Returns a warning for each service that not all clients will reach.
pub(super) fn restrict(tool: Tool, site: &Site, traffic: &mut Traffic, present: &Ruleset) -> Vec<String> {
    let places = service_places(tool, present);
    let is_inactive = matches!(tool, Tool::Firewalld | Tool::Ufw) && manager(present) != Some(tool);
    // Only firewalld's rules are limited to the configured interfaces.
    let mut opened_on: Vec<_> = site.interfaces().into_iter().map(Some).collect();
    if tool != Tool::Firewalld || opened_on.is_empty() {
        opened_on = vec![None];
    }

    let mut warnings = Vec::new();
    for service in &mut traffic.services {
        let samples = samples(service.key, site, &traffic.messages, present);
        let allow_list = samples.iter().find_map(|sample| {
            opened_on.iter().find_map(|interface| allow_list_rule(present, &sample.packet(*interface)))
        });
        service.is_restricted = is_inactive || allow_list.is_some();

        let name = match service.key {
            ServiceKey::Addr { protocol, vip } => format!("{protocol} {vip}"),
            ServiceKey::Mark { mark, .. } => format!("mark {mark}"),
        };
        if is_inactive {
            warnings.push(format!(
                "{name} was not opened, because the rules of {tool} are not loaded; enable it, and print these commands again"
            ));
        } else if let Some(rule) = allow_list {
            warnings.push(format!("{name} was not opened, because a rule admits only some clients: {rule}"));
        } else if let Some(rule) = blocking_rule(service.key, site, &places, present) {
            warnings.push(format!("{name} stays closed, because a rule still drops its clients: {rule}"));
        }
    }
    warnings
}

/// One port of a service.
struct Sample {
    vip: IpAddr,
    protocol: Protocol,
    port: u16,
}

impl Sample {
    fn packet<'a>(&self, interface: Option<&'a str>) -> Inbound<'a> {
        let protocol = u8::try_from(self.protocol.number()).unwrap_or_default();
        Inbound::new(interface, Family::of(self.vip), protocol).to(self.vip).port(self.port)
    }
}

/// Returns the first port of each range of a service, and those that a rule names, except for the connection sync's.
fn samples(
    key: ServiceKey,
    site: &Site,
    messages: &BTreeSet<(Message, Prefix)>,
    present: &Ruleset,
) -> Vec<Sample> {
    let mut ranges = ports::of(key, site, present);
    if ranges.is_empty() {
        // The mark may be set for any port.
        for vip in site.vips().into_iter().filter(|vip| Family::of(*vip) == key.family()) {
            ranges.extend([Protocol::Tcp, Protocol::Udp].map(|protocol| Ports::all(vip, protocol)));
        }
    }

    let mut named: BTreeSet<_> = present.rules().flat_map(|rule| rule.numbers(Field::Port)).collect();
    for (message, _) in messages {
        if let Message::Sync { port, .. } = message {
            named.remove(port);
        }
    }

    let mut samples = Vec::new();
    for Ports { vip, protocol, first, last } in ranges {
        let others = named.range(first..=last).copied().filter(|port| *port != first);
        samples.extend([first].into_iter().chain(others).map(|port| Sample { vip, protocol, port }));
    }
    samples
}

/// Returns the rule that drops a service's clients before they reach the new rules at `places`.
fn blocking_rule(key: ServiceKey, site: &Site, places: &[Position<'_>], present: &Ruleset) -> Option<String> {
    for Ports { vip, protocol, first, .. } in ports::of(key, site, present) {
        for interface in site.interfaces_for(vip) {
            let packet = Sample { vip, protocol, port: first }.packet(Some(interface));
            if let Some(rule) = remaining_drop(present, places, &packet) {
                return Some(rule);
            }
        }
    }
    None
}

/// Returns the places at which the tool's commands accept the services.
fn service_places(tool: Tool, present: &Ruleset) -> Vec<Position<'_>> {
    let starts_of = |suffix| {
        let chains = present.chains().iter().filter(|chain| chain.name.ends_with(suffix));
        chains
            .filter(|chain| !chain.name.contains("policy_"))
            .map(|chain| Position { chain, index: 0 })
            .collect()
    };
    let position = |base| Group::Services.position(present, base);
    match tool {
        Tool::Firewalld => starts_of("_allow"),
        Tool::Ufw => starts_of("-after-input"),
        Tool::Nftables => nftables::filters(present, "input").map(position).collect(),
        Tool::Iptables => iptables::filters(present, "input").map(position).collect(),
    }
}
