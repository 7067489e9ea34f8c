//! Conversions for neli's rtnetlink messages.

use std::fmt::Debug;

use neli::ToBytes;
use neli::consts::rtnl::RtAddrFamily;

use crate::addr::Family;
use crate::nlattr::{built, serialize};

/// Serializes the result of a message's builder.
pub(super) fn encode(message: Result<impl ToBytes, impl Debug>) -> Vec<u8> {
    serialize(&built(message))
}

pub(super) fn encode_family(family: Family) -> RtAddrFamily {
    match family {
        Family::Inet => RtAddrFamily::Inet,
        Family::Inet6 => RtAddrFamily::Inet6,
    }
}

/// Returns `None` for families other than IPv4 and IPv6.
pub(super) fn decode_family(family: RtAddrFamily) -> Option<Family> {
    Family::from_number(u8::from(family).into())
}
