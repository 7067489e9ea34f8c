//! What this director's firewall does to the packets of a virtual service, according to its rules and to the clients' packets.
//!
//! Half-open connections alone prove nothing, because anyone can cause them. It is proof if a packet of such a connection
//! arrives and IPVS does not get it, or if IPVS gets it and it does not leave. That holds even for a rule that cannot be read.

use std::collections::{BTreeSet, HashMap};

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::{Forward, Tunnel};
use lvs_core::runtime::firewall::{Dropped, Ruleset, Service, Stage};
use lvs_protocol::firewall_rules::opening_hint;

use super::client_path;
use super::traffic::{Traffic, handshake_age};
use crate::evidence::{Evidence, TableServer, TableService};
use crate::observe::connections::Entry;
use crate::report::Severity::{Critical, Note};
use crate::report::{Code, Problems};

pub(super) struct OwnFirewall<'a> {
    evidence: &'a Evidence,
    table: &'a TableService,
    /// The service's packets, with the rules. For a firewall mark, they have any port of its first VIP.
    model: Option<(Service<'a>, &'a Ruleset)>,
}

impl<'a> OwnFirewall<'a> {
    pub(super) fn new(evidence: &'a Evidence, table: &'a TableService) -> Self {
        let active = table.servers.iter().filter(|server| server.weight > 0);
        let service = evidence.vips_of(table).first().map(|&vip| Service {
            interface: client_path::interface_of(evidence, vip),
            protocol: table.protocol(),
            vip: Endpoint::new(vip, table.port.unwrap_or(0)),
            servers: active.map(|server| describe(evidence, server)).collect(),
            keeps_conntrack: evidence.ipvs.keeps_conntrack,
        });
        Self { evidence, table, model: service.zip(evidence.rules.get()) }
    }

    /// Returns true if a rule certainly keeps every client from being served.
    pub(super) fn is_closed(&self) -> bool {
        self.exact_model().is_some_and(|(service, rules)| service.obstacle(rules).is_some())
    }

    /// Returns true if a rule may keep the clients from completing their handshakes.
    pub(super) fn may_drop_data(&self) -> bool {
        self.possible_obstacle().is_some_and(|(stage, _)| stage == Stage::Data)
    }

    /// Describes a rule that may drop a client's packets, which no probe would notice.
    pub(super) fn doubt(&self) -> Option<String> {
        let (stage, drop) = self.possible_obstacle()?;
        Some(format!("the firewall may drop {stage} {} ({})", self.table.name(), drop.rule))
    }

    /// Reports the packets that were seen to be lost on this host, and a limit that is likely to lose some.
    pub(super) fn diagnose(&self, clients: &Traffic<'_>, found: &mut Problems) {
        let name = &self.table.name();
        // The limit may be high enough for the site.
        if let Some(limit) = self.exact_model().and_then(|(service, rules)| service.miscounting_limit(rules))
        {
            let cause = format!("a limit on new connections counts every packet of {name} ({})", limit.rule);
            found.add(Note, Code::Firewall, name, &cause, &opening_hint(&limit));
        }

        let is_served = clients.entries.iter().any(|entry| self.evidence.ipvs.is_recent_success(entry));
        let Some((stage, entry)) = self.lost_packet(clients).filter(|_| !is_served && !self.is_closed())
        else {
            return;
        };
        let client = entry.client.addr;
        let mut cause =
            format!("this director drops {stage} {name}, so clients such as {client} stay half-open");
        let mut fix = "nft list ruleset; iptables-save  # find the rule that drops them".to_owned();
        if let Some((_, drop)) = self.possible_obstacle() {
            cause += &format!("; the cause may be {}", drop.rule);
            fix = opening_hint(&drop);
        }
        found.add(Critical, Code::Firewall, name, &cause, &fix);
    }

    /// The protocols and ports of a firewall mark are unknown, and the rules for it cannot be evaluated.
    fn exact_model(&self) -> Option<&(Service<'a>, &'a Ruleset)> {
        self.model.as_ref().filter(|_| self.table.mark.is_none())
    }

    fn possible_obstacle(&self) -> Option<(Stage, Dropped<'a>)> {
        let (service, rules) = self.model.as_ref()?;
        service.possible_obstacle(rules)
    }

    /// Returns a half-open connection of which this host has certainly lost a packet.
    fn lost_packet<'t>(&self, clients: &Traffic<'t>) -> Option<(Stage, &'t Entry)> {
        let Evidence { capture, ipvs, network, .. } = self.evidence;
        let (mut last_arrived, mut forwarded) = (HashMap::new(), BTreeSet::new());
        // The health checks send their own SYNs for the VIP, past the firewall.
        for packet in capture.packets.iter().filter(|packet| !network.has(packet.from.addr)) {
            if packet.is_outgoing {
                forwarded.insert(packet.to);
            } else {
                last_arrived.insert((packet.from, packet.to), packet);
            }
        }

        let mut has_lost_ack = false;
        for &entry in &clients.entries {
            let Some(age) = handshake_age(entry) else { continue };
            let Some(packet) = last_arrived.get(&(entry.client, entry.vip)) else { continue };
            let Some(server) = self.table.server_of(entry).filter(|server| server.weight > 0) else {
                continue;
            };
            let (_, forward) = describe(self.evidence, server);

            // Where connection tracking sees the replies, it is right to refuse a forged ACK.
            let is_tracked = ipvs.keeps_conntrack && matches!(forward, Forward::Masq | Forward::Local);
            if packet.is_plain_ack() && !is_tracked {
                // A ban can hit one connection in the middle of its handshake, so this takes two.
                if has_lost_ack {
                    return Some((Stage::Data, entry));
                }
                has_lost_ack = true;
            }

            // Only direct routing leaves the destination as it is. The age shows that IPVS got a SYN during the capture.
            let is_recent = (1..=capture.complete_for.as_secs()).contains(&age.max(1));
            if forward == Forward::Route && is_recent && !forwarded.contains(&entry.vip) {
                return Some((Stage::Outgoing, entry));
            }
        }
        None
    }
}

fn describe(evidence: &Evidence, server: &TableServer) -> (Endpoint, Forward) {
    let forward = match server.forward.as_str() {
        "masq" => Forward::Masq,
        "route" => Forward::Route,
        // The probes support no other tunnel.
        _ => Forward::Tunnel(Tunnel::Ipip),
    };
    Service::server(server.endpoint(), forward, |address| evidence.network.has(address))
}
