//! Routes and their rtnetlink encoding.

use std::net::IpAddr;

use neli::Header;
use neli::consts::rtnl::{RtScope, RtTable, Rta, Rtn, Rtprot};
use neli::rtnl::{Rtmsg, RtmsgBuilder};
use neli::types::RtBuffer;

use super::header;
use crate::addr::{Family, Prefix};
use crate::nlattr::{in_place, parse, rtattr};
use crate::sys::rtnl::address::{ip, octets};

/// Returns a header for `family` in which all other fields are zero.
pub(super) fn empty_header(family: Family) -> RtmsgBuilder {
    RtmsgBuilder::default()
        .rtm_family(header::encode_family(family))
        .rtm_dst_len(0)
        .rtm_src_len(0)
        .rtm_tos(0)
        .rtm_table(RtTable::Unspec)
        .rtm_protocol(Rtprot::Unspec)
        .rtm_scope(RtScope::Universe)
        .rtm_type(Rtn::Unspec)
}

/// What a route does with a packet (RTN_*).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RouteKind {
    /// Forwards the packet (RTN_UNICAST).
    Unicast,
    /// Delivers the packet to this host (RTN_LOCAL).
    Local,
    /// Any other route type, by its number.
    Other(u8),
}

impl RouteKind {
    fn encode(self) -> Rtn {
        match self {
            Self::Unicast => Rtn::Unicast,
            Self::Local => Rtn::Local,
            Self::Other(number) => Rtn::from(number),
        }
    }

    fn decode(kind: Rtn) -> Self {
        match kind {
            Rtn::Unicast => Self::Unicast,
            Rtn::Local => Self::Local,
            other => Self::Other(other.into()),
        }
    }
}

/// An entry of a kernel routing table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Route {
    /// The destination prefix.
    pub to: Prefix,
    /// The route type.
    pub kind: RouteKind,
    /// The table: 254 main, 255 local.
    pub table: u32,
    /// RT_SCOPE_*: 0 global, 253 link, 254 host.
    pub scope: u8,
    /// The origin of the route (RTPROT_*): 2 kernel, 3 boot, 4 static.
    pub protocol: u8,
    /// The outgoing interface's index.
    pub link: Option<u32>,
    /// The next hop.
    pub gateway: Option<IpAddr>,
    /// The preferred source address for locally generated packets (`src` in `ip route`).
    pub source: Option<IpAddr>,
    /// The metric.
    pub metric: Option<u32>,
}

/// The properties of a packet for a route lookup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Flow {
    /// The destination address.
    pub to: IpAddr,
    /// The source address, or `None` to let the kernel choose.
    pub from: Option<IpAddr>,
    /// The index of the incoming interface, or `None` for a locally generated packet.
    pub on: Option<u32>,
}

impl Flow {
    /// Encodes the RTM_GETROUTE for this lookup.
    pub(super) fn query(&self) -> Vec<u8> {
        let family = Family::of(self.to);
        let from_len = if self.from.is_some() { family.host_prefix() } else { 0 };
        let message = empty_header(family).rtm_dst_len(family.host_prefix()).rtm_src_len(from_len);
        let mut attrs = RtBuffer::new();
        attrs.push(rtattr(Rta::Dst, octets(self.to)));
        if let Some(from) = self.from {
            attrs.push(rtattr(Rta::Src, octets(from)));
        }
        if let Some(on) = self.on {
            attrs.push(rtattr(Rta::Iif, on));
        }
        header::encode(message.rtattrs(attrs).build())
    }
}

impl Route {
    /// RT_TABLE_MAIN.
    pub const MAIN: u32 = 254;
    /// RT_TABLE_LOCAL: the routes to this host's own addresses.
    pub const LOCAL: u32 = 255;
    /// RTPROT_BOOT: what `ip route add` and `route add` write.
    const BOOT: u8 = 3;

    /// Creates a directly connected route in the main table, like `route add -host ADDR dev LINK`.
    pub fn on_link(to: Prefix, link: u32) -> Self {
        Self {
            to,
            kind: RouteKind::Unicast,
            table: Self::MAIN,
            scope: 253,
            protocol: Self::BOOT,
            link: Some(link),
            gateway: None,
            source: None,
            metric: None,
        }
    }

    /// Encodes an RTM_GETROUTE that lists the routes of a family.
    pub(super) fn query(family: Family) -> Vec<u8> {
        header::encode(empty_header(family).build())
    }

