//! A policy routing rule that drops this host's own TCP replies from an address and port.

use std::net::IpAddr;

use neli::consts::rtnl::{FrAct, Frattr, RtTable};
use neli::rtnl::{Fibmsg, FibmsgBuilder};
use neli::types::RtBuffer;

use super::header;
use crate::addr::Family;
use crate::nlattr::{parse, payload, rtattr};
use crate::sys::rtnl::address::{ip, octets};

/// IPPROTO_TCP.
const TCP: u8 = 6;
/// The routing rule's priority: before the rules for the main and custom tables, and after the rule for the local
/// table, which replies to other hosts never match.
const PRIORITY: u32 = 112;
/// Marks the rule so that a later run can remove it. No other program uses VRRP's protocol number here.
const RULE_PROTOCOL: u8 = 112;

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
        header::encode(rule_header(family, 0, FrAct::Unspec).build())
    }

    /// Encodes the body of RTM_NEWRULE or RTM_DELRULE.
    pub(super) fn encode(&self) -> Vec<u8> {
        let family = Family::of(self.from);
        let message = rule_header(family, family.host_prefix(), FrAct::FrActBlackhole);
        let mut attrs = RtBuffer::new();
        attrs.push(rtattr(Frattr::Src, octets(self.from)));
        attrs.push(rtattr(Frattr::Iifname, "lo"));
        attrs.push(rtattr(Frattr::Priority, PRIORITY));
        attrs.push(rtattr(Frattr::Protocol, RULE_PROTOCOL));
        attrs.push(rtattr(Frattr::IpProto, TCP));
        if self.port != 0 {
            attrs.push(rtattr(Frattr::SportRange, vec![self.port, self.port]));
        }
        header::encode(message.rtattrs(attrs).build())
    }

    /// Parses the body of RTM_NEWRULE. Returns `None` for rules of other programs.
    pub(super) fn decode(body: &[u8]) -> Option<Self> {
        let message: Fibmsg = parse(body)?;
        let attrs = message.rtattrs().get_attr_handle();
        let byte = |kind| attrs.get_attr_payload_as::<u8>(kind).ok();
        // A kernel that does not support protocol and port selectors lists the rule without them.
        let ours = *message.fib_action() == FrAct::FrActBlackhole
            && byte(Frattr::Protocol) == Some(RULE_PROTOCOL)
            && byte(Frattr::IpProto) == Some(TCP);
        let from = ip(payload(attrs.get_attribute(Frattr::Src)?))?;
        ours.then_some(Self { from, port: attrs.get_attr_payload_as(Frattr::SportRange).unwrap_or(0) })
    }
}

fn rule_header(family: Family, source_len: u8, action: FrAct) -> FibmsgBuilder {
    FibmsgBuilder::default()
        .fib_family(header::encode_family(family))
        .fib_dst_len(0)
        .fib_src_len(source_len)
        .fib_tos(0)
        .fib_table(RtTable::Unspec)
        .fib_action(action)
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
