//! Expresses the traffic as rules that accept packets, for the tools that take the conditions of iptables or nft.

use std::net::IpAddr;

use lvs_core::addr::{Endpoint, Family};
use lvs_core::ipvs::table::{Protocol, ServiceKey};
use lvs_core::runtime::firewall::{Chain, Position, Ruleset, end_of_specific_rules};
use lvs_protocol::firewall_rules::{Conditions, protocol_name};

use super::traffic::{Message, Traffic};

/// The purpose of a rule, which decides its place among the administrator's rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Group {
    /// Follows the rules that deny clients.
    Services,
    /// Precedes all other rules, and admits no new client.
    Cluster,
    /// Precedes all other rules of the forward chain.
    Replies,
}

impl Group {
    pub(super) const ALL: [Self; 3] = [Self::Services, Self::Cluster, Self::Replies];

    pub(super) fn hook(self) -> &'static str {
        if self == Self::Replies { "forward" } else { "input" }
    }

    /// Returns the place for this group's rules among those that packets pass from `base`.
    pub(super) fn position<'a>(self, present: &'a Ruleset, base: &'a Chain) -> Position<'a> {
        match self {
            Self::Services => end_of_specific_rules(present, base),
            Self::Cluster | Self::Replies => Position { chain: base, index: 0 },
        }
    }

    pub(super) fn comment(self) -> &'static str {
        match self {
            Self::Services => "# Opens the services to all sources, except those that your rules deny.",
            Self::Cluster => {
                "# The directors' packets, and those of open connections that connection tracking considers invalid."
            }
            Self::Replies => "# The replies of the NAT real servers, which a new master does not track yet.",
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
        let (family, packets) = match service.key {
            ServiceKey::Addr { protocol, vip } => {
                let (family, packets) =
                    (Family::of(vip.addr), to(vip.addr).and(&Conditions::port(protocol, vip.port)));
                if protocol == Protocol::Tcp {
                    add(Group::Cluster, family, packets.invalid());
                }
                (family, packets)
            }
            ServiceKey::Mark { mark, family } => {
                let nft = format!("meta protocol {} meta mark {mark}", header(family));
                let packets = Conditions::new(format!("-m mark --mark {mark}"), nft);
                add(Group::Cluster, family, packets.and(&Conditions::port(Protocol::Tcp, 0)).invalid());
                (family, packets)
            }
        };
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
    rules
}

/// Returns nft's name for the IP header, which is also that of the tables for this family.
pub(super) fn header(family: Family) -> &'static str {
    if family == Family::Inet { "ip" } else { "ip6" }
}

fn to(address: IpAddr) -> Conditions {
    Conditions::new(format!("-d {address}"), format!("{} daddr {address}", header(Family::of(address))))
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

fn replies(protocol: Protocol, Endpoint { addr, port }: Endpoint) -> Conditions {
    let from = Conditions::new(format!("-s {addr}"), format!("{} saddr {addr}", header(Family::of(addr))));
    let name = protocol_name(protocol);
    let packets = from.and(&match port {
        0 => Conditions::port(protocol, 0),
        _ => Conditions::new(format!("-p {name} --sport {port}"), format!("{name} sport {port}")),
    });
    if protocol == Protocol::Tcp { packets.not_opening() } else { packets }
}
