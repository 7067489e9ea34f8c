//! A policy routing rule that drops this host's own TCP replies from an address and port.

use std::net::IpAddr;

use neli::consts::rtnl::{FrAct, RtTable};
use neli::rtnl::{Fibmsg, FibmsgBuilder};

use super::header;
use crate::addr::Family;
use crate::nlattr;
use crate::sys::rtnl::address::{ip, octets};

/// IPPROTO_TCP.
const TCP: u8 = 6;
/// The routing rule's priority: before the rules for the main and custom tables, and after the rule for the local
/// table, which replies to other hosts never match.
const PRIORITY: u32 = 112;
/// Marks the rule so that a later run can remove it. No other program uses VRRP's protocol number here.
const RULE_PROTOCOL: u8 = 112;

/// FRA_*.
mod fra {
    pub(super) const SRC: u16 = 2;
    pub(super) const IIFNAME: u16 = 3;
    pub(super) const PRIORITY: u16 = 6;
    pub(super) const PROTOCOL: u16 = 21;
    pub(super) const IP_PROTO: u16 = 22;
    pub(super) const SPORT_RANGE: u16 = 23;
}

/// A blackhole rule for the TCP packets that this host sends from an address and port. Packets that IPVS forwards are
/// not affected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mute {
    /// The source address.
    pub from: IpAddr,
    /// The source port, or 0 for all ports.
    pub port: u16,
}

impl Mute {
    /// Encodes an RTM_GETRULE that lists the rules of a family.
    pub(super) fn query(family: Family) -> Vec<u8> {
        encode_header(family, 0, FrAct::Unspec)
    }

    /// Encodes the body of RTM_NEWRULE or RTM_DELRULE.
    pub(super) fn encode(&self) -> Vec<u8> {
        let family = Family::of(self.from);
        let mut b = encode_header(family, family.host_prefix(), FrAct::FrActBlackhole);
        nlattr::put(&mut b, fra::SRC, &octets(self.from));
        nlattr::put_str(&mut b, fra::IIFNAME, "lo");
        nlattr::put_u32(&mut b, fra::PRIORITY, PRIORITY);
        nlattr::put_u8(&mut b, fra::PROTOCOL, RULE_PROTOCOL);
        nlattr::put_u8(&mut b, fra::IP_PROTO, TCP);
        if self.port != 0 {
            let [low, high] = self.port.to_ne_bytes();
            nlattr::put(&mut b, fra::SPORT_RANGE, &[low, high, low, high]);
        }
        b
    }

    /// Parses the body of RTM_NEWRULE. Returns `None` for rules of other programs.
    pub(super) fn decode(body: &[u8]) -> Option<Self> {
        let (message, attributes) = header::decode::<Fibmsg>(body)?;
        let (mut from, mut port, mut origin, mut protocol) = (None, None, None, None);
        for a in nlattr::attrs(attributes) {
            match a.kind {
                fra::SRC => from = ip(a.payload),
                fra::PROTOCOL => origin = a.u8(),
                fra::IP_PROTO => protocol = a.u8(),
                fra::SPORT_RANGE => port = a.payload.first_chunk().map(|p| u16::from_ne_bytes(*p)),
                _ => {}
            }
        }
        // A kernel that does not support protocol and port selectors lists the rule without them.
        let ours = *message.fib_action() == FrAct::FrActBlackhole
            && origin == Some(RULE_PROTOCOL)
            && protocol == Some(TCP);
        ours.then_some(Self { from: from?, port: port.unwrap_or(0) })
    }
}

fn encode_header(family: Family, source_len: u8, action: FrAct) -> Vec<u8> {
    let message = FibmsgBuilder::default()
        .fib_family(header::encode_family(family))
        .fib_dst_len(0)
        .fib_src_len(source_len)
        .fib_tos(0)
        .fib_table(RtTable::Unspec)
        .fib_action(action);
    header::encode(message.build())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rule_round_trips() {
        for (from, port) in [("192.168.15.111", 7885), ("2001:db8::1", 7885), ("192.168.15.111", 0)] {
            let rule = Mute { from: from.parse().unwrap(), port };
            assert_eq!(Mute::decode(&rule.encode()), Some(rule));
        }
    }

    #[test]
    fn foreign_rules_are_ignored() {
        let mut body = Mute { from: "10.0.0.1".parse().unwrap(), port: 80 }.encode();
        body[7] = 1;
        assert_eq!(Mute::decode(&body), None);
        assert_eq!(Mute::decode(&Mute::query(Family::Inet)), None);
        assert_eq!(Mute::decode(&[]), None);
    }
}
