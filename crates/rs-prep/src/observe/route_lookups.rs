//! Looks up the routes of incoming VIP traffic and its replies in the kernel, so that policy rules are honoured.

use std::collections::HashSet;
use std::iter;
use std::net::IpAddr;

use lvs_core::addr::{Family, Prefix};
use lvs_core::sys::rtnl::Flow;

use crate::cluster::expected::Expected;
use crate::cluster::vip::{Forwarding, Vip};
use crate::host::kernel::RouteLookup;
use crate::host::{HostState, Nic, Route};

/// Sample Internet addresses from several registries, so that at least one is likely to use the default route.
const DISTANT_IPV4: [[u8; 4]; 4] = [[23, 0, 0, 1], [81, 0, 0, 1], [133, 0, 0, 1], [200, 0, 0, 1]];
const DISTANT_IPV6: [u16; 4] = [0x2600, 0x2a00, 0x2400, 0x2800];
/// Routes with a prefix shorter than this count as default routes, because VPNs install two /1 routes instead of a /0.
const MIN_NETWORK_PREFIX: u8 = 4;
/// Maximum number of route lookups. A host with a full BGP table has too many routes to test each.
const MAX_LOOKUPS: usize = 1024;

/// The results of the route lookups for VIP traffic.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct PacketRoutes {
    /// The client networks whose packets the reverse path filter drops, each with the receiving interface.
    pub filtered: Vec<FilteredClients>,
    /// The routes that replies to distant clients take.
    pub replies: Vec<ReplyRoute>,
    /// The address families that have a VIP but no route to distant clients.
    pub no_route: Vec<Family>,
}

/// A client network whose packets the reverse path filter drops.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FilteredClients {
    /// The interface on which the packets arrive from the director.
    pub nic: String,
    /// The client network. A /0 prefix stands for all distant clients.
    pub network: Prefix,
}

/// The route that replies to distant clients take.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ReplyRoute {
    pub device: String,
    pub gateway: Option<IpAddr>,
}

/// Looks up the incoming and reply routes of the VIPs. `route_lookup` performs one kernel lookup.
pub(crate) fn look_up(
    host: &HostState,
    expected: &Expected,
    mut route_lookup: impl FnMut(&Flow) -> RouteLookup,
) -> PacketRoutes {
    let mut routing = PacketRoutes::default();
    for (filtered, flow) in incoming(host, expected).into_iter().take(MAX_LOOKUPS) {
        if route_lookup(&flow) == RouteLookup::Filtered && !routing.filtered.contains(&filtered) {
            routing.filtered.push(filtered);
        }
    }
    for vip in expected.vips.iter().take(MAX_LOOKUPS) {
        // Policy rules may match on the source, but the kernel accepts only a local source address.
        let from = Some(vip.addr).filter(|addr| host.addresses_of(*addr).next().is_some());
        match route_lookup(&Flow { to: distant(host, vip.family()), from, on: None }) {
            RouteLookup::Routed { link, gateway } => {
                let nic = host.nics.iter().find(|nic| Some(nic.index) == link);
                let out = ReplyRoute { device: nic.map(|nic| nic.name.clone()).unwrap_or_default(), gateway };
                if !routing.replies.contains(&out) {
                    routing.replies.push(out);
                }
            }
            _ if routing.no_route.contains(&vip.family()) => {}
            _ => routing.no_route.push(vip.family()),
        }
    }
    routing
}

/// Returns every interface on which strict `rp_filter` would drop the distant clients of a VIP with direct routing.
pub(crate) fn filtering_nics(
    host: &HostState,
    vips: &[Vip],
    mut route_lookup: impl FnMut(&Flow) -> RouteLookup,
) -> Vec<String> {
    let client = distant(host, Family::Inet);
    let mut direct = Vec::new();
    for vip in vips.iter().filter(|vip| vip.addr.is_ipv4() && vip.forwarding == Forwarding::Direct) {
        // Without any route back, as early during a boot, loose mode would not help.
        let reply = Flow { to: client, from: Some(vip.addr), on: None };
        if direct.len() < MAX_LOOKUPS && matches!(route_lookup(&reply), RouteLookup::Routed { .. }) {
            direct.push(vip.addr);
        }
    }

    let mut found = Vec::new();
    for nic in host.arp_nics().filter(|nic| nic.up && host.effective_rp_filter(nic) == 1) {
        let mut requests =
            direct.iter().map(|vip| Flow { to: *vip, from: Some(client), on: Some(nic.index) });
        if host.has_ipv4(&nic.name) && requests.any(|flow| route_lookup(&flow) == RouteLookup::Filtered) {
            found.push(nic.name.clone());
        }
    }
    found
}

/// A gateway that replies pass through.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Router<'a> {
    pub(crate) device: &'a str,
    pub(crate) gateway: IpAddr,
}

