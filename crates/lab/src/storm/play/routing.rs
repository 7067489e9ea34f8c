//! Lists routes and policy rules over netlink, with every attribute and without the code that vrrpd uses for them.

use std::io::{Read, Write};
use std::net::IpAddr;

use anyhow::{Context, Result, bail};
use lvs_core::addr::Prefix;
use lvs_core::nlattr::{parse, payload};
use neli::attr::Attribute;
use neli::rtnl::Rtattr;
use neli::types::{Buffer, RtBuffer};
use nix::libc::{
    AF_NETLINK, NLM_F_DUMP, NLM_F_REQUEST, NLMSG_DONE, NLMSG_ERROR, RT_TABLE_LOCAL, RTA_CACHEINFO, RTA_DST,
    RTA_GATEWAY, RTA_METRICS, RTA_MULTIPATH, RTA_OIF, RTA_PREF, RTA_PREFSRC, RTA_PRIORITY, RTA_TABLE,
    RTM_GETROUTE, RTM_GETRULE,
};
use socket2::{Socket, Type};

use crate::storm::check::Rule;

/// The size of `struct nlmsghdr`.
const MESSAGE_HEADER_BYTES: usize = 16;
/// The size of both `struct rtmsg` and `struct fib_rule_hdr`.
const ENTRY_HEADER_BYTES: usize = 12;
const FRA_DST: u16 = 1;
const FRA_SRC: u16 = 2;
const FRA_PRIORITY: u16 = 6;
const FRA_FWMARK: u16 = 10;
const FRA_TABLE: u16 = 15;
const FRA_PROTOCOL: u16 = 21;
/// The priorities of the rules for the tables local, main and default.
const DEFAULT_PRIORITIES: [u32; 3] = [0, 32766, 32767];

type Attr = Rtattr<u16, Buffer>;

/// A route or a rule as the kernel sends it.
struct Entry {
    header: [u8; ENTRY_HEADER_BYTES],
    attributes: RtBuffer<u16, Buffer>,
}

/// Returns the rules of all families in the current network namespace, without the kernel's default rules.
pub(super) fn rules() -> Result<Vec<Rule>> {
    let decode = |rule: &Entry| Rule {
        priority: rule.priority(),
        source: rule.attribute(FRA_SRC).and_then(address).map(|addr| Prefix { addr, len: rule.header[2] }),
    };
    Ok(added_rules()?.iter().map(decode).collect())
}

/// Returns the priority and a full description of the same rules.
pub(super) fn describe_rules() -> Result<Vec<(String, String)>> {
    let describe = |rule: &Entry| {
        let [_, to_length, from_length, .., action, _, _, _, _] = rule.header;
        let attribute = |attribute: &Attr| match *attribute.rta_type() {
            FRA_PRIORITY => String::new(),
            FRA_DST => format!(" to {}/{to_length}", value(attribute)),
            FRA_SRC => format!(" from {}/{from_length}", value(attribute)),
            FRA_FWMARK => format!(" fwmark {}", number(attribute)),
            FRA_TABLE => format!(" table {}", number(attribute)),
            FRA_PROTOCOL => format!(" proto {}", number(attribute)),
            kind => format!(" #{kind} {}", number(attribute)),
        };
        let attributes: String = rule.attributes.iter().map(attribute).collect();
        (rule.priority().to_string(), format!("action {action}{attributes}"))
    };
    Ok(added_rules()?.iter().map(describe).collect())
}

