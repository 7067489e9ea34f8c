//! A snapshot of the host's interfaces, sysctls, addresses and routes.

use std::net::IpAddr;

use lvs_core::addr::{Family, Mac, Prefix};
use lvs_protocol::ipvs_sysctl::BORROWED;

/// The dummy interface on which kube-proxy configures all service addresses.
const KUBE_PROXY: &str = "kube-ipvs0";

/// The network state of the host, as input for planning and checks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct HostState {
    /// The settings of `net.ipv4.conf.all`.
    pub all: Settings,
    /// Every interface of the network namespace.
    pub nics: Vec<Nic>,
    pub addresses: Vec<Address>,
    /// Routes of the main table.
    pub routes: Vec<Route>,
    /// Routes of all other tables, which policy rules may select.
    pub other_routes: Vec<Route>,
    /// Proxy neighbour entries (`ip neighbour add proxy`), each with its interface.
    pub proxies: Vec<(IpAddr, String)>,
    /// Names of the running VRRP daemons: vrrpd or keepalived.
    pub director_daemons: Vec<String>,
    /// The value of `net.ipv4.vs.backup_only`, or `None` if ip_vs is not loaded.
    pub backup_only: Option<i32>,
}

/// The relevant IPv4 sysctls of one interface, or of `all`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Settings {
    /// Which ARP requests are answered.
    pub arp_ignore: i32,
    /// Which sender address ARP requests of this host carry.
    pub arp_announce: i32,
    /// Reverse path filter: 0 off, 1 strict, 2 loose.
    pub rp_filter: i32,
    /// Non-zero if the interface answers ARP on behalf of other hosts.
    pub proxy_arp: i32,
    /// Non-zero if proxy ARP also covers hosts on the interface that received the request.
    pub proxy_arp_pvlan: i32,
    /// Non-zero if removing a primary address promotes a secondary one. Otherwise the secondaries are removed too.
    pub promotes_secondaries: i32,
}

/// A network interface.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Nic {
    pub name: String,
    /// The interface index, which survives a rename. 0 means unknown.
    pub index: u32,
    pub mac: Mac,
    pub loopback: bool,
    /// True if the interface uses ARP, unlike `lo`, tunnels and dummies.
    pub arp: bool,
    /// True for a VPN or container link, whose addresses are not VIPs.
    pub private: bool,
    /// True for an IP-in-IP device, such as tunl0.
    pub ipip: bool,
    /// True if the interface is administratively up.
    pub up: bool,
    /// True for a port of a bridge, bond or team, whose master device handles ARP.
    pub enslaved: bool,
    /// The interface's own sysctls, not combined with those of `all`.
    pub settings: Settings,
}

/// An IP address configured on an interface.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Address {
    /// The address with its mask.
    pub prefix: Prefix,
    /// The interface.
    pub device: String,
    /// The label (`lo:0`), IPv4 only.
    pub label: String,
    /// True for a secondary IPv4 address, which the kernel may remove along with the subnet's primary address.
    pub secondary: bool,
    /// True if the address has scope host.
    pub host_scope: bool,
    /// True if IPv6 duplicate address detection failed.
    pub dad_failed: bool,
}

/// One route.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Route {
    /// Destination; /0 is the default route.
    pub to: Prefix,
    /// The outgoing interface.
    pub device: String,
    pub gateway: Option<IpAddr>,
    /// The preferred source address. Removing that address also removes the route.
    pub source: Option<IpAddr>,
    /// True if the kernel created the route for a local address.
    pub by_kernel: bool,
}

impl Nic {
    /// Returns true if the interface handles ARP requests itself, so that its sysctls apply.
    pub(crate) fn answers_arp(&self) -> bool {
        self.arp && !self.loopback && !self.enslaved
    }
}

impl HostState {
    /// Returns true if `backup_only` is on, unless vrrpd has set it and will set it again.
    pub(crate) fn has_own_backup_only(&self) -> bool {
        self.backup_only.is_some_and(|value| value != 0 && value != BORROWED)
    }

    pub(crate) fn nic(&self, name: &str) -> Option<&Nic> {
        self.nics.iter().find(|nic| nic.name == name)
    }

    /// Returns the interfaces that handle ARP themselves.
    pub(crate) fn arp_nics(&self) -> impl Iterator<Item = &Nic> {
        self.nics.iter().filter(|nic| nic.answers_arp())
    }

    /// Returns every occurrence of `addr` on this host, with any prefix length and on any device.
    pub(crate) fn addresses_of(&self, addr: IpAddr) -> impl Iterator<Item = &Address> {
        self.addresses.iter().filter(move |held| held.prefix.addr == addr)
    }

    /// Returns true if `mac` belongs to a local interface. Virtual router MACs do not count, since master and backup
    /// share them.
    pub(crate) fn is_own(&self, mac: Mac) -> bool {
        !mac.is_virtual_router() && self.nics.iter().any(|nic| nic.mac == mac)
    }

