//! Network interfaces and their rtnetlink encoding.

use neli::consts::rtnl::{Iff, Ifla, IflaInfo, RtAddrFamily, Tca};
use neli::rtnl::{Ifinfomsg, IfinfomsgBuilder, TcmsgBuilder};
use nix::libc;

use super::header;
use crate::addr::{Family, Mac};
use crate::nlattr;
use crate::nlattr::Attr;

/// How a macvlan exchanges frames with the other macvlans of its parent (`MACVLAN_MODE_*`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MacvlanMode {
    /// Macvlans of the same parent cannot exchange frames.
    Private = 1,
    /// Frames between macvlans of the same parent pass through the external switch.
    Vepa = 2,
    /// Frames between macvlans of the same parent are delivered directly.
    Bridge = 4,
}

/// A network interface.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Link {
    /// The interface index.
    pub index: u32,
    /// The name, such as `ens192`.
    pub name: String,
    /// The Ethernet address, where it has one.
    pub mac: Option<Mac>,
    /// The interface is administratively up (IFF_UP).
    pub up: bool,
    /// The interface is up and has carrier (IFF_RUNNING).
    pub running: bool,
    /// The interface uses ARP: it is neither a loopback nor NOARP.
    pub arp: bool,
    /// The interface is the loopback device.
    pub loopback: bool,
    /// The index of the bridge, bond or VRF that the interface belongs to.
    pub master: Option<u32>,
    /// The index of the parent of a macvlan or VLAN.
    pub parent: Option<u32>,
    /// The interface group (`ip link set group`); 0 by default.
    pub group: u32,
    /// The kind of a virtual link: `veth`, `bridge`, `macvlan`, ...
    pub kind: Option<String>,
}

impl Link {
    /// Returns true if the interface is up and has carrier.
    pub fn usable(&self) -> bool {
        self.up && self.running
    }

    /// Encodes an RTM_NEWLINK that changes only IFF_UP.
    pub(super) fn switch(index: u32, up: bool) -> Vec<u8> {
        let message = select(index);
        header::encode(if up { message.up() } else { message.down() }.build())
    }

    /// Encodes an RTM_NEWLINK that creates a virtual interface.
    pub(super) fn create(name: &str, kind: &str) -> Vec<u8> {
        let mut b = Self::at(0);
        nlattr::put_str(&mut b, u16::from(Ifla::Ifname), name);
        nlattr::nest(&mut b, u16::from(Ifla::Linkinfo), |b| {
            nlattr::put_str(b, u16::from(IflaInfo::Kind), kind);
        });
        b
    }

    /// Encodes an RTM_NEWLINK that creates a macvlan.
    pub(super) fn macvlan(name: &str, on: u32, mac: Mac, group: u32, mode: MacvlanMode) -> Vec<u8> {
        const IFLA_MACVLAN_MODE: u16 = 1;
        let mut b = Self::at(0);
        nlattr::put_str(&mut b, u16::from(Ifla::Ifname), name);
        nlattr::put(&mut b, u16::from(Ifla::Address), &mac.0);
        nlattr::put_u32(&mut b, u16::from(Ifla::Link), on);
        nlattr::put_u32(&mut b, u16::from(Ifla::Group), group);
        nlattr::nest(&mut b, u16::from(Ifla::Linkinfo), |b| {
            nlattr::put_str(b, u16::from(IflaInfo::Kind), "macvlan");
            nlattr::nest(b, u16::from(IflaInfo::Data), |b| {
                nlattr::put_u32(b, IFLA_MACVLAN_MODE, mode as u32);
            });
        });
        b
    }

    /// Encodes an RTM_SETLINK that changes the sysctl `name` of an interface. Returns `None` for other sysctls than those
    /// listed here; most of IPv6's cannot be changed through netlink.
    pub(super) fn sysctl(interface: &str, family: Family, name: &str, value: i32) -> Option<Vec<u8>> {
        const IFLA_INET_CONF: u16 = 1;
        const IFLA_INET6_ADDR_GEN_MODE: u16 = 8;
        let mut setting = Vec::new();
        // The numbers are the `IPV4_DEVCONF_*` constants of linux/ip.h.
        let mut ipv4 =
            |id| nlattr::nest(&mut setting, IFLA_INET_CONF, |b| nlattr::put(b, id, &value.to_ne_bytes()));
        match (family, name) {
            (Family::Inet, "rp_filter") => ipv4(8),
            (Family::Inet, "tag") => ipv4(12),
            (Family::Inet, "arp_ignore") => ipv4(19),
            (Family::Inet, "promote_secondaries") => ipv4(20),
            (Family::Inet, "accept_local") => ipv4(23),
            (Family::Inet6, "addr_gen_mode") => {
                nlattr::put(&mut setting, IFLA_INET6_ADDR_GEN_MODE, &[value.try_into().ok()?]);
            }
            _ => return None,
        }
        let family = if family == Family::Inet { libc::AF_INET } else { libc::AF_INET6 };
        let mut b = Self::at(0);
        nlattr::put_str(&mut b, u16::from(Ifla::Ifname), interface);
        nlattr::nest(&mut b, libc::IFLA_AF_SPEC, |b| nlattr::nest(b, family as u16, |b| b.extend(&setting)));
        Some(b)
    }

    /// Encodes the interface selector of RTM_GETLINK and RTM_DELLINK. Index 0 selects no interface.
    pub(super) fn at(index: u32) -> Vec<u8> {
        header::encode(select(index).build())
    }

    /// Encodes an RTM_NEWQDISC or RTM_DELQDISC for a root qdisc that drops every packet.
    pub(super) fn blackhole(index: u32) -> Vec<u8> {
        const ROOT: u32 = u32::MAX;
        let message = TcmsgBuilder::default()
            .tcm_family(0)
            .tcm_ifindex(index as i32)
            .tcm_handle(0)
            .tcm_parent(ROOT)
            .tcm_info(0);
        let mut b = header::encode(message.build());
        nlattr::put_str(&mut b, u16::from(Tca::Kind), "blackhole");
        b
    }

    /// Parses the body of RTM_NEWLINK or RTM_DELLINK. Returns `None` if it is too short.
    pub(super) fn decode(body: &[u8]) -> Option<Self> {
        let (message, attributes) = header::decode::<Ifinfomsg>(body)?;
        let has = |flag| message.ifi_flags().contains(flag);
        let mut link = Self {
            index: *message.ifi_index() as u32,
            up: has(Iff::UP),
            running: has(Iff::RUNNING),
            arp: !has(Iff::NOARP) && !has(Iff::LOOPBACK),
            loopback: has(Iff::LOOPBACK),
            ..Self::default()
        };
        nlattr::attrs(attributes).for_each(|a| link.take(a));
        Some(link)
    }

    fn take(&mut self, a: Attr<'_>) {
        match Ifla::from(a.kind) {
            Ifla::Ifname => self.name = a.text().unwrap_or_default().to_owned(),
            Ifla::Address => self.mac = a.payload.try_into().ok().map(Mac),
            Ifla::Master => self.master = a.u32(),
            Ifla::Link => self.parent = a.u32(),
            Ifla::Group => self.group = a.u32().unwrap_or(0),
            Ifla::Linkinfo => {
                let kind = a.nested().find(|a| IflaInfo::from(a.kind) == IflaInfo::Kind);
                self.kind = kind.and_then(|a| a.text()).map(str::to_owned);
            }
            _ => {}
        }
    }
}

fn select(index: u32) -> IfinfomsgBuilder {
    IfinfomsgBuilder::default().ifi_family(RtAddrFamily::Unspecified).ifi_index(index as i32)
}
