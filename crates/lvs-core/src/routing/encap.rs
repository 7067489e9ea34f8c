//! The syntax of a route's `encap` option. The numbers are from the kernel's lwtunnel.h, mpls_iptunnel.h and ila.h.

use super::entry::{Attributes, Namespace, Value};
use super::segments;
use super::words::{Result, Words, octets};
use crate::text::integer::c_unsigned;

const MPLS: u16 = 1;
const IP: u16 = 2;
const ILA: u16 = 3;
const IP6: u16 = 4;
const SEG6: u16 = 5;
const SEG6_LOCAL: u16 = 7;
const RPL: u16 = 8;

const ILA_CHECKSUM_MODES: [&str; 4] = ["adj-transport", "neutral-map", "no-action", "neutral-map-auto"];

/// Reads the words after `encap`, and returns the type of the encapsulation with its attributes.
pub(super) fn parse(words: &mut Words<'_>) -> Result<(u16, Attributes)> {
    let kinds = [MPLS, IP, IP6, ILA, SEG6, SEG6_LOCAL, RPL];
    let kind = kinds[usize::from(words.choice(&["mpls", "ip", "ip6", "ila", "seg6", "seg6local", "rpl"])?)];
    let mut attributes = Attributes::new();
    match kind {
        MPLS => attributes.insert(1, words.value("LABEL or LABEL/LABEL/...", labels)?),
        ILA => attributes.insert(1, words.value("a locator such as 2001:db8:0:1", locator)?),
        SEG6 => attributes.insert(1, segments::tunnel(words)?),
        RPL => attributes.insert(1, segments::rpl_header(words)?),
        SEG6_LOCAL => return Ok((kind, segments::local_action(words)?)),
        _ => None,
    };
    let mut flags = 0;
    let mut with_flag = |flag: u8| {
        flags |= flag;
        Value::Bytes(vec![0, flags])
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
            IP | IP6 if words.accept("csum") => (6, with_flag(0x01)),
            IP | IP6 if words.accept("key") => (6, with_flag(0x04)),
            IP | IP6 if words.accept("seq") => (6, with_flag(0x08)),
            ILA if words.accept("csum-mode") => (7, Value::Bytes(vec![words.choice(&ILA_CHECKSUM_MODES)?])),
            ILA if words.accept("ident-type") => (8, words.value("luid or use-format", identifier_type)?),
            ILA if words.accept("hook-type") => (9, Value::Bytes(vec![words.choice(&["output", "input"])?])),
            _ => return Ok((kind, attributes)),
        };
        attributes.insert(attribute, value);
    }
}

/// Encodes an MPLS label stack (RFC 3032).
fn labels(word: &str) -> Option<Value> {
    const BOTTOM_OF_STACK: u32 = 1 << 8;
    let entries = word.split('/').map(|label| c_unsigned::<u32>(label)?.checked_mul(1 << 12));
    let mut entries: Vec<u32> = entries.collect::<Option<_>>()?;
    *entries.last_mut()? |= BOTTOM_OF_STACK;
    Some(Value::Bytes(entries.into_iter().flat_map(u32::to_be_bytes).collect()))
}

fn identifier_type(word: &str) -> Option<Value> {
    match word {
        "luid" => Some(Value::Bytes(vec![1])),
        "use-format" => Some(Value::Bytes(vec![32])),
        _ => None,
    }
}

fn locator(word: &str) -> Option<Value> {
    let groups: Vec<u16> =
        word.split(':').map(|group| u16::from_str_radix(group, 16).ok()).collect::<Option<_>>()?;
    (groups.len() == 4).then(|| Value::Bytes(groups.into_iter().flat_map(u16::to_be_bytes).collect()))
}
