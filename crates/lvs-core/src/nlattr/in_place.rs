//! Writes and reads attributes without allocating, for the messages that come by the thousand.
//!
//! neli allocates a buffer for each attribute. That makes `ipvsctl -R` and `ipvsctl -Ln` a quarter slower with 10,000 real servers,
//! and `rs-prep` a fifth slower with 100,000 routes. All other messages use neli's attributes.

use neli::genl::AttrType;

use super::NESTED;

/// The size of the length and type fields that precede the payload.
const HEADER_BYTES: usize = 4;

fn header(kind: u16, len: usize) -> [u8; HEADER_BYTES] {
    let [a, b] = u16::try_from(len).unwrap_or(u16::MAX).to_ne_bytes();
    let [c, d] = kind.to_ne_bytes();
    [a, b, c, d]
}

/// Appends an attribute and its padding.
pub(crate) fn put(buf: &mut Vec<u8>, kind: impl Into<u16>, payload: &[u8]) {
    buf.extend_from_slice(&header(kind.into(), HEADER_BYTES + payload.len()));
    buf.extend_from_slice(payload);
    if payload.len() % 4 != 0 {
        buf.resize(buf.len().next_multiple_of(4), 0);
    }
}

/// Appends a nested attribute whose contents are written by `fill`.
pub(crate) fn nest(buf: &mut Vec<u8>, kind: impl Into<u16>, fill: impl FnOnce(&mut Vec<u8>)) {
    let start = buf.len();
    buf.extend_from_slice(&[0; HEADER_BYTES]);
    fill(buf);
    let header = header(kind.into() | NESTED, buf.len() - start);
    buf[start..start + HEADER_BYTES].copy_from_slice(&header);
}

/// Iterates over the type and payload of each attribute, and stops at a truncated one.
pub(crate) fn attrs<T: From<u16>>(mut bytes: &[u8]) -> impl Iterator<Item = (T, &[u8])> {
    std::iter::from_fn(move || {
        let [a, b, c, d] = *bytes.first_chunk()?;
        let len = usize::from(u16::from_ne_bytes([a, b]));
        let payload = bytes.get(HEADER_BYTES..len)?;
        bytes = bytes.get(len.next_multiple_of(4)..).unwrap_or_default();
        let kind = AttrType::<u16>::from(u16::from_ne_bytes([c, d]));
        Some((T::from(*kind.nla_type()), payload))
    })
}

/// Returns the payload of the first attribute of a type.
pub(crate) fn find(bytes: &[u8], kind: impl Into<u16>) -> Option<&[u8]> {
    let kind = kind.into();
    attrs::<u16>(bytes).find(|(found, _)| *found == kind).map(|(_, payload)| payload)
}
