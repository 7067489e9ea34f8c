//! Interface addresses and their rtnetlink encoding.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use neli::attr::Attribute;
use neli::consts::rtnl::{Ifa, RtAddrFamily, RtScope};
use neli::rtnl::{Ifaddrmsg, IfaddrmsgBuilder, Rtattr};
use neli::types::{Buffer, RtBuffer};

use super::header;
use crate::addr::{Family, Prefix};
use crate::nlattr::{parse, payload, rtattr, text};

/// The attribute that says which program has added an address.
const IFA_PROTO: Ifa = Ifa::UnrecognizedConst(11);

/// An address of an interface. The kernel chooses defaults for the fields that are `None`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Address {
    /// The interface's index.
    pub link: u32,
    /// The address with its mask.
    pub prefix: Prefix,
    /// The other end of a point-to-point link.
    pub peer: Option<IpAddr>,
    /// The broadcast address (IPv4).
    pub broadcast: Option<Ipv4Addr>,
    /// The label (IPv4), at most 15 bytes: `lo:0`.
    pub label: Option<String>,
    /// RT_SCOPE_*: 0 global, 253 link, 254 host.
    pub scope: u8,
    /// IFA_F_*.
    pub flags: u32,
    /// Preferred and valid lifetime in seconds; `u32::MAX` is for ever.
    pub lifetimes: Option<(u32, u32)>,
}

impl Address {
    /// RT_SCOPE_UNIVERSE.
    pub const GLOBAL: u8 = 0;
    /// RT_SCOPE_LINK.
    pub const LINK: u8 = 253;
    /// RT_SCOPE_HOST.
    pub const HOST: u8 = 254;
    /// IFA_F_SECONDARY: not the first address of its network (IPv4).
    pub const SECONDARY: u32 = 0x01;
    /// IFA_F_NODAD: no duplicate address detection (IPv6).
    pub const NODAD: u32 = 0x02;
    /// IFA_F_DADFAILED: another host has the address.
    pub const DADFAILED: u32 = 0x08;
    /// IFA_F_HOMEADDRESS.
    pub const HOME: u32 = 0x10;
    /// IFA_F_TENTATIVE: duplicate address detection is still running.
    pub const TENTATIVE: u32 = 0x40;
    /// IFA_F_MANAGETEMPADDR.
    pub const MNGTMPADDR: u32 = 0x100;
    /// IFA_F_NOPREFIXROUTE.
    pub const NOPREFIXROUTE: u32 = 0x200;
    /// IFA_F_MCAUTOJOIN.
    pub const AUTOJOIN: u32 = 0x400;

    /// Creates a global address on the interface `link`, with no other attributes.
    pub fn new(link: u32, prefix: Prefix) -> Self {
        Self {
            link,
            prefix,
            peer: None,
            broadcast: None,
            label: None,
            scope: Self::GLOBAL,
            flags: 0,
            lifetimes: None,
        }
    }

    /// Encodes an RTM_GETADDR that lists the addresses of all families.
    pub(super) fn query() -> Vec<u8> {
        let message = IfaddrmsgBuilder::default().ifa_family(RtAddrFamily::Unspecified);
        header::encode(message.ifa_prefixlen(0).ifa_scope(RtScope::Universe).ifa_index(0).build())
    }

    /// Encodes the body of RTM_NEWADDR or RTM_DELADDR.
    pub(super) fn encode(&self) -> Vec<u8> {
        self.encode_with_protocol(None)
    }

