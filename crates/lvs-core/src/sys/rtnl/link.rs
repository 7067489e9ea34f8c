//! Network interfaces and their rtnetlink encoding.

use neli::attr::Attribute;
use neli::consts::rtnl::{Iff, Ifla, IflaInfo, RtAddrFamily, Tca};
use neli::rtnl::{Ifinfomsg, IfinfomsgBuilder, Rtattr, TcmsgBuilder};
use neli::types::Buffer;

use super::header;
use crate::addr::{Family, Mac};
use crate::nlattr::{parse, payload, rtattr, rtattr_nested, text};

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
        Self::named(name, [rtattr_nested(Ifla::Linkinfo, [rtattr(IflaInfo::Kind, kind)])])
    }

    /// Encodes an RTM_NEWLINK that creates a macvlan.
    pub(super) fn macvlan(name: &str, on: u32, mac: Mac, group: u32, mode: MacvlanMode) -> Vec<u8> {
        const IFLA_MACVLAN_MODE: u16 = 1;
        let info = [
            rtattr(IflaInfo::Kind, "macvlan"),
            rtattr_nested(IflaInfo::Data, [rtattr(IFLA_MACVLAN_MODE, mode as u32)]),
        ];
        let attrs = [
            rtattr(Ifla::Address, mac.0),
            rtattr(Ifla::Link, on),
            rtattr(Ifla::Group, group),
            rtattr_nested(Ifla::Linkinfo, info),
        ];
        Self::named(name, attrs)
    }

    /// Encodes an RTM_SETLINK that changes the sysctl `name` of an interface. Returns `None` for other sysctls than those
    /// listed here; most of IPv6's cannot be changed through netlink.
    pub(super) fn sysctl(interface: &str, family: Family, name: &str, value: i32) -> Option<Vec<u8>> {
        const IFLA_INET_CONF: u16 = 1;
        const IFLA_INET6_ADDR_GEN_MODE: u16 = 8;
        // The numbers are the `IPV4_DEVCONF_*` constants of linux/ip.h.
        let ipv4 = |id: u16| rtattr_nested(IFLA_INET_CONF, [rtattr(id, value)]);
        let setting = match (family, name) {
            (Family::Inet, "rp_filter") => ipv4(8),
            (Family::Inet, "tag") => ipv4(12),
            (Family::Inet, "arp_ignore") => ipv4(19),
            (Family::Inet, "promote_secondaries") => ipv4(20),
            (Family::Inet, "accept_local") => ipv4(23),
            (Family::Inet6, "addr_gen_mode") => rtattr(IFLA_INET6_ADDR_GEN_MODE, u8::try_from(value).ok()?),
            _ => return None,
        };
        let settings = rtattr_nested(family.number(), [setting]);
        Some(Self::named(interface, [rtattr_nested(Ifla::AfSpec, [settings])]))
    }

    /// Encodes a request that identifies the interface by its name.
    pub(super) fn named(name: &str, attrs: impl IntoIterator<Item = Rtattr<Ifla, Buffer>>) -> Vec<u8> {
        let attrs = [rtattr(Ifla::Ifname, name)].into_iter().chain(attrs);
        header::encode(select(0).rtattrs(attrs.collect()).build())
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
            .tcm_info(0)
            .rtattrs([rtattr(Tca::Kind, "blackhole")].into_iter().collect());
        header::encode(message.build())
    }

    /// Parses the body of RTM_NEWLINK or RTM_DELLINK. Returns `None` if it is truncated.
    pub(super) fn decode(body: &[u8]) -> Option<Self> {
        let message: Ifinfomsg = parse(body)?;
        let has = |flag| message.ifi_flags().contains(flag);
        let mut link = Self {
            index: *message.ifi_index() as u32,
            up: has(Iff::UP),
            running: has(Iff::RUNNING),
            arp: !has(Iff::NOARP) && !has(Iff::LOOPBACK),
            loopback: has(Iff::LOOPBACK),
            ..Self::default()
        };
        message.rtattrs().iter().for_each(|a| link.take(a));
        Some(link)
    }

    fn take(&mut self, a: &Rtattr<Ifla, Buffer>) {
        match a.rta_type() {
            Ifla::Ifname => self.name = text(a).unwrap_or_default().to_owned(),
            Ifla::Address => self.mac = payload(a).try_into().ok().map(Mac),
            Ifla::Master => self.master = a.get_payload_as().ok(),
            Ifla::Link => self.parent = a.get_payload_as().ok(),
            Ifla::Group => self.group = a.get_payload_as().unwrap_or(0),
            Ifla::Linkinfo => self.kind = kind(a),
            _ => {}
        }
    }
}

/// Reads the kind of a virtual link from IFLA_LINKINFO.
fn kind(info: &Rtattr<Ifla, Buffer>) -> Option<String> {
    info.get_attr_handle().ok()?.get_attribute(IflaInfo::Kind).and_then(text).map(str::to_owned)
}

fn select(index: u32) -> IfinfomsgBuilder {
    IfinfomsgBuilder::default().ifi_family(RtAddrFamily::Unspecified).ifi_index(index as i32)
}
