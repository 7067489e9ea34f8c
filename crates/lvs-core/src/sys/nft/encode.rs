//! The body of an nftables message, and its attributes.

use neli::ToBytes;
use neli::genl::Nlattr;
use neli::types::{Buffer, GenlBuffer};

use crate::nlattr::{attr, serialize};

/// An attribute whose type is one of the numbers in [`super::uapi`].
pub(super) type Attr = Nlattr<u16, Buffer>;

/// The size of the fields of [`Nfgenmsg`] that precede the attributes.
pub(super) const HEADER_BYTES: usize = 4;

/// `struct nfgenmsg` and the attributes that follow it.
#[derive(Debug, ToBytes)]
struct Nfgenmsg {
    family: u8,
    version: u8,
    /// In network byte order.
    resource: u16,
    attrs: GenlBuffer<u16, Buffer>,
}

/// Encodes a message body.
pub(super) fn body(family: u8, resource: u16, attrs: impl IntoIterator<Item = Attr>) -> Vec<u8> {
    serialize(&Nfgenmsg {
        family,
        version: 0,
        resource: resource.to_be(),
        attrs: attrs.into_iter().collect(),
    })
}

/// Builds a 32-bit attribute in network byte order, as nftables expects.
pub(super) fn number(kind: u16, value: u32) -> Attr {
    attr(kind, value.to_be())
}
