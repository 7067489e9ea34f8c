//! The description of an incoming packet that firewall rules are evaluated against.

use std::net::IpAddr;

use pnet::packet::tcp::TcpFlags;

use super::Chain;
use super::rule::{Match, Rule, all};
use super::values::{Field, Value};
use crate::addr::{Endpoint, Family};
use crate::ipvs::table::Protocol;

const ICMP: u8 = 1;
const TCP: u8 = 6;
const ICMPV6: u8 = 58;
const DESTINATION_UNREACHABLE: u8 = 3;
const PACKET_TOO_BIG: u8 = 2;

/// The way that a packet takes through this host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Path {
    Received,
    Forwarded,
    Sent,
}

/// The state that connection tracking assigns to a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConnectionState {
    /// A packet of a connection that is not tracked yet. Every VRRP advertisement is one, because none is answered.
    New,
    /// A packet that fits no tracked connection.
    Invalid,
}

/// An incoming packet to evaluate against the firewall rules. If a rule tests a property that is left unset, it is
/// unknown whether the rule matches.
#[derive(Clone, Copy, Debug)]
pub struct Inbound<'a> {
    pub(super) interface: Option<&'a str>,
    pub(super) family: Family,
    pub(super) protocol: u8,
    pub(super) destination: Option<IpAddr>,
    pub(super) port: Option<u16>,
    pub(super) source_port: Option<u16>,
    pub(super) tcp_flags: Option<u8>,
    pub(super) icmp_type: Option<u8>,
    pub(super) state: ConnectionState,
    /// Whether a NOTRACK rule overrides `state`, or `None` if that is unknown.
    pub(super) is_untracked: Option<bool>,
    pub(super) source: Option<IpAddr>,
    /// True if the source is none of those that the rules list.
    pub(super) is_stranger: bool,
    pub(super) path: Path,
}

impl<'a> Inbound<'a> {
    /// Describes the first packet of a connection with this IP protocol number, sent to any local address.
    /// Without an interface it arrives on any interface except `lo`.
    pub fn new(interface: impl Into<Option<&'a str>>, family: Family, protocol: u8) -> Self {
        let interface = interface.into();
        Self {
            interface,
            family,
            protocol,
            destination: None,
            port: None,
            source_port: None,
            tcp_flags: (protocol == TCP).then_some(TcpFlags::SYN),
            icmp_type: None,
            state: ConnectionState::New,
            is_untracked: Some(false),
            source: None,
            is_stranger: false,
            path: Path::Received,
        }
    }

    /// Describes the first packet of a client of a service. Port 0 stands for any port.
    pub fn opening(interface: Option<&'a str>, protocol: Protocol, to: Endpoint) -> Self {
        let number = u8::try_from(protocol.number()).unwrap_or_default();
        let packet = Self::new(interface, Family::of(to.addr), number).to(to.addr);
        Self { port: (to.port != 0).then_some(to.port), ..packet }
    }

    /// Describes the ICMP "fragmentation needed" or ICMPv6 "packet too big" message that a router sends to `destination`.
    pub fn too_big(destination: IpAddr) -> Self {
        let (protocol, icmp_type) =
            if destination.is_ipv4() { (ICMP, DESTINATION_UNREACHABLE) } else { (ICMPV6, PACKET_TOO_BIG) };
        Self {
            icmp_type: Some(icmp_type),
            ..Self::new(None, Family::of(destination), protocol).to(destination)
        }
    }

    /// Sets the destination: a local address or a multicast group.
    #[must_use]
    pub fn to(self, destination: IpAddr) -> Self {
        Self { destination: Some(destination), ..self }
    }

    /// Sets the destination port.
    #[must_use]
    pub fn port(self, port: u16) -> Self {
        Self { port: Some(port), ..self }
    }

    /// Describes a packet that opens no connection, and has this state of connection tracking. With TCP, it is an ACK.
    #[must_use]
    pub fn later(self, state: ConnectionState) -> Self {
        Self { state, tcp_flags: self.tcp_flags.and(Some(TcpFlags::ACK)), ..self }
    }

    /// Describes the FIN of a TCP connection that is not tracked.
    #[must_use]
    pub fn closing(self) -> Self {
        Self { state: ConnectionState::Invalid, tcp_flags: Some(TcpFlags::FIN | TcpFlags::ACK), ..self }
    }

    /// Describes a packet from a source that is on none of the administrator's lists, whether they allow or deny.
    #[must_use]
    pub fn of_stranger(self) -> Self {
        Self { is_stranger: true, ..self }
    }

    /// Describes a packet that this host routes to another one, so that the forward chains apply instead of the input chains.
    #[must_use]
    pub fn forwarded(self) -> Self {
        Self { path: Path::Forwarded, ..self }
    }

    /// Sets the source address.
    #[must_use]
    pub fn source(self, source: IpAddr) -> Self {
        Self { source: Some(source), ..self }
    }

    /// Reverses the direction: this host sends the packet through the interface.
    #[must_use]
    pub fn sent(self) -> Self {
        Self { path: Path::Sent, ..self }
    }

    /// Returns whether the packet meets all conditions of a rule, or `None` if that is unknown.
    pub(super) fn matches(&self, rule: &Rule) -> Option<bool> {
        all(rule.matches.iter().map(|condition| self.meets(condition)))
    }

    pub(super) fn meets(&self, condition: &Match) -> Option<bool> {
        match condition {
            Match::TcpFlags { mask, value, is_negated } => {
                Some((self.tcp_flags? & mask == *value) != *is_negated)
            }
            Match::OneOf(Field::Source | Field::SourceMac, values) if self.is_stranger => {
                Some(values.iter().any(|value| matches!(value, Value::Network(network) if network.len == 0)))
            }
            _ => condition.test(|field, value| self.has(field, value)),
        }
    }

    /// Returns true if the chain's table handles the packet's family.
    pub(super) fn is_seen_by(&self, chain: &Chain) -> bool {
        ["netdev", "inet", if self.family == Family::Inet { "ip" } else { "ip6" }]
            .contains(&chain.family.as_str())
    }

    fn has(&self, field: Field, value: &Value) -> Option<bool> {
        let is_sent = self.path == Path::Sent;
        match field {
            Field::InInterface if !is_sent => value.includes_interface(self.interface),
            Field::OutInterface if is_sent => value.includes_interface(self.interface),
            Field::Family => value.includes_number(self.family.number()),
            Field::Protocol => value.includes_number(self.protocol.into()),
            Field::Source => value.includes_address(self.source?),
            Field::Destination => value.includes_address(self.destination?),
            Field::Port if self.port.is_none() && Protocol::from_number(self.protocol.into()).is_none() => {
                Some(false)
            }
            Field::Port => value.includes_number(self.port?),
            Field::SourcePort => value.includes_number(self.source_port?),
            Field::IcmpType | Field::Icmpv6Type => value.includes_number(self.icmp_type?.into()),
            Field::State => self.has_state(value),
            Field::PacketType => value.includes_number(if self.is_multicast() { 2 } else { 0 }),
            Field::AddressType if self.path == Path::Received => {
                value.includes_number(if self.is_multicast() { 5 } else { 2 })
            }
            _ => None,
        }
    }

    fn has_state(&self, value: &Value) -> Option<bool> {
        let if_tracked = value.includes_number(if self.state == ConnectionState::New { 8 } else { 1 })?;
        let if_untracked = value.includes_number(0x40)?;
        Some(if if_tracked == if_untracked || self.is_untracked? { if_untracked } else { if_tracked })
    }

    pub(super) fn is_multicast(&self) -> bool {
        self.destination.is_some_and(|address| address.is_multicast())
    }
}
