//! Reads the interfaces, and the route that replies from each VIP take.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use lvs_core::addr::{Endpoint, Family, Prefix};
use lvs_core::sys::rtnl::{Address, Flow, Link, RouteKind, Rtnl};
use lvs_core::sys::sysctl::{self, Key};
use lvs_core::sys::{file, proc_net};
use lvs_protocol::ipvs_sysctl::IpvsSysctl;

#[derive(Debug, Default)]
pub(crate) struct Network {
    pub links: Vec<Link>,
    pub addresses: BTreeSet<IpAddr>,
    /// The addresses that VRRP does not move, each with the index of its interface.
    pub fixed: Vec<(Prefix, u32)>,
    /// The addresses of VRRP instances, each with the index of its interface.
    pub floating: Vec<(Prefix, u32)>,
    /// The hosts that have answered ARP or neighbor discovery lately.
    pub neighbours: BTreeSet<IpAddr>,
    /// The VIPs that are on this host.
    pub vips: BTreeMap<IpAddr, HeldVip>,
    /// True if an IPv4 packet for another host has ever been dropped because forwarding was off.
    pub has_unforwarded_packets: bool,
    /// True if reverse path filtering has ever dropped a packet.
    pub has_filtered_packets: bool,
    /// True if `arp_ignore` is set for any interface.
    pub ignores_arp: bool,
    /// True if IPVS sends a new connection to the server of the last one from the same port, whatever its weight.
    pub keeps_server_on_port_reuse: bool,
    /// True if IPVS forwards nothing while the backup sync daemon runs.
    pub is_backup_only: bool,
}

impl Network {
    pub(crate) fn has(&self, addr: IpAddr) -> bool {
        self.addresses.contains(&addr)
    }

    pub(crate) fn link(&self, index: u32) -> Option<&Link> {
        self.links.iter().find(|link| link.index == index)
    }

    pub(crate) fn link_named(&self, name: &str) -> Option<&Link> {
        self.links.iter().find(|link| link.name == name)
    }

    /// Returns true if `vip` is on an interface that answers ARP.
    pub(crate) fn answers_for(&self, vip: IpAddr) -> bool {
        let Some(held) = self.vips.get(&vip) else { return false };
        self.link(held.link).is_some_and(has_arp)
    }

    /// Returns true if `addr` is in a network in which this host has another, fixed address.
    pub(crate) fn is_on_link(&self, addr: IpAddr) -> bool {
        self.fixed.iter().any(|(own, _)| own.addr != addr && own.contains(addr))
    }

    /// Returns the Ethernet interfaces in whose networks `addr` is.
    pub(crate) fn links_to(&self, addr: IpAddr) -> impl Iterator<Item = &Link> {
        let beside = self.fixed.iter().filter(move |(own, _)| own.contains(addr));
        beside.filter_map(|(_, index)| self.link(*index)).filter(|link| has_arp(link))
    }

    /// Returns the interface in whose network `addr` is, unless it is in that of `device`.
    pub(crate) fn other_link_to(&self, addr: IpAddr, device: &str) -> Option<&Link> {
        if is_link_local(addr) || self.links_to(addr).any(|link| link.name == device) {
            return None;
        }
        self.links_to(addr).next()
    }
}

pub(crate) fn has_arp(link: &Link) -> bool {
    link.arp && !link.loopback
}

#[derive(Clone, Debug, Default)]
pub(crate) struct HeldVip {
    pub device: String,
    pub link: u32,
    /// True if the interface forwards packets, so that the VIP may be a gateway.
    pub forwards: bool,
    pub reverse_path_filter: ReversePathFilter,
    pub distant_clients: DistantClients,
    /// The default gateway and this host's own address towards it, if that gateway should deliver the VIP's packets.
    pub gateway: Option<(IpAddr, IpAddr)>,
}

/// The effective `rp_filter` of an interface.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum ReversePathFilter {
    #[default]
    Off,
    /// Drops a packet unless the route to its source uses the same interface.
    Strict,
    /// Drops a packet if there is no route to its source.
    Loose,
}

impl ReversePathFilter {
    fn of(link: &Link, vip: IpAddr) -> Self {
        let filter = |scope| setting(&Key::conf(Family::Inet, scope, "rp_filter"));
        match filter("all").max(filter(&link.name)) {
            _ if vip.is_ipv6() || !has_arp(link) => Self::Off,
            0 => Self::Off,
            1 => Self::Strict,
            _ => Self::Loose,
        }
    }
}

/// Whether clients beyond this host's own networks can use a VIP.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum DistantClients {
    #[default]
    Routed,
    /// There is no default route.
    NoRoute,
    /// The default route uses this interface, which has no carrier.
    LinkDown(String),
    /// No host answers ARP for this default gateway.
    DeadGateway(IpAddr),
    /// Replies would leave through this other interface, so strict reverse path filtering drops the requests.
    Filtered(String),
    /// Replies leave through this other interface, which a firewall on the way may not accept.
    Asymmetric(String),
}