    /// Encodes the body of RTM_NEWROUTE or RTM_DELROUTE.
    pub(super) fn encode(&self) -> Vec<u8> {
        // A table above 255 does not fit the header and is given only in RTA_TABLE.
        let table = u8::try_from(self.table).map_or(RtTable::Unspec, RtTable::from);
        let message = empty_header(Family::of(self.to.addr))
            .rtm_dst_len(self.to.len)
            .rtm_table(table)
            .rtm_protocol(Rtprot::from(self.protocol))
            .rtm_scope(RtScope::from(self.scope))
            .rtm_type(self.kind.encode());
        let mut attrs = RtBuffer::new();
        if self.to.len > 0 {
            attrs.push(rtattr(Rta::Dst, octets(self.to.addr)));
        }
        attrs.push(rtattr(Rta::Table, self.table));
        if let Some(link) = self.link {
            attrs.push(rtattr(Rta::Oif, link));
        }
        if let Some(gateway) = self.gateway {
            attrs.push(rtattr(Rta::Gateway, octets(gateway)));
        }
        if let Some(source) = self.source {
            attrs.push(rtattr(Rta::Prefsrc, octets(source)));
        }
        if let Some(metric) = self.metric {
            attrs.push(rtattr(Rta::Priority, metric));
        }
        header::encode(message.rtattrs(attrs).build())
    }

    /// Parses the body of RTM_NEWROUTE or RTM_DELROUTE. Returns `None` for other families.
    pub(super) fn decode(body: &[u8]) -> Option<Self> {
        let (fixed, attrs) = body.split_at_checked(Rtmsg::header_size())?;
        let message: Rtmsg = parse(fixed)?;
        let any = match header::decode_family(*message.rtm_family())? {
            Family::Inet => IpAddr::from([0; 4]),
            Family::Inet6 => IpAddr::from([0; 16]),
        };
        let mut it = Self {
            to: Prefix { addr: any, len: *message.rtm_dst_len() },
            kind: RouteKind::decode(*message.rtm_type()),
            table: u8::from(*message.rtm_table()).into(),
            scope: u8::from(*message.rtm_scope()),
            protocol: u8::from(*message.rtm_protocol()),
            link: None,
            gateway: None,
            source: None,
            metric: None,
        };
        in_place::attrs(attrs).for_each(|(kind, payload)| it.take(kind, payload));
        Some(it)
    }

    /// Parses a route, and returns one copy for each next hop of a multipath route (RTA_MULTIPATH).
    pub(super) fn decode_each(body: &[u8]) -> Vec<Self> {
        let Some(route) = Self::decode(body) else { return Vec::new() };
        match in_place::find(&body[Rtmsg::header_size()..], Rta::Multipath) {
            Some(hops) => Hops(hops).map(|(link, gateway)| Self { link, gateway, ..route.clone() }).collect(),
            None => vec![route],
        }
    }

    fn take(&mut self, kind: Rta, payload: &[u8]) {
        let number = || payload.first_chunk().copied().map(u32::from_ne_bytes);
        match kind {
            Rta::Dst => self.to.addr = ip(payload).unwrap_or(self.to.addr),
            Rta::Table => self.table = number().unwrap_or(self.table),
            Rta::Oif => self.link = number(),
            Rta::Gateway => self.gateway = ip(payload),
            Rta::Prefsrc => self.source = ip(payload),
            Rta::Priority => self.metric = number(),
            _ => {}
        }
    }
}

/// Iterates over the interface and gateway of each next hop in RTA_MULTIPATH, and stops at a truncated one.
struct Hops<'a>(&'a [u8]);

impl Iterator for Hops<'_> {
    type Item = (Option<u32>, Option<IpAddr>);

    fn next(&mut self) -> Option<Self::Item> {
        /// The size of `struct rtnexthop`. Its fields are the length including attributes, flags, weight and interface.
        const HEADER: usize = 8;
        let [l0, l1, _, _, i0, i1, i2, i3] = *self.0.first_chunk()?;
        let len = usize::from(u16::from_ne_bytes([l0, l1]));
        let attrs = self.0.get(HEADER..len)?;
        self.0 = self.0.get(len.next_multiple_of(4)..).unwrap_or(&[]);
        let gateway = in_place::find(attrs, Rta::Gateway).and_then(ip);
        Some((Some(u32::from_ne_bytes([i0, i1, i2, i3])), gateway))
    }
}
