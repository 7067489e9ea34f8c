//! A parsed route or rule.

use std::collections::BTreeMap;

use super::uapi::{PRIORITY, fra, rta};
use super::words::{ParseError, Words};
use super::{route, rule};
use crate::addr::{Family, Prefix};

/// The kind of an [`Entry`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Object {
    /// An entry of a routing table.
    Route,
    /// A policy routing rule.
    Rule,
}

/// A route or rule. Entries are equal if their lines differ only in notation or in the order of their options.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Entry {
    pub(crate) object: Object,
    pub(crate) family: Family,
    /// The destination, or `None` for all addresses.
    pub(crate) to: Option<Prefix>,
    pub(super) from: Option<Prefix>,
    /// The type of a route, or the action of a rule.
    pub(super) kind: u8,
    pub(super) tos: Id,
    pub(super) scope: Id,
    pub(super) protocol: Id,
    pub(super) flags: u8,
    pub(super) placement: Placement,
    pub(super) attributes: Attributes,
    /// The next hops of a multipath route.
    pub(super) hops: Vec<Hop>,
}

/// Where a route goes if the table has another one with the same destination and metric.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Placement {
    #[default]
    Prepend,
    Append,
    /// The route is not added.
    Exclusive,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Hop {
    /// The weight minus one, as the kernel stores it.
    pub(super) extra_weight: u8,
    pub(super) flags: u8,
    pub(super) attributes: Attributes,
}

/// Netlink attributes by type.
pub(super) type Attributes = BTreeMap<u16, Value>;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Value {
    /// A payload that does not depend on the host.
    Bytes(Vec<u8>),
    Interface(String),
    U8(Id),
    U32(Id),
    /// The source and destination realms.
    Realms(Id, Id),
    Nested(Attributes),
}

/// A number, or a name that the host defines.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Id {
    Number(u32),
    Name(Namespace, String),
}

/// What a name refers to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Namespace {
    Interface,
    /// The table of a VRF interface.
    Vrf,
    Table,
    Protocol,
    Scope,
    Tos,
    Realm,
    Group,
    IpProtocol,
}

impl Value {
    pub(super) fn number(number: u32) -> Self {
        Self::U32(Id::Number(number))
    }
}

impl Entry {
    /// Parses the arguments of `ip route add` or `ip rule add`, with long option names and the defaults of `ip`. Without
    /// `family`, the addresses determine it. A route may also have one of the words `add`, `append` and `prepend`.
    ///
    /// # Errors
    /// An option is unknown or has an invalid value, or a route has no destination.
    pub fn parse(object: Object, family: Option<Family>, words: &[&str]) -> Result<Self, ParseError> {
        let mut words = Words::new(words, family);
        let mut entry = Self {
            object,
            family: Family::Inet,
            to: None,
            from: None,
            kind: 0,
            tos: Id::Number(0),
            scope: Id::Number(0),
            protocol: Id::Number(0),
            flags: 0,
            placement: Placement::default(),
            attributes: Attributes::new(),
            hops: Vec::new(),
        };
        match object {
            Object::Route => route::parse(&mut entry, &mut words)?,
            Object::Rule => rule::parse(&mut entry, &mut words)?,
        }
        Ok(entry)
    }

    /// Returns true if the entry's `protocol` is this number.
    pub fn has_protocol(&self, number: u8) -> bool {
        self.protocol == Id::Number(number.into())
    }

    /// Returns the destination if this is a route.
    pub fn route_destination(&self) -> Option<Prefix> {
        let addr = if self.family == Family::Inet { [0; 4].into() } else { [0_u8; 16].into() };
        (self.object == Object::Route).then_some(self.to.unwrap_or(Prefix { addr, len: 0 }))
    }

    /// Returns the interfaces that the entry names, except those of the next hops of a multipath route.
    pub fn interfaces(&self) -> impl Iterator<Item = &str> {
        [fra::IIFNAME, fra::OIFNAME, rta::OIF].into_iter().filter_map(|kind| {
            match self.attributes.get(&kind)? {
                Value::Interface(name) | Value::U32(Id::Name(Namespace::Interface, name)) => {
                    Some(name.as_str())
                }
                _ => None,
            }
        })
    }

    /// Returns true if the kernel might not tell the two apart: routes with the same destination, and rules with the same
    /// preference.
    pub fn overlaps(&self, other: &Self) -> bool {
        (self.object, self.family) == (other.object, other.family)
            && match self.object {
                Object::Route => self.to == other.to,
                Object::Rule => self.attributes.get(&PRIORITY) == other.attributes.get(&PRIORITY),
            }
    }

    pub(crate) fn has(&self, attribute: u16) -> bool {
        self.attributes.contains_key(&attribute)
    }
}
