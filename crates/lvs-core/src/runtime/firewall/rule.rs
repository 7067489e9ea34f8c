//! A firewall rule, independent of its syntax. Its tests return `None` if the result cannot be known.

use std::net::IpAddr;

use super::values::{Field, Value};
use crate::addr::Prefix;

/// Parts of the conditions that limit a rate.
const LIMITS: [&str; 4] = ["--limit ", "--hashlimit-", "--hitcount", "limit rate"];

/// What a rule does with a packet that it matches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Accepts the packet.
    Accept,
    /// Drops or rejects the packet.
    Drop,
    /// Returns to the calling chain.
    Return,
    /// Calls a chain. With iptables, this may also be a target that is not modelled here.
    Jump(String),
    /// Continues in another chain, without returning.
    Goto(String),
    /// Changes the destination.
    Dnat,
    /// Delivers the packet to this host, optionally to another port.
    Redirect(Option<u16>),
    /// Changes the source address. The new one is `None` for masquerading, or if there are several.
    Snat(Option<IpAddr>),
    /// Sets the bits `mask` of the packet's mark.
    Mark {
        /// The new value of those bits.
        value: u32,
        /// The bits that change.
        mask: u32,
    },
    /// Sets a mark that depends on the packet or its connection.
    ComputedMark,
    /// Exempts the packet from connection tracking.
    Notrack,
    /// May do anything, like a queue or a named verdict map.
    Unknown,
}

impl Action {
    /// Returns true if the action translates an address or a port.
    pub fn is_nat(&self) -> bool {
        matches!(self, Self::Dnat | Self::Redirect(_) | Self::Snat(_))
    }
}

/// One condition of a rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Match {
    OneOf(Field, Vec<Value>),
    NoneOf(Field, Vec<Value>),
    /// Of the TCP flags in `mask`, exactly those in `value` are set.
    TcpFlags {
        mask: u8,
        value: u8,
        is_negated: bool,
    },
    Unknown,
}

impl Match {
    /// Parses a comma-separated list of values.
    pub(super) fn parse(field: Field, is_negated: bool, list: &str) -> Self {
        let values = list.split(',').map(|text| Value::parse(field, text.trim())).collect();
        if is_negated { Self::NoneOf(field, values) } else { Self::OneOf(field, values) }
    }

    pub(super) fn field(&self) -> Option<Field> {
        match self {
            Self::OneOf(field, _) | Self::NoneOf(field, _) => Some(*field),
            Self::TcpFlags { .. } | Self::Unknown => None,
        }
    }

    /// Evaluates the condition. `includes` compares one of its values with the packet.
    pub(super) fn test(&self, includes: impl Fn(Field, &Value) -> Option<bool>) -> Option<bool> {
        let (Self::OneOf(field, values) | Self::NoneOf(field, values)) = self else { return None };
        let is_absent = all(values.iter().map(|value| Some(!includes(*field, value)?)))?;
        Some(is_absent == matches!(self, Self::NoneOf(..)))
    }
}

/// The logical AND of results that may be unknown.
pub(super) fn all(results: impl Iterator<Item = Option<bool>>) -> Option<bool> {
    let mut combined = Some(true);
    for result in results {
        match result {
            Some(true) => {}
            Some(false) => return Some(false),
            None => combined = None,
        }
    }
    combined
}

/// One action with its conditions. A listed rule with several actions, such as a verdict map, becomes several of these.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rule {
    pub(super) matches: Vec<Match>,
    /// What happens to a packet that meets all conditions.
    pub action: Action,
    /// The rule as it was listed.
    pub text: String,
}

impl Rule {
    /// Returns true if the rule has a condition on `field`.
    pub fn tests(&self, field: Field) -> bool {
        self.matches.iter().any(|condition| condition.field() == Some(field))
    }

    /// Returns true if the rule's only condition is that `field` has certain values.
    pub fn tests_only(&self, field: Field) -> bool {
        matches!(self.matches[..], [Match::OneOf(tested, _)] if tested == field)
    }

    /// Returns true if the rule has a condition that is not understood, and contains one of these texts.
    pub(super) fn has_unknown(&self, texts: &[&str]) -> bool {
        self.matches.contains(&Match::Unknown) && texts.iter().any(|text| self.text.contains(text))
    }

    /// Returns true if the rule limits the rate of packets.
    pub(super) fn is_limit(&self) -> bool {
        self.has_unknown(&LIMITS)
    }

    /// Returns whether an address meets the conditions on `field`.
    pub fn admits_address(&self, field: Field, addr: IpAddr) -> Option<bool> {
        self.admits(field, |value| value.includes_address(addr))
    }

    /// Returns whether a number meets the conditions on `field`.
    pub fn admits_number(&self, field: Field, number: u16) -> Option<bool> {
        self.admits(field, |value| value.includes_number(number))
    }

    /// Returns whether an interface meets the conditions on `field`.
    pub fn admits_interface(&self, field: Field, name: &str) -> Option<bool> {
        self.admits(field, |value| value.includes_interface(Some(name)))
    }

    fn admits(&self, field: Field, includes: impl Fn(&Value) -> Option<bool>) -> Option<bool> {
        let conditions = self.matches.iter().filter(|condition| condition.field() == Some(field));
        all(conditions.map(|condition| condition.test(|_, value| includes(value))))
    }

    /// Returns the single addresses that the rule selects by `field`. Networks and negated addresses are left out.
    pub fn addresses(&self, field: Field) -> Vec<IpAddr> {
        self.selected(field).iter().filter_map(Value::single_address).collect()
    }

    /// Returns the numbers that the rule selects by `field`. A range is represented by its first number.
    pub fn numbers(&self, field: Field) -> Vec<u16> {
        self.selected(field).iter().filter_map(Value::first_number).collect()
    }

    /// Returns true if the rule selects this destination port by itself, rather than as part of a range.
    pub(super) fn names_port(&self, port: u16) -> bool {
        self.selected(Field::Port).contains(&Value::Numbers(port..=port))
    }

    /// Returns true for an SNAT rule that is not limited to certain source networks, as those for containers are.
    pub fn masquerades_any_source(&self) -> bool {
        let is_unlimited =
            matches!(self.selected(Field::Source), [] | [Value::Network(Prefix { len: 0, .. })]);
        is_unlimited && matches!(self.action, Action::Snat(_))
    }

    fn selected(&self, field: Field) -> &[Value] {
        for condition in &self.matches {
            match condition {
                Match::OneOf(tested, values) if *tested == field => return values,
                _ => {}
            }
        }
        &[]
    }
}
