//! Virtual IP addresses and the VMAC interfaces that can carry them.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr};

use lvs_core::addr::{Mac, Prefix};
use lvs_core::sys::rtnl::Address;

/// A virtual IP address with its interface and options. Static addresses use the same type.
#[derive(Clone, Debug, PartialEq, Hash)]
pub struct Vip {
    /// The name of the interface that gets the address.
    pub dev: String,
    /// Address and prefix length.
    pub prefix: Prefix,
    /// The IPv4 broadcast address.
    pub broadcast: Option<Ipv4Addr>,
    /// The address label, such as `eth0:1`.
    pub label: Option<String>,
    /// The address scope (`RT_SCOPE_*`).
    pub scope: u8,
    /// The other end of a point-to-point link.
    pub peer: Option<IpAddr>,
    /// The address flags (`IFA_F_*`).
    pub flags: u32,
    /// The preferred lifetime in seconds. `None` means forever.
    pub preferred: Option<u32>,
    /// `no_track`: the address is not restored if it is deleted, and its interface is not tracked.
    pub no_track: bool,
}

/// A macvlan with the virtual MAC address (`use_vmac`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Vmac {
    /// The interface name, such as `vrrp.51`.
    pub name: String,
    /// The virtual MAC address, such as 00:00:5e:00:01:33.
    pub mac: Mac,
    /// The name of the parent interface.
    pub base: String,
    /// The link group, by number or name. `None` selects the parent's group.
    pub group: Option<String>,
}

impl Vip {
    /// Creates a VIP with default options.
    pub fn plain(dev: &str, prefix: Prefix) -> Self {
        let six = prefix.addr.is_ipv6();
        Self {
            dev: dev.to_owned(),
            prefix,
            broadcast: None,
            label: None,
            scope: 0,
            peer: None,
            // Duplicate address detection would delay the takeover by a second.
            flags: if six { Address::NODAD } else { 0 },
            // As in keepalived, a /128 VIP is deprecated so that it never becomes the source of new connections.
            preferred: (six && prefix.is_host()).then_some(0),
            no_track: false,
        }
    }
}

/// Formats the VIP as `192.168.15.111/32 on ens192`.
impl fmt::Display for Vip {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} on {}", self.prefix, self.dev)
    }
}