    pub(super) fn encode_with_protocol(&self, protocol: Option<u8>) -> Vec<u8> {
        let message = IfaddrmsgBuilder::default()
            .ifa_family(header::encode_family(Family::of(self.prefix.addr)))
            .ifa_prefixlen(self.prefix.len)
            .ifa_scope(RtScope::from(self.scope))
            .ifa_index(self.link);
        let mut attrs = RtBuffer::new();
        attrs.push(rtattr(Ifa::Local, octets(self.prefix.addr)));
        attrs.push(rtattr(Ifa::Address, octets(self.peer.unwrap_or(self.prefix.addr))));
        if let Some(broadcast) = self.broadcast {
            attrs.push(rtattr(Ifa::Broadcast, broadcast.octets()));
        }
        if let Some(label) = &self.label {
            attrs.push(rtattr(Ifa::Label, label.as_str()));
        }
        if self.flags != 0 {
            attrs.push(rtattr(Ifa::Flags, self.flags));
        }
        if let Some((preferred, valid)) = self.lifetimes {
            // struct ifa_cacheinfo: preferred, valid, and two stamps that the kernel fills.
            attrs.push(rtattr(Ifa::Cacheinfo, vec![preferred, valid, 0, 0]));
        }
        if let Some(protocol) = protocol {
            attrs.push(rtattr(IFA_PROTO, protocol));
        }
        header::encode(message.rtattrs(attrs).build())
    }

    pub(super) fn decode_protocol(body: &[u8]) -> Option<u8> {
        let message: Ifaddrmsg = parse(body)?;
        let protocol = message.rtattrs().iter().find(|a| u16::from(a.rta_type()) == u16::from(IFA_PROTO))?;
        protocol.get_payload_as().ok()
    }

    /// Parses the body of RTM_NEWADDR or RTM_DELADDR. Returns `None` for other families.
    pub(super) fn decode(body: &[u8]) -> Option<Self> {
        let message: Ifaddrmsg = parse(body)?;
        let family = header::decode_family(*message.ifa_family())?;
        let unspecified = match family {
            Family::Inet => IpAddr::V4(Ipv4Addr::UNSPECIFIED),
            Family::Inet6 => IpAddr::V6(Ipv6Addr::UNSPECIFIED),
        };
        let mut it =
            Self::new(*message.ifa_index(), Prefix { addr: unspecified, len: *message.ifa_prefixlen() });
        (it.scope, it.flags) = (u8::from(*message.ifa_scope()), message.ifa_flags().bits().into());
        let mut local = None;
        message.rtattrs().iter().for_each(|a| it.take(a, &mut local));
        // IFA_ADDRESS is the peer if IFA_LOCAL is present, and the local address otherwise.
        let other = it.peer.take();
        it.prefix.addr = local.or(other)?;
        it.peer = other.filter(|p| *p != it.prefix.addr);
        Some(it)
    }

    fn take(&mut self, a: &Rtattr<Ifa, Buffer>, local: &mut Option<IpAddr>) {
        match a.rta_type() {
            Ifa::Local => *local = ip(payload(a)),
            Ifa::Address => self.peer = ip(payload(a)),
            Ifa::Broadcast => self.broadcast = a.get_payload_as::<[u8; 4]>().ok().map(Ipv4Addr::from),
            Ifa::Label => self.label = text(a).map(str::to_owned),
            Ifa::Flags => self.flags = a.get_payload_as().unwrap_or(self.flags),
            Ifa::Cacheinfo => {
                let words: Vec<u32> = a.get_payload_as_with_len().unwrap_or_default();
                self.lifetimes = words.first_chunk().map(|&[preferred, valid]| (preferred, valid));
            }
            _ => {}
        }
    }
}

/// Returns the bytes of an address in network order.
pub(super) fn octets(addr: IpAddr) -> Vec<u8> {
    match addr {
        IpAddr::V4(a) => a.octets().to_vec(),
        IpAddr::V6(a) => a.octets().to_vec(),
    }
}

/// Parses an address of four or sixteen bytes.
pub(super) fn ip(bytes: &[u8]) -> Option<IpAddr> {
    match bytes.len() {
        4 => bytes.first_chunk().map(|b: &[u8; 4]| IpAddr::from(*b)),
        16 => bytes.first_chunk().map(|b: &[u8; 16]| IpAddr::from(*b)),
        _ => None,
    }
}
