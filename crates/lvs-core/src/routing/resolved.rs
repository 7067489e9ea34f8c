//! Routes and rules in the kernel's terms, and their comparison.

use std::collections::BTreeMap;

use neli::consts::rtnl::Rta;
use neli::types::{Buffer, RtBuffer};

use super::entry::{Attributes, Entry, Hop, Id, Namespace, Object, Placement, Value};
use super::uapi::{DST, FLOW, PRIORITY, SRC, fra, rta};
use super::words::octets;
use crate::addr::Family;
use crate::nlattr::{NESTED, rtattr, serialize};

/// The size of `struct rtnexthop`.
const HOP_HEADER_BYTES: usize = 8;

/// A route or rule that has numbers in place of all names: the contents of a netlink message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Resolved {
    pub(crate) object: Object,
    pub(crate) family: Family,
    pub(crate) to_len: u8,
    pub(crate) from_len: u8,
    pub(crate) kind: u8,
    pub(crate) tos: u8,
    pub(crate) scope: u8,
    /// The protocol of a route. A rule has it as an attribute.
    pub(crate) protocol: u8,
    pub(crate) flags: u8,
    pub(crate) placement: Placement,
    pub(crate) attributes: BTreeMap<u16, Vec<u8>>,
}

/// Converts values to bytes, and looks up names with the function.
struct Resolver<F>(F);

impl Entry {
    /// Replaces each name with the number that `look_up` returns.
    pub(crate) fn resolve<E>(
        &self,
        look_up: impl FnMut(Namespace, &str) -> Result<u32, E>,
    ) -> Result<Resolved, E> {
        let mut resolver = Resolver(look_up);
        let mut attributes = resolver.attributes(&self.attributes)?;
        attributes.extend(self.to.map(|to| (DST, octets(to.addr))));
        attributes.extend(self.from.map(|from| (SRC, octets(from.addr))));
        for hop in &self.hops {
            attributes.entry(rta::MULTIPATH).or_default().extend(resolver.hop(hop)?);
        }
        let mut protocol = resolver.byte(&self.protocol)?;
        if self.object == Object::Rule {
            attributes.insert(fra::PROTOCOL, vec![std::mem::take(&mut protocol)]);
        }
        Ok(Resolved {
            object: self.object,
            family: self.family,
            to_len: self.to.map_or(0, |to| to.len),
            from_len: self.from.map_or(0, |from| from.len),
            kind: self.kind,
            tos: resolver.byte(&self.tos)?,
            scope: resolver.byte(&self.scope)?,
            protocol,
            flags: self.flags,
            placement: self.placement,
            attributes,
        })
    }
}

impl<E, F: FnMut(Namespace, &str) -> Result<u32, E>> Resolver<F> {
    fn number(&mut self, id: &Id) -> Result<u32, E> {
        match id {
            Id::Number(number) => Ok(*number),
            Id::Name(namespace, name) => self.0(*namespace, name),
        }
    }

    fn byte(&mut self, id: &Id) -> Result<u8, E> {
        Ok(self.number(id)? as u8)
    }

    fn attributes(&mut self, attributes: &Attributes) -> Result<BTreeMap<u16, Vec<u8>>, E> {
        attributes.iter().map(|(kind, value)| Ok((*kind, self.payload(value)?))).collect()
    }

    fn payload(&mut self, value: &Value) -> Result<Vec<u8>, E> {
        Ok(match value {
            Value::Bytes(bytes) => bytes.clone(),
            Value::Interface(name) => format!("{name}\0").into_bytes(),
            Value::U8(id) => vec![self.byte(id)?],
            Value::U32(id) => self.number(id)?.to_ne_bytes().to_vec(),
            Value::Realms(from, to) => ((self.number(from)? << 16) | self.number(to)?).to_ne_bytes().to_vec(),
            Value::Nested(attributes) => serialize(&rtattrs(&self.attributes(attributes)?)),
        })
    }

