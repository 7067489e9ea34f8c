//! The fields that firewall rules test, and the values that they compare them with.
//!
//! nft is run with `-nn`, which prints symbols as numbers. iptables prints names, so both forms are read.

use std::net::IpAddr;
use std::ops::RangeInclusive;

use crate::addr::Prefix;
use crate::text::integer::decimal_or_hex;

/// The names of a field's values, with their numbers.
type Symbols = &'static [(&'static str, u16)];

const PROTOCOLS: Symbols = &[
    ("icmp", 1),
    ("igmp", 2),
    ("tcp", 6),
    ("udp", 17),
    ("dccp", 33),
    ("gre", 47),
    ("esp", 50),
    ("ah", 51),
    ("icmpv6", 58),
    ("ipv6-icmp", 58),
    ("vrrp", 112),
    ("sctp", 132),
    ("udplite", 136),
];
/// Further names from /etc/protocols. They count only as values, because nft has other uses for words such as `ipv6`.
const OTHER_PROTOCOLS: Symbols = &[
    ("ggp", 3),
    ("ipencap", 4),
    ("ipv4", 4),
    ("st", 5),
    ("egp", 8),
    ("igp", 9),
    ("pup", 12),
    ("hmp", 20),
    ("xns-idp", 22),
    ("rdp", 27),
    ("iso-tp4", 29),
    ("xtp", 36),
    ("ddp", 37),
    ("idpr-cmtp", 38),
    ("ipv6", 41),
    ("ipv6-route", 43),
    ("ipv6-frag", 44),
    ("idrp", 45),
    ("rsvp", 46),
    ("skip", 57),
    ("ipv6-nonxt", 59),
    ("ipv6-opts", 60),
    ("rspf", 73),
    ("vmtp", 81),
    ("eigrp", 88),
    ("ospf", 89),
    ("ax.25", 93),
    ("ipip", 94),
    ("etherip", 97),
    ("encap", 98),
    ("pim", 103),
    ("ipcomp", 108),
    ("l2tp", 115),
    ("isis", 124),
    ("fc", 133),
    ("mobility-header", 135),
    ("mh", 135),
    ("mpls-in-ip", 137),
    ("manet", 138),
    ("hip", 139),
    ("shim6", 140),
    ("wesp", 141),
    ("rohc", 142),
    ("ethernet", 143),
];
/// `meta protocol` names the family by its EtherType.
const FAMILIES: Symbols = &[("ipv4", 2), ("ip", 2), ("0x0800", 2), ("ipv6", 10), ("ip6", 10), ("0x86dd", 10)];
const PACKET_TYPES: Symbols =
    &[("host", 0), ("unicast", 0), ("broadcast", 1), ("multicast", 2), ("other", 3)];
const ADDRESS_TYPES: Symbols =
    &[("unicast", 1), ("local", 2), ("broadcast", 3), ("anycast", 4), ("multicast", 5)];
const ICMP_TYPES: Symbols = &[("echo-reply", 0), ("destination-unreachable", 3), ("echo-request", 8)];
const ICMPV6_TYPES: Symbols = &[("packet-too-big", 2), ("echo-request", 128), ("echo-reply", 129)];
/// Only iptables counts a translated address as a state.
const STATES: Symbols =
    &[("invalid", 1), ("established", 2), ("related", 4), ("new", 8), ("untracked", 0x40), ("dnat", 0x80)];
const TCP_FLAGS: Symbols = &[
    ("fin", 1),
    ("syn", 2),
    ("rst", 4),
    ("psh", 8),
    ("ack", 0x10),
    ("urg", 0x20),
    ("all", 0x3f),
    ("none", 0),
];

/// A property of a packet that a rule can test. Numbers are those of the kernel.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Field {
    /// The interface on which the packet arrives.
    InInterface,
    /// The interface through which the packet leaves.
    OutInterface,
    /// The source MAC address.
    SourceMac,
    /// The address family.
    Family,
    /// The IP protocol.
    Protocol,
    /// The source address, or the sender of an ARP packet.
    Source,
    /// The destination address, or the target of an ARP packet.
    Destination,
    /// The destination port.
    Port,
    /// The source port.
    SourcePort,
    /// The connection tracking state.
    State,
    /// Whether the frame is unicast, broadcast or multicast.
    PacketType,
    /// The type of the route to the destination, such as local.
    AddressType,
    /// The type of an ICMP message.
    IcmpType,
    /// The type of an ICMPv6 message.
    Icmpv6Type,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Value {
    Numbers(RangeInclusive<u16>),
    Network(Prefix),
    Addresses(RangeInclusive<IpAddr>),
    /// A name that may end in a wildcard.
    Interface(String),
    /// A named set, or a form that is not understood.
    Unknown,
}

