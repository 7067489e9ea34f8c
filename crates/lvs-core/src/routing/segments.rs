//! The encapsulations that route through a list of IPv6 addresses: `seg6`, `seg6local` and `rpl`. The numbers are from the
//! kernel's seg6_iptunnel.h and seg6_local.h.

use std::net::Ipv6Addr;

use super::entry::{Attributes, Namespace, Value};
use super::words::{Result, Words, octets};
use crate::nlattr::NESTED;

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
pub(super) fn tunnel(words: &mut Words<'_>) -> Result<Value> {
    words.accept("mode");
    let mode = words.choice(&MODES)?;
    let header = segment_header(words, MODES[usize::from(mode)] == "inline")?;
    Ok(Value::Bytes([&u32::from(mode).to_ne_bytes()[..], &header].concat()))
}

/// Reads `action ACTION` and its options.
pub(super) fn local_action(words: &mut Words<'_>) -> Result<Attributes> {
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
pub(super) fn rpl_header(words: &mut Words<'_>) -> Result<Value> {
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
