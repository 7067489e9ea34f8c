//! The packets of a virtual service that a director's firewall must pass.
//!
//! They look unlike those of a local program. IPVS takes them after the input chains and sends them through the output
//! chains. Connection tracking never sees a whole connection, except with NAT and `net.ipv4.vs.conntrack`.

use std::fmt;
use std::mem::discriminant;
use std::net::IpAddr;

use super::{ConnectionState, Dropped, Field, Inbound, Rule, Ruleset};
use crate::addr::{Endpoint, Family};
use crate::ipvs::table::{Forward, Protocol};

/// The part that a packet plays for a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// The first packet arrives.
    Opening,
    /// A later packet arrives.
    Data,
    /// IPVS sends a packet on to a real server.
    Outgoing,
    /// The FIN arrives. The client is served without it, but its connection never ends.
    Closing,
}

/// The words fit between "the firewall drops" and the name of a service.
impl fmt::Display for Stage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Opening => "new connections to",
            Self::Data => "each packet after the first of a connection to",
            Self::Outgoing => "the outgoing packets for the real servers of",
            Self::Closing => "the FIN and RST packets of",
        })
    }
}

/// A virtual service, as far as it concerns the firewall.
#[derive(Clone, Debug)]
pub struct Service<'a> {
    /// The interface on which the clients arrive, if it is known.
    pub interface: Option<&'a str>,
    /// The transport protocol.
    pub protocol: Protocol,
    /// The address. Port 0 stands for any port.
    pub vip: Endpoint,
    /// The real servers that get clients. Those on this host have the method [`Forward::Local`].
    pub servers: Vec<(Endpoint, Forward)>,
    /// True if `net.ipv4.vs.conntrack` is on.
    pub keeps_conntrack: bool,
}

impl<'a> Service<'a> {
    /// Describes a real server. `is_own` tells whether this host has an address, to which IPVS delivers locally with any method.
    pub fn server(at: Endpoint, forward: Forward, is_own: impl Fn(IpAddr) -> bool) -> (Endpoint, Forward) {
        (at, if at.addr.is_loopback() || is_own(at.addr) { Forward::Local } else { forward })
    }

    /// Returns the first packet of a client.
    pub fn opening(&self) -> Inbound<'a> {
        Inbound::opening(self.interface, self.protocol, self.vip)
    }

    /// Returns the packets that must pass. There are none if the rules reserve the service for this host's own programs.
    pub fn packets(&self, rules: &Ruleset) -> Vec<(Stage, Inbound<'a>)> {
        if self.is_reserved_for_this_host(rules) { Vec::new() } else { self.all_packets(rules) }
    }

    fn all_packets(&self, rules: &Ruleset) -> Vec<(Stage, Inbound<'a>)> {
        let opening = self.opening();
        let mut packets = vec![(Stage::Opening, opening)];
        let data = self.data();
        packets.extend(data.map(|packet| (Stage::Data, packet)));

        let is_untracked =
            if self.keeps_conntrack { rules.after_notrack(&opening).is_untracked } else { Some(true) };
        let mut methods = Vec::new();
        // One server stands for all with its method. A rule against another would fail its health checks too.
        for &(server, forward) in self.servers.iter().filter(|(_, forward)| *forward != Forward::Local) {
            if !methods.contains(&discriminant(&forward)) {
                methods.push(discriminant(&forward));
                for packet in [opening].into_iter().chain(data) {
                    packets.push((
                        Stage::Outgoing,
                        self.outgoing(Inbound { is_untracked, ..packet }, server, forward),
                    ));
                }
            }
        }

        if data.is_some() && self.protocol == Protocol::Tcp {
            packets.push((Stage::Closing, opening.closing()));
        }
        packets
    }

    /// Returns a rule that certainly keeps every client from being served.
    pub fn obstacle<'r>(&self, rules: &'r Ruleset) -> Option<(Stage, Dropped<'r>)> {
        let mut needed = self.packets(rules).into_iter().filter(|(stage, _)| *stage != Stage::Closing);
        needed.find_map(|(stage, packet)| Some((stage, rules.drops(&packet).into_iter().next()?)))
    }

    /// Returns a rule that may drop a packet of a client that no rule lists.
    pub fn possible_obstacle<'r>(&self, rules: &'r Ruleset) -> Option<(Stage, Dropped<'r>)> {
        self.all_packets(rules)
            .into_iter()
            .find_map(|(stage, packet)| Some((stage, rules.possible_drop(&packet.of_stranger())?)))
    }

    /// Returns a rule whose conditions select the first packet of every client, and which drops it unless it never gets there.
    pub fn likely_obstacle<'r>(&self, rules: &'r Ruleset) -> Option<Dropped<'r>> {
        let packet = self.opening().of_stranger();
        let selects_packet = |rule: &Rule| !rule.matches.is_empty() && packet.matches(rule) == Some(true);
        rules.possible_drop(&packet).filter(|drop| drop.cause.is_some_and(selects_packet))
    }

    /// Returns a limit on new connections that counts every packet of this service.
    pub fn miscounting_limit<'r>(&self, rules: &'r Ruleset) -> Option<Dropped<'r>> {
        rules.connection_limit(&self.data()?.of_stranger())
    }

    /// Returns a later packet of a client, unless connection tracking recognizes it as such.
    fn data(&self) -> Option<Inbound<'a>> {
        let sees_replies =
            self.servers.iter().all(|(_, forward)| matches!(forward, Forward::Masq | Forward::Local));
        let state = match self.protocol {
            _ if self.servers.is_empty() || self.keeps_conntrack && sees_replies => return None,
            Protocol::Udp => return None,
            // Connection tracking takes a TCP connection up in its middle, unless it has seen the SYN and no reply.
            Protocol::Tcp if !self.keeps_conntrack => ConnectionState::New,
            Protocol::Tcp | Protocol::Sctp => ConnectionState::Invalid,
        };
        Some(self.opening().later(state))
    }

    /// Returns the packet that IPVS makes of a client's.
    fn outgoing(&self, packet: Inbound<'a>, server: Endpoint, forward: Forward) -> Inbound<'a> {
        let packet = Inbound { interface: None, ..packet };
        let packet = match forward {
            Forward::Masq if server.port == 0 => packet.to(server.addr),
            Forward::Masq => packet.to(server.addr).port(server.port),
            Forward::Tunnel(tunnel) => {
                let (protocol, port) = tunnel.outer_header(Family::of(self.vip.addr));
                Inbound { port, ..Inbound::new(None, Family::of(server.addr), protocol).to(server.addr) }
            }
            Forward::Route | Forward::Local | Forward::Bypass => packet,
        };
        packet.sent()
    }

    /// Returns true if the service is closed to other hosts on purpose: a rule names it, and sets `lo` apart.
    fn is_reserved_for_this_host(&self, rules: &Ruleset) -> bool {
        let remote = self.opening();
        let local = Inbound { interface: Some("lo"), ..remote };
        // A rule for another interface leaves the result for this packet unknown.
        let elsewhere = Inbound { interface: None, ..remote };
        let sets_lo_apart = |rule: &Rule| {
            let names_vip =
                !rule.tests(Field::Port) && rule.addresses(Field::Destination).contains(&self.vip.addr);
            (names_vip || rule.names_port(self.vip.port))
                && local.matches(rule).zip(elsewhere.matches(rule)).is_some_and(|(one, other)| one != other)
        };
        let is_apart = self.vip.addr.is_loopback() || rules.rules().any(sets_lo_apart);
        is_apart && rules.drops(&local).is_empty() && !rules.drops(&remote).is_empty()
    }
}