    /// Returns true if `addr` is on an ARP-capable interface, where no sysctl can hide it.
    pub(crate) fn answers_for(&self, addr: IpAddr) -> bool {
        self.addresses_of(addr).any(|held| !self.lacks_arp(&held.device))
    }

    /// Returns true if a VRRP daemon runs and `vip` is on an ARP-capable interface. A primary address with a subnet
    /// counts only if it is in `director_vips`, because it may be the interface's own address.
    pub(crate) fn is_master_for(&self, vip: IpAddr, director_vips: &[IpAddr]) -> bool {
        let is_vip = |held: &Address| {
            held.prefix.is_host() || held.secondary || director_vips.contains(&held.prefix.addr)
        };
        let mut held = self.addresses_of(vip).filter(|held| !self.lacks_arp(&held.device));
        !self.director_daemons.is_empty() && held.any(is_vip)
    }

    /// Returns true if `addr` is on a non-ARP device, as on a real server.
    pub(crate) fn has_on_non_arp_device(&self, addr: IpAddr) -> bool {
        self.addresses_of(addr).any(|held| self.lacks_arp(&held.device))
    }

    /// Returns true if `device` is `lo` or another device that does not use ARP.
    pub(crate) fn lacks_arp(&self, device: &str) -> bool {
        self.nic(device).is_some_and(|nic| nic.loopback || !nic.arp)
    }

    /// Returns true if the address looks like a real server's VIP: it is on `lo`, or is a host address on a non-ARP
    /// device.
    pub(crate) fn is_vip(&self, held: &Address) -> bool {
        self.lacks_arp(&held.device) && (held.prefix.is_host() || self.is_loopback(&held.device))
    }

    /// Returns all VIPs on non-ARP devices, including those not added by rs-prep. They all depend on the ARP settings,
    /// even if their device is down, because the kernel still answers ARP for them.
    pub(crate) fn non_arp_vips(&self) -> impl Iterator<Item = &Address> {
        let has_vips =
            |device: &str| device != KUBE_PROXY && self.nic(device).is_some_and(|nic| !nic.private);
        let is_vip = |held: &Address| self.is_vip(held) && !held.prefix.addr.is_loopback();
        self.addresses.iter().filter(move |held| is_vip(held) && has_vips(&held.device))
    }

    /// Returns true if `device` is the loopback interface.
    pub(crate) fn is_loopback(&self, device: &str) -> bool {
        self.nic(device).is_some_and(|nic| nic.loopback)
    }

    /// Returns the host routes to `addr` that were not created by the kernel.
    pub(crate) fn host_routes(&self, addr: IpAddr) -> impl Iterator<Item = &Route> {
        self.routes.iter().filter(move |r| r.to == Prefix::host(addr) && !r.by_kernel)
    }

    /// Returns the /32 and /128 addresses of `device`, except loopback addresses.
    pub(crate) fn vips_on(&self, device: &str) -> impl Iterator<Item = &Address> {
        self.addresses.iter().filter(move |held| {
            held.device == device && held.prefix.is_host() && !held.prefix.addr.is_loopback()
        })
    }

    /// Returns the effective arp_ignore of `nic`: the larger of `all` and the interface's value (see ip-sysctl.rst).
    pub(crate) fn effective_arp_ignore(&self, nic: &Nic) -> i32 {
        self.all.arp_ignore.max(nic.settings.arp_ignore)
    }

    /// Returns the effective arp_announce of `nic`.
    pub(crate) fn effective_arp_announce(&self, nic: &Nic) -> i32 {
        self.all.arp_announce.max(nic.settings.arp_announce)
    }

    /// Returns the IP-in-IP device that holds `addr`.
    pub(crate) fn ipip_device_of(&self, addr: IpAddr) -> Option<&Nic> {
        self.addresses_of(addr).filter_map(|held| self.nic(&held.device)).find(|nic| nic.ipip)
    }

    /// Returns true if tunl0 has no address because `vip` is on another device, such as `lo`. Even loose rp_filter then drops
    /// every decapsulated packet.
    pub(crate) fn tunnel_lacks_address(&self, vip: IpAddr) -> bool {
        self.has_on_non_arp_device(vip) && !self.has_ipv4("tunl0")
    }

    /// Returns true if tunl0 passes the packets for `vip` only because rp_filter is off.
    pub(crate) fn tunnel_needs_rp_filter_off(&self, vip: IpAddr) -> bool {
        let is_unfiltered = |nic: &Nic| nic.up && self.effective_rp_filter(nic) == 0;
        self.tunnel_lacks_address(vip) && self.nic("tunl0").is_some_and(is_unfiltered)
    }

    /// Returns the effective rp_filter of `nic`.
    pub(crate) fn effective_rp_filter(&self, nic: &Nic) -> i32 {
        self.all.rp_filter.max(nic.settings.rp_filter)
    }

    /// Returns true if `device` has an IPv4 address.
    pub(crate) fn has_ipv4(&self, device: &str) -> bool {
        self.addresses
            .iter()
            .any(|held| held.device == device && Family::of(held.prefix.addr) == Family::Inet)
    }
}
