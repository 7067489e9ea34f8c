//! What this director's firewall does to the packets of a virtual service, according to its rules and to the clients' packets.
//!
//! Half-open connections alone prove nothing, because anyone can cause them. It is proof if a packet of such a connection
//! arrives and IPVS does not get it, or if IPVS gets it and it does not leave. That holds even for a rule that cannot be read.

use std::collections::{BTreeSet, HashMap};

use lvs_core::ipvs::table::{Forward, Tunnel};
use lvs_core::runtime::firewall::{Ruleset, Service, Stage};
use lvs_protocol::firewall_rules::opening_hint;

use super::client_path;
use super::traffic::{Traffic, handshake_age};
use crate::evidence::{Evidence, MAX_SUCCESS_AGE, TableServer, TableService};
use crate::observe::connections::Entry;
use crate::report::Severity::{Critical, Note};
use crate::report::{Code, Problems};

pub(super) struct OwnFirewall<'a> {
    evidence: &'a Evidence,
    name: String,
    /// The real servers on other hosts that get new clients.
    servers: Vec<&'a TableServer>,
    /// The service's packets with the rules. That takes an address and a port, which a firewall mark lacks.
    model: Option<(Service<'a>, &'a Ruleset)>,
}

impl<'a> OwnFirewall<'a> {
    pub(super) fn new(evidence: &'a Evidence, table: &'a TableService) -> Self {
        let is_remote =
            |server: &&TableServer| !server.address.is_loopback() && !evidence.network.has(server.address);
        let servers: Vec<_> =
            table.servers.iter().filter(|server| server.weight > 0).filter(is_remote).collect();
        let service = table.endpoint().map(|vip| Service {
            interface: client_path::interface_of(evidence, vip.addr),
            protocol: table.protocol(),
            vip,
            servers: servers.iter().map(|server| (server.endpoint(), forward(server))).collect(),
            keeps_conntrack: evidence.ipvs.keeps_conntrack,
        });
        Self { evidence, name: table.name(), servers, model: service.zip(evidence.rules.get()) }
    }

    /// Returns true if a rule certainly keeps every client from being served.
    pub(super) fn is_closed(&self) -> bool {
        self.model.as_ref().is_some_and(|(service, rules)| service.obstacle(rules).is_some())
    }

    /// Describes a rule that may drop a client's packets, which no probe would notice.
    pub(super) fn doubt(&self) -> Option<String> {
        let (service, rules) = self.model.as_ref()?;
        let (stage, drop) = service.possible_obstacle(rules)?;
        Some(format!("the firewall may drop {stage} {} ({})", self.name, drop.rule))
    }

    /// Reports the packets that were seen to be lost on this host, and a limit that is likely to lose some.
    pub(super) fn diagnose(&self, clients: &Traffic<'_>, found: &mut Problems) {
        let name = &self.name;
        // The limit may be high enough for the site.
        if let Some(limit) = self.model.as_ref().and_then(|(service, rules)| service.miscounting_limit(rules))
        {
            let cause = format!("a limit on new connections counts every packet of {name} ({})", limit.rule);
            found.add(Note, Code::Firewall, name, &cause, &opening_hint(&limit));
        }

        let is_served = clients.last_success().is_some_and(|age| age <= MAX_SUCCESS_AGE);
        let Some((stage, entry)) = self.lost_packet(clients).filter(|_| !is_served && !self.is_closed())
        else {
            return;
        };
        let mut cause = format!(
            "this director drops {stage} {name}, so clients such as {} stay half-open",
            entry.client.addr
        );
        let mut fix = "nft list ruleset; iptables-save  # find the rule that drops them".to_owned();
        if let Some((_, drop)) =
            self.model.as_ref().and_then(|(service, rules)| service.possible_obstacle(rules))
        {
            cause += &format!("; the cause may be {}", drop.rule);
            fix = opening_hint(&drop);
        }
        found.add(Critical, Code::Firewall, name, &cause, &fix);
    }

    /// Returns a half-open connection of which this host has certainly lost a packet.
    fn lost_packet<'t>(&self, clients: &Traffic<'t>) -> Option<(Stage, &'t Entry)> {
        let capture = &self.evidence.capture;
        let (mut last_arrived, mut forwarded) = (HashMap::new(), BTreeSet::new());
        for packet in &capture.packets {
            if packet.is_outgoing {
                forwarded.insert(packet.to);
            } else {
                last_arrived.insert((packet.from, packet.to), packet);
            }
        }

        for &entry in &clients.entries {
            let Some((age, packet)) = handshake_age(entry).zip(last_arrived.get(&(entry.client, entry.vip)))
            else {
                continue;
            };
            let Some(server) = self.servers.iter().find(|server| server.has(entry)) else { continue };
            if packet.is_plain_ack() {
                return Some((Stage::Data, entry));
            }
            // Only direct routing leaves the destination as it is. The age shows that IPVS got a SYN during the capture.
            let is_direct = forward(server) == Forward::Route;
            if is_direct && age <= capture.duration.as_secs() && !forwarded.contains(&entry.vip) {
                return Some((Stage::Outgoing, entry));
            }
        }
        None
    }
}

/// The probes support no other tunnel than IPIP.
fn forward(server: &TableServer) -> Forward {
    match server.forward.as_str() {
        "masq" => Forward::Masq,
        "route" => Forward::Route,
        _ => Forward::Tunnel(Tunnel::Ipip),
    }
}