/// Returns the IPv4 gateways of replies; only IPv4 routers drop packets from their own addresses. For a multipath
/// default route, all next hops are returned, although the kernel reports only one.
pub(crate) fn routers<'a>(host: &'a HostState, routing: &'a PacketRoutes) -> Vec<Router<'a>> {
    let router = |device: &'a str, gateway: Option<IpAddr>| {
        Some(Router { device, gateway: gateway.filter(IpAddr::is_ipv4)? })
    };
    let mut found: Vec<_> =
        routing.replies.iter().filter_map(|out| router(&out.device, out.gateway)).collect();
    let defaults = host.routes.iter().filter(|route| route.to.len == 0);
    let hops: Vec<_> = defaults.filter_map(|route| router(&route.device, route.gateway)).collect();
    if hops.iter().any(|hop| found.contains(hop)) {
        found.extend(hops);
    }
    found.sort_unstable();
    found.dedup();
    found
}

/// Returns sample client packets as a director would forward them, with those of distant clients first.
fn incoming(host: &HostState, expected: &Expected) -> Vec<(FilteredClients, Flow)> {
    let held = |vip: &&Vip| vip.addr.is_ipv4() && host.addresses_of(vip.addr).next().is_some();
    let vips: Vec<_> = expected.vips.iter().filter(held).map(|vip| vip.addr).collect();
    let strict = director_nics(host, expected).into_iter().filter(|nic| host.effective_rp_filter(nic) == 1);
    let nics: Vec<_> = strict.collect();
    let mut flows = Vec::new();
    for (network, client) in clients(host).take(MAX_LOOKUPS) {
        for (nic, vip) in nics.iter().flat_map(|nic| vips.iter().map(move |vip| (nic, vip))).take(MAX_LOOKUPS)
        {
            let flow = Flow { to: *vip, from: Some(client), on: Some(nic.index) };
            flows.push((FilteredClients { nic: nic.name.clone(), network }, flow));
        }
        if flows.len() > MAX_LOOKUPS {
            break;
        }
    }
    flows
}

/// Returns the interfaces on which director traffic arrives: those with a RIP, else those in a VIP's subnet, else all.
pub(crate) fn director_nics<'a>(host: &'a HostState, expected: &Expected) -> Vec<&'a Nic> {
    let usable = || host.arp_nics().filter(|nic| nic.up && host.has_ipv4(&nic.name));
    let on = |nic: &Nic, predicate: &dyn Fn(Prefix) -> bool| {
        host.addresses.iter().any(|held| held.device == nic.name && predicate(held.prefix))
    };
    let serves = |prefix: Prefix| expected.served.iter().any(|served| served.rip == prefix.addr);
    let near = |prefix: Prefix| expected.vips.iter().any(|vip| prefix.contains(vip.addr));
    let serving: Vec<_> = usable().filter(|nic| on(nic, &serves)).collect();
    let nearby: Vec<_> = usable().filter(|nic| on(nic, &near)).collect();
    [serving, nearby].into_iter().find(|nics| !nics.is_empty()).unwrap_or_else(|| usable().collect())
}

/// Lazily yields a distant client and then one client for each network behind a gateway. Directly connected networks
/// are assumed to be management networks without clients.
fn clients(host: &HostState) -> impl Iterator<Item = (Prefix, IpAddr)> {
    let everything = Prefix { addr: [0; 4].into(), len: 0 };
    let mut known = HashSet::new();
    let behind = routes(host).filter(|route| route.gateway.is_some() && route.to.len >= MIN_NETWORK_PREFIX);
    let found = behind.filter_map(move |route| {
        let IpAddr::V4(first) = route.to.addr else { return None };
        let client = IpAddr::V4(u32::from(first).saturating_add(u32::from(route.to.len < 31)).into());
        // A local address cannot be a client.
        let is_new = known.insert(route.to) && host.addresses_of(client).next().is_none();
        is_new.then_some((route.to, client))
    });
    iter::once((everything, distant(host, Family::Inet))).chain(found)
}

fn routes(host: &HostState) -> impl Iterator<Item = &Route> {
    host.routes.iter().chain(&host.other_routes)
}

