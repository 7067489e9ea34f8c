//! Encodes the expressions of nftables rules.

use crate::addr::Family;
use crate::nlattr::{attr, nested};
use crate::sys::nft::encode::{Attr, number};
use crate::sys::nft::family::{FamilyLayout, layout};
use crate::sys::nft::uapi::{self, expr, list};

fn expression(name: &str, data: impl IntoIterator<Item = Attr>) -> Attr {
    nested(list::ELEM, [attr(expr::NAME, name), nested(expr::DATA, data)])
}

fn load_meta(key: u32) -> Attr {
    expression("meta", [number(expr::META_DREG, uapi::REGISTER), number(expr::META_KEY, key)])
}

fn load_payload(base: u32, offset: u32, len: u32) -> Attr {
    let data = [
        number(expr::PAYLOAD_DREG, uapi::REGISTER),
        number(expr::PAYLOAD_BASE, base),
        number(expr::PAYLOAD_OFFSET, offset),
        number(expr::PAYLOAD_LEN, len),
    ];
    expression("payload", data)
}

fn equals(value: u8) -> Attr {
    let value = nested(expr::CMP_DATA, [attr(uapi::VALUE, value)]);
    expression("cmp", [number(expr::CMP_SREG, uapi::REGISTER), number(expr::CMP_OP, 0), value])
}

fn verdict(code: u32) -> Attr {
    let verdict = nested(uapi::VERDICT, [number(uapi::VERDICT_CODE, code)]);
    expression("immediate", [number(expr::IMMEDIATE_DREG, 0), nested(expr::IMMEDIATE_DATA, [verdict])])
}

/// `meta nfproto ipv6 meta l4proto ipv6-icmp icmpv6 type KIND accept`
pub(super) fn accept_discovery(kind: u8) -> Vec<Attr> {
    vec![
        load_meta(uapi::META_NFPROTO),
        equals(layout(Family::Inet6).number),
        load_meta(uapi::META_L4PROTO),
        equals(uapi::ICMPV6),
        load_payload(uapi::TRANSPORT, 0, 1),
        equals(kind),
        verdict(uapi::ACCEPT),
    ]
}

/// `ip daddr @SET drop`
pub(super) fn drop_listed(family: &FamilyLayout) -> Vec<Attr> {
    vec![
        load_meta(uapi::META_NFPROTO),
        equals(family.number),
        load_payload(uapi::NETWORK, family.destination, family.len),
        expression("lookup", [attr(expr::LOOKUP_SET, family.set), number(expr::LOOKUP_SREG, uapi::REGISTER)]),
        verdict(uapi::DROP),
    ]
}