/// Returns the destination and a full description of each route outside the local table.
pub(super) fn describe_routes(link_name: impl Fn(u32) -> String) -> Result<Vec<(String, String)>> {
    let attribute = |attribute: &Attr| match *attribute.rta_type() {
        RTA_DST | RTA_CACHEINFO => String::new(),
        RTA_OIF => format!(" dev {}", link_name(attribute.get_payload_as().unwrap_or(0))),
        RTA_GATEWAY => format!(" via {}", value(attribute)),
        RTA_PREFSRC => format!(" src {}", value(attribute)),
        RTA_PRIORITY => format!(" metric {}", number(attribute)),
        RTA_TABLE => format!(" table {}", number(attribute)),
        RTA_PREF => format!(" pref {}", number(attribute)),
        RTA_METRICS => format!(" options {}", number(attribute)),
        RTA_MULTIPATH => format!(" nexthops {}", number(attribute)),
        kind => format!(" #{kind} {}", number(attribute)),
    };
    let describe = |route: &Entry| {
        let [_, length, _, _, _, protocol, scope, kind, ..] = route.header;
        let to =
            route.attribute(RTA_DST).map_or("default".to_owned(), |to| format!("{}/{length}", value(to)));
        let attributes: String = route.attributes.iter().map(attribute).collect();
        (to, format!("type {kind} scope {scope} proto {protocol}{attributes}"))
    };
    Ok(dump(RTM_GETROUTE)?.iter().filter(|route| route.header[4] != RT_TABLE_LOCAL).map(describe).collect())
}

impl Entry {
    fn attribute(&self, kind: u16) -> Option<&Attr> {
        self.attributes.iter().find(|attribute| *attribute.rta_type() == kind)
    }

    fn priority(&self) -> u32 {
        self.attribute(FRA_PRIORITY).and_then(|attribute| attribute.get_payload_as().ok()).unwrap_or(0)
    }
}

fn address(attribute: &Attr) -> Option<IpAddr> {
    let ipv4 = <[u8; 4]>::try_from(payload(attribute)).map(IpAddr::from);
    ipv4.or_else(|_| <[u8; 16]>::try_from(payload(attribute)).map(IpAddr::from)).ok()
}

fn value(attribute: &Attr) -> String {
    address(attribute).map_or_else(|| number(attribute), |address| address.to_string())
}

fn number(attribute: &Attr) -> String {
    match *payload(attribute) {
        [byte] => byte.to_string(),
        [a, b, c, d] => u32::from_ne_bytes([a, b, c, d]).to_string(),
        ref bytes => format!("{bytes:x?}").replace(", ", "."),
    }
}

fn added_rules() -> Result<Vec<Entry>> {
    Ok(dump(RTM_GETRULE)?.into_iter().filter(|rule| !DEFAULT_PRIORITIES.contains(&rule.priority())).collect())
}

fn dump(kind: u16) -> Result<Vec<Entry>> {
    let mut socket = Socket::new(AF_NETLINK.into(), Type::DGRAM, None)?;
    let mut request = [0; MESSAGE_HEADER_BYTES + ENTRY_HEADER_BYTES];
    request[..4].copy_from_slice(&((MESSAGE_HEADER_BYTES + ENTRY_HEADER_BYTES) as u32).to_ne_bytes());
    request[4..6].copy_from_slice(&kind.to_ne_bytes());
    request[6..8].copy_from_slice(&((NLM_F_REQUEST | NLM_F_DUMP) as u16).to_ne_bytes());
    socket.write_all(&request)?;
    let (mut entries, mut buffer) = (Vec::new(), vec![0; 32 * 1024]);
    loop {
        let received = socket.read(&mut buffer)?;
        let mut rest = &buffer[..received];
        while let Some(&[a, b, c, d, e, f]) = rest.first_chunk() {
            let length = u32::from_ne_bytes([a, b, c, d]) as usize;
            match i32::from(u16::from_ne_bytes([e, f])) {
                NLMSG_DONE => return Ok(entries),
                NLMSG_ERROR => bail!("the kernel refused to list routes or rules"),
                _ => {}
            }
            let body = rest.get(MESSAGE_HEADER_BYTES..length).and_then(<[u8]>::split_first_chunk);
            let (header, attributes) = body.context("truncated route or rule")?;
            entries.push(Entry {
                header: *header,
                attributes: parse(attributes).context("truncated attribute")?,
            });
            rest = rest.get(length.next_multiple_of(4)..).unwrap_or_default();
        }
    }
}
