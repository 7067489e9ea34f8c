//! Expresses the traffic as rules that accept packets, for the tools that take the conditions of iptables or nft.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::net::IpAddr;

use lvs_core::addr::{Endpoint, Family};
use lvs_core::ipvs::table::{Forward, Protocol, ServiceKey};
use lvs_core::runtime::firewall::{Chain, Position, Ruleset, end_of_specific_rules};
use lvs_protocol::firewall_rules::Conditions;

use super::traffic::{IPIP, Message, Traffic};

/// The purpose of a rule, which decides its place among the administrator's rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Group {
    /// Follows the rules that deny clients.
    Services,
    /// Precedes all other rules, and admits no new client.
    Cluster,
    /// Precedes all other rules of the forward chain.
    Replies,
    /// Follows the rules of the output chain that deny certain packets.
    Outgoing,
}

impl Group {
    pub(super) const ALL: [Self; 4] = [Self::Services, Self::Cluster, Self::Replies, Self::Outgoing];

    pub(super) fn hook(self) -> &'static str {
        match self {
            Self::Services | Self::Cluster => "input",
            Self::Replies => "forward",
            Self::Outgoing => "output",
        }
    }

    pub(super) fn follows_denials(self) -> bool {
        matches!(self, Self::Services | Self::Outgoing)
    }

    /// Returns the place for this group's rules among those that packets pass from `base`.
    pub(super) fn position<'a>(self, present: &'a Ruleset, base: &'a Chain) -> Position<'a> {
        if self.follows_denials() {
            end_of_specific_rules(present, base)
        } else {
            Position { chain: base, index: 0 }
        }
    }

    pub(super) fn comment(self) -> &'static str {
        match self {
            Self::Services => "# Opens the services to all sources, except those that your rules deny.",
            Self::Cluster => {
                "# The directors' packets, and those of open connections that connection tracking does not recognize."
            }
            Self::Replies => "# The replies of the NAT real servers, which a new master does not track yet.",
            Self::Outgoing => {
                "# The packets for the other directors, and those that IPVS sends to the real servers."
            }
        }
    }
}

/// A rule that accepts packets.
#[derive(Clone, Debug)]
pub(super) struct Rule {
    pub group: Group,
    pub family: Family,
    pub conditions: Conditions,
}

pub(super) fn of(traffic: &Traffic) -> Vec<Rule> {
    let mut rules = Vec::new();
    let mut add = |group, family, conditions| rules.push(Rule { group, family, conditions });

    for (message, source) in &traffic.messages {
        let family = Family::of(source.addr);
        let from = Conditions::new(format!("-s {source}"), format!("{} saddr {source}", header(family)));
        add(Group::Cluster, family, from.and(&of_message(*message)));
    }

    for service in &traffic.services {
        let (family, packets) = (service.key.family(), of_service(service.key));
        let segments = match service.key {
            ServiceKey::Addr { protocol, .. } => (protocol == Protocol::Tcp).then(|| packets.clone()),
            ServiceKey::Mark { .. } => Some(packets.and(&Conditions::port(Protocol::Tcp, 0))),
        };
        if let Some(segments) = segments {
            add(
                Group::Cluster,
                family,
                if service.needs_later_packets { segments.later() } else { segments.invalid() },
            );
        }
        if !service.is_restricted {
            add(Group::Services, family, packets);
        }
    }

    for &vip in &traffic.balanced_vips {
        add(Group::Cluster, Family::of(vip), to(vip).and(&Conditions::too_big(Family::of(vip))));
    }
    for &(protocol, server) in &traffic.nat_servers {
        add(Group::Replies, Family::of(server.addr), replies(protocol, server));
    }
    if traffic.is_output_filtered {
        outgoing(traffic)
            .into_iter()
            .for_each(|(family, conditions)| add(Group::Outgoing, family, conditions));
    }
    rules
}

fn outgoing(traffic: &Traffic) -> BTreeSet<(Family, Conditions)> {
    let mut rules = BTreeSet::new();
    for &(message, director) in &traffic.messages {
        let family = Family::of(director.addr);
        let groups = if family == Family::Inet { "224.0.0.0/4" } else { "ff00::/8" };
        let packets = match message {
            Message::Sync { group: Some(_), .. } => vec![of_message(message)],
            Message::Protocol(IPIP) => vec![to_network(family, director).and(&of_message(message))],
            _ => [to_network(family, director), to_network(family, groups)]
                .map(|to| to.and(&of_message(message)))
                .into(),
        };
        rules.extend(packets.into_iter().map(|conditions| (family, conditions)));
    }

    for service in &traffic.services {
        let remote = service.servers.iter().filter(|(_, forward)| *forward != Forward::Local);
        rules.extend(remote.map(|&(server, forward)| forwarded(service.key, server, forward)));
    }
    for &vip in &traffic.balanced_vips {
        rules.insert((Family::of(vip), to(vip).and(&Conditions::too_big(Family::of(vip)))));
    }
    rules
}

/// Selects the packets that IPVS sends to a real server.
fn forwarded(key: ServiceKey, server: Endpoint, forward: Forward) -> (Family, Conditions) {
    let packets = match (forward, key) {
        (Forward::Tunnel(tunnel), _) => match tunnel.outer_header(key.family()) {
            (_, Some(port)) => Conditions::port(Protocol::Udp, port),
            (protocol, None) => of_message(Message::Protocol(protocol)),
        },
        (Forward::Masq, ServiceKey::Addr { protocol, .. }) => Conditions::port(protocol, server.port),
        _ => return (key.family(), of_service(key)),
    };
    (Family::of(server.addr), to(server.addr).and(&packets))
}

fn of_service(key: ServiceKey) -> Conditions {
    match key {
        ServiceKey::Addr { protocol, vip } => to(vip.addr).and(&Conditions::port(protocol, vip.port)),
        ServiceKey::Mark { mark, family } => Conditions::new(
            format!("-m mark --mark {mark}"),
            format!("meta protocol {} meta mark {mark}", header(family)),
        ),
    }
}

/// Returns nft's name for the IP header, which is also that of the tables for this family.
pub(super) fn header(family: Family) -> &'static str {
    if family == Family::Inet { "ip" } else { "ip6" }
}

fn to(address: IpAddr) -> Conditions {
    to_network(Family::of(address), address)
}

fn to_network(family: Family, network: impl Display) -> Conditions {
    Conditions::new(format!("-d {network}"), format!("{} daddr {network}", header(family)))
}

fn of_message(message: Message) -> Conditions {
    match message {
        Message::Protocol(number) => {
            Conditions::new(format!("-p {number}"), format!("meta l4proto {number}"))
        }
        Message::Sync { port, group: None } => Conditions::port(Protocol::Udp, port),
        Message::Sync { port, group: Some(group) } => to(group).and(&Conditions::port(Protocol::Udp, port)),
    }
}

fn replies(protocol: Protocol, server: Endpoint) -> Conditions {
    let packets = Conditions::source(protocol, server);
    if protocol == Protocol::Tcp { packets.not_opening() } else { packets }
}