    fn hop(&mut self, hop: &Hop) -> Result<Vec<u8>, E> {
        let mut attributes = self.attributes(&hop.attributes)?;
        let interface = attributes.remove(&rta::OIF).unwrap_or(vec![0; 4]);
        let attributes = serialize(&rtattrs(&attributes));
        let len = u16::try_from(HOP_HEADER_BYTES + attributes.len()).unwrap_or(u16::MAX);
        Ok([&len.to_ne_bytes()[..], &[hop.flags, hop.extra_weight], &interface, &attributes].concat())
    }
}

fn rtattrs(attributes: &BTreeMap<u16, Vec<u8>>) -> RtBuffer<Rta, Buffer> {
    let mut attrs = RtBuffer::new();
    for (&kind, payload) in attributes {
        // The newer encapsulations require this flag. In a rule, the same number is an attribute of one byte.
        let flag = if kind == rta::ENCAP && payload.len() > 1 { NESTED } else { 0 };
        attrs.push(rtattr(Rta::from(kind | flag), payload.as_slice()));
    }
    attrs
}

impl Resolved {
    pub(crate) fn rtattrs(&self) -> RtBuffer<Rta, Buffer> {
        rtattrs(&self.attributes)
    }

    /// Returns true if this is a rule, and `found` is the same rule as the kernel reports it.
    pub fn is_rule(&self, found: &Self) -> bool {
        // The kernel has no protocols for rules before Linux 4.17.
        let is_same = |kind: u16| {
            self.rule_attribute(kind) == found.rule_attribute(kind)
                || kind == fra::PROTOCOL && !found.attributes.contains_key(&kind)
        };
        // Later attributes are masks that the kernel adds to these.
        self.object == Object::Rule && self.header() == found.header() && (DST..=fra::DSCP).all(is_same)
    }

    fn header(&self) -> (Object, Family, [u8; 5]) {
        (self.object, self.family, [self.to_len, self.from_len, self.kind, self.tos, self.flags])
    }

    /// Returns an attribute of a rule unless it has its default value, which the kernel may or may not report.
    fn rule_attribute(&self, kind: u16) -> Option<&Vec<u8>> {
        let default = if matches!(kind, fra::SUPPRESS_PREFIXLEN | fra::SUPPRESS_IFGROUP) { 0xff } else { 0 };
        self.attributes.get(&kind).filter(|payload| payload.iter().any(|byte| *byte != default))
    }

    /// Returns true if `deleted`, which the kernel has deleted when asked to delete this entry, is a different one.
    ///
    /// The kernel compares only what a request specifies, so `deleted` is different if it specifies more.
    pub(crate) fn is_less_specific_than(&self, deleted: &Self) -> bool {
        let has = |entry: &Self, kinds: &[u16]| kinds.iter().any(|kind| entry.attributes.contains_key(kind));
        let lacks = |kinds: &[u16]| has(deleted, kinds) && !has(self, kinds);
        let lacks_gateway = lacks(&[rta::GATEWAY, rta::VIA, rta::MULTIPATH]);
        match (self.object, self.family) {
            (Object::Rule, _) => {
                let is_extra =
                    |kind| kind != PRIORITY && deleted.rule_attribute(kind).is_some() && !has(self, &[kind]);
                self.header() != deleted.header() || (DST..=fra::DSCP).any(is_extra)
            }
            // IPv6 routes with the same metric and next hop cannot coexist.
            (Object::Route, Family::Inet6) => lacks_gateway,
            (Object::Route, Family::Inet) => {
                lacks_gateway
                    || [PRIORITY, rta::PREFSRC, rta::METRICS, rta::MULTIPATH]
                        .into_iter()
                        .any(|kind| lacks(&[kind]))
                    || [FLOW, rta::ENCAP].into_iter().any(|kind| lacks(&[kind, rta::MULTIPATH]))
            }
        }
    }
}
