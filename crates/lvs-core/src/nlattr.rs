//! Shorthands for building, serializing and parsing neli's netlink attributes and messages.

pub(crate) mod in_place;

use std::fmt::Debug;
use std::io::Cursor;

use neli::attr::Attribute;
use neli::consts::genl::NlAttrType;
use neli::consts::rtnl::RtaType;
use neli::genl::{AttrType, Nlattr, NlattrBuilder};
use neli::rtnl::{Rtattr, RtattrBuilder};
use neli::types::{Buffer, GenlBuffer, RtBuffer};
use neli::{FromBytesWithInput, Size, ToBytes};

/// `NLA_F_NESTED`, which is set in the type of an attribute that contains attributes.
pub(crate) const NESTED: u16 = 0x8000;
/// Most requests fit, so that their buffer need not grow.
const INITIAL_CAPACITY: usize = 256;

/// Unwraps the result of one of neli's builders.
///
/// # Panics
/// Panics if the builder lacks a required field, which never depends on input.
pub(crate) fn built<T>(result: Result<T, impl Debug>) -> T {
    result.expect("all required fields are set")
}

/// Builds an attribute of generic netlink or netfilter. A string gets a terminating NUL.
pub(crate) fn attr<T: NlAttrType>(kind: T, payload: impl Size + ToBytes) -> Nlattr<T, Buffer> {
    let kind = AttrType::from(kind.into());
    built(NlattrBuilder::default().nla_type(kind).nla_payload(payload).build())
}

/// Builds an attribute of generic netlink or netfilter that contains other attributes.
pub(crate) fn nested<T: NlAttrType, U: NlAttrType>(
    kind: T,
    children: impl IntoIterator<Item = Nlattr<U, Buffer>>,
) -> Nlattr<T, Buffer> {
    attr(T::from(kind.into() | NESTED), GenlBuffer::from_iter(children))
}

/// Builds an rtnetlink attribute. A string gets a terminating NUL.
pub(crate) fn rtattr<T: RtaType>(kind: T, payload: impl Size + ToBytes) -> Rtattr<T, Buffer> {
    built(RtattrBuilder::default().rta_type(kind).rta_payload(payload).build())
}

/// Builds an rtnetlink attribute that contains other attributes.
pub(crate) fn rtattr_nested<T: RtaType, U: RtaType>(
    kind: T,
    children: impl IntoIterator<Item = Rtattr<U, Buffer>>,
) -> Rtattr<T, Buffer> {
    rtattr(T::from(kind.into() | NESTED), RtBuffer::from_iter(children))
}

/// Serializes a message or a list of attributes.
pub(crate) fn serialize(value: &impl ToBytes) -> Vec<u8> {
    let mut bytes = Cursor::new(Vec::with_capacity(INITIAL_CAPACITY));
    value.to_bytes(&mut bytes).expect("writing to a Vec cannot fail");
    bytes.into_inner()
}

/// Parses a message body or a list of attributes. Returns `None` if any part is truncated. Unknown types and flags are kept.
pub fn parse<T: FromBytesWithInput<Input = usize>>(bytes: &[u8]) -> Option<T> {
    T::from_bytes_with_input(&mut Cursor::new(bytes), bytes.len()).ok()
}

/// Returns the payload of an attribute.
pub fn payload<T>(attribute: &impl Attribute<T>) -> &[u8] {
    attribute.payload().as_ref()
}

/// Reads a string up to the first NUL. Returns `None` if it is not UTF-8.
///
/// neli's own conversion to `String` panics on an empty payload.
pub(crate) fn text<T>(attribute: &impl Attribute<T>) -> Option<&str> {
    std::str::from_utf8(payload(attribute).split(|byte| *byte == 0).next()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[cfg(target_endian = "little")]
    fn nested_attributes_are_flagged_and_padded() {
        let expected = [20, 0, 3, 0x80, 5, 0, 1, 0, 7, 0, 0, 0, 7, 0, 2, 0, b'r', b'r', 0, 0];
        assert_eq!(serialize(&nested(3u16, [attr(1u16, 7u8), attr(2, "rr")])), expected);
        assert_eq!(serialize(&rtattr_nested(3u16, [rtattr(1u16, 7u8), rtattr(2, "rr")])), expected);
    }

    #[test]
    fn truncated_attribute_is_rejected() {
        let bytes = serialize(&attr(1u16, 7u32));
        for len in 1..bytes.len() {
            assert_eq!(parse::<GenlBuffer<u16, Buffer>>(&bytes[..len]), None);
        }
    }

    #[test]
    fn text_ends_at_the_first_nul_or_with_the_payload() {
        assert_eq!(text(&attr(1u16, *b"lo\0\0")), Some("lo"));
        assert_eq!(text(&attr(1u16, *b"lo")), Some("lo"));
        assert_eq!(text(&attr(1u16, ())), Some(""));
    }
}