impl Value {
    pub(super) fn parse(field: Field, text: &str) -> Self {
        let parsed = match field {
            _ if text.starts_with('@') => None,
            Field::SourceMac => None,
            Field::InInterface | Field::OutInterface => Some(Self::Interface(text.replace('"', ""))),
            Field::Source | Field::Destination => Self::addresses(text),
            Field::Family => Self::numbers(text, FAMILIES),
            Field::Protocol => {
                Self::numbers(text, PROTOCOLS).or_else(|| Self::numbers(text, OTHER_PROTOCOLS))
            }
            Field::Port | Field::SourcePort => Self::numbers(text, &[]),
            Field::State => Self::numbers(text, STATES),
            Field::PacketType => Self::numbers(text, PACKET_TYPES),
            Field::AddressType => Self::numbers(text, ADDRESS_TYPES),
            Field::IcmpType => Self::numbers(text, ICMP_TYPES),
            Field::Icmpv6Type => Self::numbers(text, ICMPV6_TYPES),
        };
        parsed.unwrap_or(Self::Unknown)
    }

    fn addresses(text: &str) -> Option<Self> {
        match text.split_once('-') {
            Some((first, last)) => Some(Self::Addresses(first.parse().ok()?..=last.parse().ok()?)),
            None => text.parse().ok().map(Self::Network),
        }
    }

    fn numbers(text: &str, symbols: Symbols) -> Option<Self> {
        if let Some(&(_, number)) = symbols.iter().find(|(name, _)| name.eq_ignore_ascii_case(text)) {
            return Some(Self::Numbers(number..=number));
        }
        let (first, last) = text.split_once(['-', ':']).unwrap_or((text, text));
        Some(Self::Numbers(decimal_or_hex(first)?..=decimal_or_hex(last)?))
    }

    pub(super) fn includes_number(&self, number: u16) -> Option<bool> {
        let Self::Numbers(range) = self else { return None };
        Some(range.contains(&number))
    }

    pub(super) fn includes_address(&self, addr: IpAddr) -> Option<bool> {
        match self {
            Self::Network(network) => Some(network.contains(addr)),
            Self::Addresses(range) => Some(range.contains(&addr)),
            _ => None,
        }
    }

    /// A `name` of `None` stands for any interface except `lo`.
    pub(super) fn includes_interface(&self, name: Option<&str>) -> Option<bool> {
        let Self::Interface(pattern) = self else { return None };
        match pattern.strip_suffix(['*', '+']) {
            Some(start) => Some(name?.starts_with(start)),
            None if pattern == "lo" => Some(name == Some("lo")),
            None => Some(name? == pattern),
        }
    }

    pub(super) fn single_address(&self) -> Option<IpAddr> {
        let Self::Network(network) = self else { return None };
        network.is_host().then_some(network.addr)
    }

    pub(super) fn first_number(&self) -> Option<u16> {
        let Self::Numbers(range) = self else { return None };
        Some(*range.start())
    }
}

pub(super) fn is_protocol(word: &str) -> bool {
    PROTOCOLS.iter().any(|(name, _)| *name == word)
}

/// Parses TCP flags: `SYN,ACK`, `0x2,0x10` or `(0x2|0x10)`.
pub(super) fn tcp_flags(text: &str) -> Option<u8> {
    let mut flags = 0;
    for flag in text.trim_matches(['(', ')']).split([',', '|']) {
        flags |= u8::try_from(Value::numbers(flag, TCP_FLAGS)?.first_number()?).ok()?;
    }
    Some(flags)
}

/// Parses the target of a redirection: `8080`, `:8080` or `8080-8090`.
pub(super) fn first_port(text: &str) -> Option<u16> {
    Value::parse(Field::Port, text.trim_start_matches(':')).first_number()
}