/// Returns an Internet address that only the default route covers.
pub(super) fn distant(host: &HostState, family: Family) -> IpAddr {
    let far: [IpAddr; 4] = match family {
        Family::Inet => DISTANT_IPV4.map(IpAddr::from),
        Family::Inet6 => DISTANT_IPV6.map(|first| IpAddr::from([first, 0, 0, 0, 0, 0, 0, 1])),
    };
    let has_own = |addr: &IpAddr| {
        routes(host).any(|route| route.to.len >= MIN_NETWORK_PREFIX && route.to.contains(*addr))
    };
    far.into_iter().find(|addr| !has_own(addr)).unwrap_or(far[0])
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use lvs_core::sys::clock;

    use super::*;
    use crate::cluster::role::VipService;
    use crate::host::testing::{bare_host, held, nic};
    use crate::host::{Route, Settings};

    const VIP: &str = "192.168.15.111";

    fn route(to: &str, gateway: Option<&str>, device: &str) -> Route {
        let (to, gateway) = (to.parse().unwrap(), gateway.map(|gateway| gateway.parse().unwrap()));
        Route { to, device: device.to_owned(), gateway, source: None, by_kernel: gateway.is_none() }
    }

    fn expected() -> Expected {
        Expected { vips: vec![Vip::direct(VIP.parse().unwrap())], ..Expected::default() }
    }

    /// A host with strict rp_filter, the VIP on lo, and two interfaces that each have a gateway.
    fn host() -> HostState {
        let mut host = bare_host();
        host.all.rp_filter = 1;
        host.nics.push(nic("ens224", true, Settings::default()));
        (1..).zip(&mut host.nics).for_each(|(index, nic)| nic.index = index);
        host.addresses.extend([held("192.168.15.111/32", "lo", "lo:0"), held("10.1.1.2/24", "ens224", "")]);
        host.routes = vec![
            route("0.0.0.0/0", Some("192.168.8.1"), "ens192"),
            route("10.1.1.0/24", None, "ens224"),
            route("8.0.0.0/8", Some("10.1.1.1"), "ens224"),
        ];
        host
    }

    /// Returns the client address and interface index of each lookup.
    fn lookups(host: &HostState, expected: &Expected) -> Vec<(String, u32)> {
        let flows = incoming(host, expected).into_iter();
        flows.map(|(_, flow)| (flow.from.unwrap().to_string(), flow.on.unwrap())).collect()
    }

    #[test]
    fn every_client_network_is_looked_up() {
        let pairs = |list: &[(&str, u32)]| {
            list.iter().map(|(client, nic)| ((*client).to_owned(), *nic)).collect::<Vec<_>>()
        };
        assert_eq!(lookups(&host(), &expected()), pairs(&[("23.0.0.1", 2), ("8.0.0.1", 2)]));
        let mut far = expected();
        far.vips[0].addr = "10.9.9.9".parse().unwrap();
        let mut elsewhere = host();
        elsewhere.addresses.push(held("10.9.9.9/32", "lo", "lo:1"));
        assert_eq!(
            lookups(&elsewhere, &far).len(),
            4,
            "a VIP outside all networks may arrive on any interface"
        );
        far.served =
            vec![VipService { vip: far.vips[0], protocol: None, port: 80, rip: "10.1.1.2".parse().unwrap() }];
        assert_eq!(lookups(&elsewhere, &far), pairs(&[("23.0.0.1", 3), ("8.0.0.1", 3)]));
        elsewhere.addresses.push(held("8.0.0.1/32", "lo", ""));
        assert_eq!(
            lookups(&elsewhere, &far),
            pairs(&[("23.0.0.1", 3)]),
            "a local address is not used as a client"
        );
        elsewhere.all.rp_filter = 2;
        assert_eq!(lookups(&elsewhere, &far), [], "loose rp_filter needs no lookups");
    }

    /// A host may have a full BGP table.
    #[test]
    fn lookups_are_deduplicated_and_capped() {
        let mut host = host();
        let networks = (0x0b00_0000_u32..).step_by(256).take(100_000);
        let behind = networks.map(|first| Route {
            to: Prefix { addr: IpAddr::V4(first.into()), len: 24 },
            ..route("8.0.0.0/8", Some("10.1.1.1"), "ens224")
        });
        host.other_routes = behind.flat_map(|route| [route.clone(), route]).collect();
        let start = clock::now();
        let found = lookups(&host, &expected());
        assert_eq!(found.iter().collect::<HashSet<_>>().len(), MAX_LOOKUPS);
        assert_eq!(clients(&host).count(), 100_002);
        assert!(clock::now() - start < Duration::from_secs(10));
    }

    #[test]
    fn lookup_results_are_deduplicated() {
        let mut host = host();
        host.other_routes = vec![route("23.0.0.0/8", Some("10.1.1.1"), "ens224")];
        let gateway = Some("192.168.8.1".parse().unwrap());
        let routing = look_up(&host, &expected(), |flow| match flow.on {
            Some(_) if flow.from == Some("8.0.0.1".parse().unwrap()) => RouteLookup::Filtered,
            Some(_) => RouteLookup::Routed { link: Some(1), gateway: None },
            None => {
                assert_eq!((flow.to, flow.from), ("81.0.0.1".parse().unwrap(), Some(VIP.parse().unwrap())));
                RouteLookup::Routed { link: Some(2), gateway }
            }
        });
        let filtered =
            vec![FilteredClients { nic: "ens192".to_owned(), network: "8.0.0.0/8".parse().unwrap() }];
        let out = vec![ReplyRoute { device: "ens192".to_owned(), gateway }];
        assert_eq!(routing, PacketRoutes { filtered, replies: out, no_route: vec![] });
        let no_route = look_up(&host, &expected(), |_| RouteLookup::None);
        assert_eq!(no_route, PacketRoutes { no_route: vec![Family::Inet], ..PacketRoutes::default() });
    }
}