/// Reads the state of the network. VRRP moves the addresses `floating`, and virtual services have those in `balanced`.
pub(crate) fn read(floating: &BTreeSet<IpAddr>, balanced: &BTreeSet<IpAddr>) -> anyhow::Result<Network> {
    let mut rtnl = Rtnl::open()?;
    let mut network = Network {
        links: rtnl.links()?,
        keeps_server_on_port_reuse: IpvsSysctl::ConnReuseMode.is_off(),
        is_backup_only: IpvsSysctl::BackupOnly.is_on(),
        has_unforwarded_packets: proc_net::counter("snmp", "InAddrErrors") > 0,
        has_filtered_packets: proc_net::counter("netstat", "IPReversePathFilter") > 0,
        ..Network::default()
    };
    for scope in network.links.iter().map(|link| link.name.as_str()).chain(["all"]) {
        network.ignores_arp |= setting(&Key::conf(Family::Inet, scope, "arp_ignore")) != 0;
    }
    for family in [Family::Inet, Family::Inet6] {
        network.neighbours.extend(rtnl.neighbours(family).unwrap_or_default().iter().map(|host| host.addr));
    }
    let (addresses, vips) = (rtnl.addresses()?, floating | balanced);
    for own in &addresses {
        let addr = own.prefix.addr;
        network.addresses.insert(addr);
        let list = if floating.contains(&addr) { &mut network.floating } else { &mut network.fixed };
        list.push((own.prefix, own.link));
        let (true, Some(link)) = (vips.contains(&addr), network.link(own.link)) else { continue };
        let gateway = gateway(&mut rtnl, link, own.prefix, &addresses, &network.neighbours);
        let held = HeldVip {
            device: link.name.clone(),
            link: link.index,
            forwards: setting(&Key::conf(Family::of(addr), &link.name, "forwarding")) != 0,
            reverse_path_filter: ReversePathFilter::of(link, addr),
            distant_clients: distant_clients(&mut rtnl, &network.links, link, addr, &addresses),
            gateway: gateway.filter(|(_, source)| !vips.contains(source)),
        };
        network.vips.insert(addr, held);
    }
    Ok(network)
}

/// Marks the VIPs whose gateway has left the kernel's ARP requests unanswered. It must have been pinged before.
pub(crate) fn find_dead_gateways(network: &mut Network) {
    for line in file::read_to_string("/proc/net/arp").unwrap_or_default().lines() {
        let [unresolved, _, "0x0", ..] = Vec::from_iter(line.split_whitespace())[..] else { continue };
        for held in network.vips.values_mut() {
            let Some((gateway, _)) = held.gateway else { continue };
            if unresolved.parse() == Ok(gateway) && !network.neighbours.contains(&gateway) {
                held.distant_clients = DistantClients::DeadGateway(gateway);
            }
        }
    }
}

/// Returns the source address that the kernel chooses for each of `servers`.
pub(crate) fn sources(servers: &[Endpoint]) -> BTreeMap<IpAddr, IpAddr> {
    let Ok(mut rtnl) = Rtnl::open() else { return BTreeMap::new() };
    servers.iter().filter_map(|to| Some((to.addr, rtnl.route_to(to.addr).ok()??.source?))).collect()
}

fn setting(key: &Key) -> i32 {
    sysctl::read(key).ok().flatten().unwrap_or(0)
}

/// Returns an unused address of the same family, which stands for any distant client in route lookups.
pub(crate) fn distant(vip: IpAddr) -> IpAddr {
    match vip {
        // The former 6to4 relay network. Test sites often use the documentation networks.
        IpAddr::V4(_) => IpAddr::from([192, 88, 99, 254]),
        IpAddr::V6(_) => IpAddr::from([0x2001, 0xdb8, 0xffff, 0, 0, 0, 0, 0xfe]),
    }
}

fn distant_clients(
    rtnl: &mut Rtnl,
    links: &[Link],
    link: &Link,
    vip: IpAddr,
    addresses: &[Address],
) -> DistantClients {
    let route = rtnl.lookup_route(&Flow { to: distant(vip), from: Some(vip), on: None }).ok().flatten();
    let Some(route) = route.filter(|route| !matches!(route.kind, RouteKind::Other(_))) else {
        return DistantClients::NoRoute;
    };
    let is_strict = ReversePathFilter::of(link, vip) == ReversePathFilter::Strict;
    match links.iter().find(|out| Some(out.index) == route.link) {
        Some(out) if !out.usable() && out.index != link.index => DistantClients::LinkDown(out.name.clone()),
        Some(out) if is_strict && out.index != link.index => DistantClients::Filtered(out.name.clone()),
        Some(out) if has_arp(link) && !is_same_wire(link, out.index, vip, addresses) => {
            DistantClients::Asymmetric(out.name.clone())
        }
        _ => DistantClients::Routed,
    }
}

/// Returns true if the interface `out` leads to the network of `vip`, which is on `link`.
fn is_same_wire(link: &Link, out: u32, vip: IpAddr, addresses: &[Address]) -> bool {
    out == link.index
        || link.kind.as_deref() == Some("macvlan") && link.parent == Some(out)
        || addresses.iter().any(|own| own.link == out && own.prefix.contains(vip))
}

fn gateway(
    rtnl: &mut Rtnl,
    link: &Link,
    vip: Prefix,
    addresses: &[Address],
    neighbours: &BTreeSet<IpAddr>,
) -> Option<(IpAddr, IpAddr)> {
    let route = rtnl.lookup_route(&Flow { to: distant(vip.addr), from: Some(vip.addr), on: None }).ok()??;
    let gateway = route.gateway?;
    if !link.arp || !is_same_wire(link, route.link?, vip.addr, addresses) || is_link_local(gateway) {
        return None;
    }
    // The clients may be in a second network on that wire, which the gateway need not know.
    if !vip.contains(gateway) && neighbours.iter().any(|other| *other != vip.addr && vip.contains(*other)) {
        return None;
    }
    Some((gateway, rtnl.route_to(gateway).ok()??.source?))
}

pub(crate) fn is_link_local(addr: IpAddr) -> bool {
    matches!(addr, IpAddr::V6(addr) if addr.is_unicast_link_local())
}
