//! The syntax of a route's `encap` option. The numbers are from the kernel's lwtunnel.h, mpls_iptunnel.h and ila.h.

use super::entry::{Attributes, Namespace, Value};
use super::words::{Result, Words, number, octets};

const MPLS: u16 = 1;
const IP: u16 = 2;
const ILA: u16 = 3;
const IP6: u16 = 4;

/// Reads the words after `encap`, and returns the type of the encapsulation with its attributes.
pub(super) fn parse(words: &mut Words<'_>) -> Result<(u16, Attributes)> {
    let types = [("mpls", MPLS), ("ip", IP), ("ila", ILA), ("ip6", IP6)];
    let (_, kind) =
        words.value("mpls, ip, ip6 or ila", |word| types.into_iter().find(|(name, _)| *name == word))?;
    let mut attributes = Attributes::new();
    match kind {
        MPLS => attributes.insert(1, words.value("LABEL or LABEL/LABEL/...", labels)?),
        ILA => attributes.insert(1, words.value("a locator such as 2001:db8:0:1", locator)?),
        _ => None,
    };
    // The first word that is not an option of the encapsulation belongs to the route again.
    loop {
        let (attribute, value) = match kind {
            MPLS if words.accept("ttl") => (2, words.byte()?),
            IP | IP6 if words.accept("id") => (1, words.tunnel_id()?),
            IP | IP6 if words.accept("dst") => (2, Value::Bytes(octets(words.address()?))),
            IP | IP6 if words.accept("src") => (3, Value::Bytes(octets(words.address()?))),
            IP if words.accept("ttl") => (4, words.byte()?),
            IP6 if words.accept("hoplimit") => (4, words.byte()?),
            IP if words.accept("tos") => (5, Value::U8(words.id(Namespace::Tos)?)),
            IP6 if words.accept("tc") => (5, Value::U8(words.id(Namespace::Tos)?)),
            _ => return Ok((kind, attributes)),
        };
        attributes.insert(attribute, value);
    }
}

/// Encodes an MPLS label stack (RFC 3032).
fn labels(word: &str) -> Option<Value> {
    const BOTTOM_OF_STACK: u32 = 1 << 8;
    let entries = word.split('/').map(|label| number::<u32>(label)?.checked_mul(1 << 12));
    let mut entries: Vec<u32> = entries.collect::<Option<_>>()?;
    *entries.last_mut()? |= BOTTOM_OF_STACK;
    Some(Value::Bytes(entries.into_iter().flat_map(u32::to_be_bytes).collect()))
}

fn locator(word: &str) -> Option<Value> {
    let groups: Vec<u16> =
        word.split(':').map(|group| u16::from_str_radix(group, 16).ok()).collect::<Option<_>>()?;
    (groups.len() == 4).then(|| Value::Bytes(groups.into_iter().flat_map(u16::to_be_bytes).collect()))
}
