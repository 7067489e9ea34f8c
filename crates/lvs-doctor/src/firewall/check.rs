//! `lvs-doctor firewall --check`: passes each packet that the site needs through the rules, after the script has changed them.

use std::collections::BTreeMap;

use lvs_core::addr::{Endpoint, Family};
use lvs_core::ipvs::table::Protocol;
use lvs_core::runtime::firewall::{self, Dropped, Inbound, Ruleset};

use super::site::Site;
use super::traffic::{Message, Service, Traffic};
use super::{nat, ports};

/// What the rules do to the site's packets. Each rule is named once, however many packets it affects.
#[derive(Debug, Default)]
pub(crate) struct Outcome {
    /// The rules that keep the cluster from working.
    pub failures: Findings,
    /// The rules that admit only some clients, which may be intended.
    pub warnings: Findings,
}

/// For each rule, a description of its first effect and the number of further ones.
#[derive(Debug, Default)]
pub(crate) struct Findings(BTreeMap<String, (String, usize)>);

impl Findings {
    fn add(&mut self, drop: Dropped<'_>, effect: String) {
        self.0.entry(drop.rule).and_modify(|(_, further)| *further += 1).or_insert((effect, 0));
    }

    pub(crate) fn lines(&self) -> Vec<String> {
        let line = |(rule, (effect, further)): (&String, &(String, usize))| match further {
            0 => format!("{effect}: {rule}"),
            _ => format!("{effect}, and {further} more: {rule}"),
        };
        self.0.iter().map(line).collect()
    }
}

pub(super) fn evaluate(site: &Site, traffic: &Traffic, rules: &Ruleset, keeps_conntrack: bool) -> Outcome {
    let mut outcome = Outcome::default();
    for service in &traffic.services {
        for ports in ports::of(service.key, site, rules) {
            let packets = firewall::Service {
                interface: site.interface_for(ports.vip),
                protocol: ports.protocol,
                // The first port of a mark stands for its range. A service on all ports has none that is typical.
                vip: if service.key.vip().is_some() {
                    ports.endpoint()
                } else {
                    Endpoint::new(ports.vip, ports.first)
                },
                servers: service.servers.clone(),
                keeps_conntrack,
            };
            test_service(service, &packets, rules, &mut outcome);
        }
    }

    for &(message, director) in traffic.messages.iter().filter(|(_, director)| !site.has(director.addr)) {
        let (packet, name) = describe(message, Family::of(director.addr));
        if let Some(drop) = rules.drops(&packet.source(director.addr)).pop() {
            outcome.failures.add(drop, format!("a rule drops {name} from {director}"));
        }
        if let Some(drop) = rules.drops(&packet.sent()).pop() {
            outcome.failures.add(drop, format!("a rule drops outgoing {name}"));
        }
    }

    for (protocol, vip) in nat::reply_sources(site, traffic, rules) {
        if let Some(translation) = rules.translating_replies(protocol, vip).pop() {
            outcome.failures.add(
                translation,
                format!("after a failover, a rule translates the replies of {protocol} {vip}"),
            );
        }
    }
    outcome
}

fn test_service(service: &Service, packets: &firewall::Service<'_>, rules: &Ruleset, outcome: &mut Outcome) {
    let name = service.name();
    // If only listed clients can connect, a rule for them may also admit their other packets.
    let closed = rules.drops(&packets.opening().of_stranger()).pop();
    let needed = packets.packets(rules);
    for (stage, packet) in &needed {
        let packet = if closed.is_some() { *packet } else { packet.of_stranger() };
        if let Some(drop) = rules.drops(&packet).pop() {
            return outcome.failures.add(drop, format!("a rule drops {stage} {name}"));
        }
    }

    // The rules for a mark cannot be evaluated, so what follows them is always in doubt.
    let is_evaluated = service.key.vip().is_some();
    if let Some(limit) = packets.miscounting_limit(rules).filter(|_| is_evaluated) {
        outcome.failures.add(limit, format!("a limit on new connections counts every packet of {name}"));
    }

    if service.is_restricted || needed.is_empty() {
        return;
    }
    if let Some(drop) = closed {
        outcome.warnings.add(drop, format!("{name} stays closed to the clients that no rule admits"));
    } else if let Some(drop) = packets.likely_obstacle(rules).filter(|_| is_evaluated) {
        outcome.warnings.add(drop, format!("{name} stays closed, unless an earlier rule admits its clients"));
    }
}

/// Returns the packet of a message between directors, and its name.
fn describe(message: Message, family: Family) -> (Inbound<'static>, String) {
    match message {
        Message::Protocol(number) => (Inbound::new(None, family, number), format!("IP protocol {number}")),
        Message::Sync { port, .. } => {
            let udp = u8::try_from(Protocol::Udp.number()).unwrap_or_default();
            (Inbound::new(None, family, udp).port(port), format!("UDP port {port}"))
        }
    }
}
