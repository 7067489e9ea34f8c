//! The syntax of a route's `encap` option. The numbers are from the kernel's lwtunnel.h, mpls_iptunnel.h and ila.h.

use std::net::Ipv6Addr;

use super::entry::{Attributes, Namespace, Value};
use super::words::{Result, Words, number, octets};
use crate::nlattr::NESTED;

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
        SEG6 => attributes.insert(1, tunnel(words)?),
        RPL => attributes.insert(1, rpl_header(words)?),
        SEG6_LOCAL => return Ok((kind, local_action(words)?)),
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
    let entries = word.split('/').map(|label| number::<u32>(label)?.checked_mul(1 << 12));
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

// The encapsulations that route through a list of IPv6 addresses: `seg6`, `seg6local` and `rpl`. The numbers are from the
// kernel's seg6_iptunnel.h and seg6_local.h.

const MODES: [&str; 5] = ["inline", "encap", "l2encap", "encap.red", "l2encap.red"];
/// The actions of `seg6local`, which the kernel numbers from 1.
#[rustfmt::skip]
const ACTIONS: [&str; 16] = [
    "End", "End.X", "End.T", "End.DX2", "End.DX6", "End.DX4", "End.DT6", "End.DT4",
    "End.B6", "End.B6.Encaps", "End.BM", "End.S", "End.AS", "End.AM", "End.BPF", "End.DT46",
];
/// With more segments, the length of a routing header would not fit into its field.
const MAX_SEGMENTS: usize = 124;

/// Reads `mode MODE segs LIST [hmac KEY]`.
fn tunnel(words: &mut Words<'_>) -> Result<Value> {
    words.accept("mode");
    let mode = words.choice(&MODES)?;
    let header = segment_header(words, MODES[usize::from(mode)] == "inline")?;
    Ok(Value::Bytes([&u32::from(mode).to_ne_bytes()[..], &header].concat()))
}

/// Reads `action ACTION` and its options.
fn local_action(words: &mut Words<'_>) -> Result<Attributes> {
    words.accept("action");
    let action = words.choice(&ACTIONS)?;
    let is_inline = ACTIONS[usize::from(action)] != "End.B6.Encaps";
    let mut attributes = Attributes::from([(1, Value::number(u32::from(action) + 1))]);
    let counters = Attributes::from([2, 3, 4].map(|counter| (counter, Value::Bytes(vec![0; 8]))));
    loop {
        let (attribute, value) = match () {
            () if words.accept("srh") => (2, Value::Bytes(segment_header(words, is_inline)?)),
            () if words.accept("table") => (3, Value::U32(words.id(Namespace::Table)?)),
            () if words.accept("nh4") => (4, Value::Bytes(octets(words.address()?))),
            () if words.accept("nh6") => (5, Value::Bytes(octets(words.address()?))),
            () if words.accept("iif") => (6, words.interface_index()?),
            () if words.accept("oif") => (7, words.interface_index()?),
            () if words.accept("vrftable") => (9, Value::U32(words.id(Namespace::Table)?)),
            () if words.accept("count") => (10 | NESTED, Value::Nested(counters.clone())),
            () => return Ok(attributes),
        };
        attributes.insert(attribute, value);
    }
}

/// Reads `segs LIST`, and encodes an RPL source route header (RFC 6554 3).
fn rpl_header(words: &mut Words<'_>) -> Result<Value> {
    let segments = segments(words)?;
    let count = segments.len() as u8;
    Ok(Value::Bytes([&[0, 2 * count, 3, count, 0, 0, 0, 0], segments.as_flattened()].concat()))
}

/// Reads `segs LIST [hmac KEY]`, and encodes a segment routing header (RFC 8754 2).
fn segment_header(words: &mut Words<'_>, is_inline: bool) -> Result<Vec<u8>> {
    const HAS_HMAC: u8 = 0x08;
    let mut segments = segments(words)?;
    if is_inline {
        // The kernel puts the packet's own destination here.
        segments.insert(0, [0; 16]);
    }
    let (mut body, last) = (segments.concat(), segments.len() as u8 - 1);
    let mut flags = 0;
    if words.accept("hmac") {
        flags = HAS_HMAC;
        // The type and length of the TLV, the key's ID, and room for the HMAC.
        body.extend([&[5, 38, 0, 0][..], &words.number(u32::MAX)?.to_be_bytes(), &[0; 32]].concat());
    }
    Ok([&[0, (body.len() / 8) as u8, 4, last, last, flags, 0, 0][..], &body].concat())
}

/// Reads `segs LIST`, and returns the last segment first.
fn segments(words: &mut Words<'_>) -> Result<Vec<[u8; 16]>> {
    words.accept("segs");
    words.value("a list of IPv6 addresses", |list| {
        list.rsplitn(MAX_SEGMENTS, ',').map(|text| Some(text.parse::<Ipv6Addr>().ok()?.octets())).collect()
    })
}
