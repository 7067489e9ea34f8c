//! Kernel I/O: reads the host state and applies steps through netlink and sysctl.

use std::cell::OnceCell;
use std::collections::HashMap;
use std::net::IpAddr;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, bail};
use lvs_core::addr::{Family, Prefix};
use lvs_core::ipvs::plan::DaemonRole;
use lvs_core::ipvs::table::Table;
use lvs_core::ipvs::{Ipvs, IpvsError};
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::rtnl::{self, Flow, Link, Proxy, RouteKind, Rtnl};
use lvs_core::sys::sysctl::{self, Key};
use nix::errno::Errno;

use super::{Address, HostState, Nic, Route, Settings, vrrp_daemons};
use crate::host::step::{Placement, Step, backup_only};

/// LOOPBACK_IFINDEX: the index of `lo` in every network namespace.
const LOOPBACK: u32 = 1;
/// Link kinds that connect to a VPN or a container.
const PRIVATE_LINK_KINDS: [&str; 4] = ["wireguard", "tun", "ppp", "veth"];

/// Access to the interfaces, routes and sysctls of this network namespace.
pub(crate) struct Kernel {
    rtnl: Rtnl,
    /// The running VRRP daemons. Cached, because scanning all processes takes longer than everything else.
    director_daemons: OnceCell<Vec<String>>,
}

/// The result of a kernel route lookup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RouteLookup {
    /// The packet is routed or delivered locally.
    Routed {
        /// The interface's index.
        link: Option<u32>,
        gateway: Option<IpAddr>,
    },
    /// The reverse path filter drops the packet.
    Filtered,
    /// There is no route.
    None,
}

impl Kernel {
    /// Opens a netlink socket. Reading the host state needs no privileges.
    pub(crate) fn open() -> Result<Self> {
        Ok(Self {
            rtnl: Rtnl::open().context("cannot open a netlink socket")?,
            director_daemons: OnceCell::new(),
        })
    }

    /// Reads the current host state.
    pub(crate) fn read(&mut self) -> Result<HostState> {
        let links = self.rtnl.links().context("reading interfaces")?;
        let names: HashMap<u32, &str> = links.iter().map(|l| (l.index, l.name.as_str())).collect();
        let name = |index: u32| names.get(&index).copied().unwrap_or_default().to_owned();
        let addresses = self.rtnl.addresses().context("reading addresses")?;
        let mut routes = self.rtnl.routes(Family::Inet).context("reading routes")?;
        // A kernel without IPv6 has no such table.
        routes.extend(self.rtnl.routes(Family::Inet6).unwrap_or_default());
        let mut proxies = self.rtnl.proxies(Family::Inet6).unwrap_or_default();
        proxies.extend(self.rtnl.proxies(Family::Inet).context("reading proxy entries")?);
        Ok(HostState {
            all: settings("all")?,
            nics: links.iter().map(|link| nic(link, &links)).collect::<Result<_>>()?,
            addresses: addresses.iter().map(|address| convert_address(address, name(address.link))).collect(),
            routes: routes
                .iter()
                .filter(is_main)
                .filter_map(|route| route_to(route, name(route.link?)))
                .collect(),
            other_routes: routes
                .iter()
                .filter(|r| !is_main(r))
                .filter_map(|r| route_to(r, name(r.link?)))
                .collect(),
            proxies: proxies.iter().map(|proxy| (proxy.addr, name(proxy.link))).collect(),
            director_daemons: self.director_daemons.get_or_init(vrrp_daemons::running).clone(),
            backup_only: sysctl::read(&backup_only())?,
        })
    }

    /// Applies one step.
    ///
    /// # Errors
    /// Returns the kernel's error, with the step's equivalent command as context.
    pub(crate) fn run(&mut self, step: &Step) -> Result<()> {
        let done = match step {
            Step::Load { device, kind, .. } => self.load(device, kind),
            // Opening the IPVS netlink family loads the module. If that fails, this host cannot be a director anyway.
            Step::LoadIpvs => {
                drop(Client::open());
                Ok(())
            }
            Step::Set { key, to, .. } => set(key, *to),
            Step::LinkUp { device } => self.link_up(device, true),
            Step::LinkDown { device } => self.link_up(device, false),
            Step::AddAddress(placement) => self.add(placement),
            Step::RemoveAddress { prefix, device } => self.remove(*prefix, device),
            Step::AddRoute { addr, device } => self.add_route(*addr, device),
            Step::RemoveRoute { addr, device } => self.remove_route(*addr, device),
            Step::RemoveProxy { addr, device } => self.remove_proxy(*addr, device),
        };
        done.with_context(|| step.to_string())
    }

    /// Looks up the route for `flow` without sending a packet. Needs no privileges.
    pub(crate) fn route_lookup(&mut self, flow: &Flow) -> RouteLookup {
        match self.rtnl.lookup_route(flow) {
            Ok(route) => RouteLookup::Routed {
                link: route.as_ref().and_then(|route| route.link),
                gateway: route.and_then(|route| route.gateway),
            },
            Err(e) if e.errno == Errno::EXDEV => RouteLookup::Filtered,
            // Newer kernels report rp_filter as EINVAL. So do martian sources, but those are never looked up.
            Err(e) if e.errno == Errno::EINVAL && flow.on.is_some() => RouteLookup::Filtered,
            Err(_) => RouteLookup::None,
        }
    }

    fn index(&mut self, device: &str) -> Result<u32> {
        let link = self.rtnl.link(device)?;
        link.map(|link| link.index).with_context(|| format!("there is no interface {device}"))
    }

    /// Creates a tunnel device, which makes the kernel load its module.
    fn load(&mut self, device: &str, kind: &str) -> Result<()> {
        match self.rtnl.add_link(device, kind) {
            // Loading the module already created the device.
            Err(e) if e.errno == Errno::EEXIST => {}
            Err(e) if e.errno == Errno::EOPNOTSUPP => bail!("this kernel does not support {kind} tunnels"),
            done => done?,
        }
        // udev applies sysctl.d to a new device, which must not overwrite the settings that follow. A host may have no udev.
        let _ = Command::new("udevadm").args(["settle", "--timeout=5"]).output();
        Ok(())
    }

    fn link_up(&mut self, device: &str, up: bool) -> Result<()> {
        let index = self.index(device)?;
        Ok(self.rtnl.set_up(index, up)?)
    }

    fn add(&mut self, placement: &Placement) -> Result<()> {
        let mut address = rtnl::Address::new(self.index(&placement.device)?, placement.prefix);
        match placement.prefix.addr {
            IpAddr::V4(addr) => address.broadcast = Some(addr),
            IpAddr::V6(_) => address.flags = rtnl::Address::NODAD,
        }
        address.label.clone_from(&placement.label);
        if placement.host_scope {
            address.scope = rtnl::Address::HOST;
        }
        Ok(self.rtnl.add_address(&address)?)
    }

    fn remove(&mut self, prefix: Prefix, device: &str) -> Result<()> {
        let address = rtnl::Address::new(self.index(device)?, prefix);
        let before = self.rtnl.addresses()?;
        match self.rtnl.remove_address(&address) {
            Err(e) if e.errno == Errno::EADDRNOTAVAIL => return Ok(()),
            done => done?,
        }
        self.restore_secondaries(
            before.into_iter().filter(|other| other.link == address.link && other.prefix != prefix),
        )
    }

    /// Restores secondary addresses that the kernel removed with their primary because promote_secondaries is off.
    fn restore_secondaries(&mut self, others: impl Iterator<Item = rtnl::Address>) -> Result<()> {
        let now = self.rtnl.addresses()?;
        let exists =
            |other: &rtnl::Address| now.iter().any(|a| a.link == other.link && a.prefix == other.prefix);
        let lost: Vec<_> = others.filter(|other| other.prefix.addr.is_ipv4() && !exists(other)).collect();
        for other in &lost {
            self.rtnl
                .add_address(other)
                .with_context(|| format!("{} was removed with it and cannot be restored", other.prefix))?;
        }
        // Only a NIC can have lost routes. Those of `lo` come back with its addresses.
        let nic = lost.first().filter(|other| other.link != LOOPBACK);
        nic.map_or(Ok(()), |other| {
            bail!(
                "{} was removed with it and has been restored, but its routes may be lost: see ip route",
                other.prefix
            )
        })
    }

    fn add_route(&mut self, addr: IpAddr, device: &str) -> Result<()> {
        let mut route = rtnl::Route::on_link(Prefix::host(addr), self.index(device)?);
        // Like `route add -host VIP dev lo:0`. The kernel removes a route together with its source address, so no stale
        // route can make the VIP unreachable from this host.
        route.source = Some(addr);
        match self.rtnl.add_route(&route) {
            Err(e) if e.errno == Errno::EEXIST => bail!(
                "there is another route for it (ip route show {addr}): remove that one, or leave this one out with \
                 --no-route, as the kernel does not need it"
            ),
            done => Ok(done?),
        }
    }

    fn remove_proxy(&mut self, addr: IpAddr, device: &str) -> Result<()> {
        let link = self.index(device)?;
        Ok(self.rtnl.remove_proxy(&Proxy { link, addr })?)
    }

    fn remove_route(&mut self, addr: IpAddr, device: &str) -> Result<()> {
        let index = self.index(device)?;
        let routes = self.rtnl.routes(Family::of(addr))?;
        let is_host_route = |route: &&rtnl::Route| {
            route.to == Prefix::host(addr) && route.link == Some(index) && route.table == rtnl::Route::MAIN
        };
        match routes.iter().find(is_host_route) {
            Some(route) => Ok(self.rtnl.remove_route(route)?),
            None => Ok(()),
        }
    }
}

/// Returns the IPVS table of this network namespace. It is empty if IPVS is not loaded.
pub(crate) fn ipvs_table() -> Result<Table> {
    query_ipvs(Client::read)
}

/// Returns the roles of the running IPVS sync daemons.
pub(crate) fn sync_daemons() -> Result<Vec<DaemonRole>> {
    Ok(query_ipvs(Client::daemons)?.iter().map(|daemon| daemon.role).collect())
}

/// Queries IPVS without loading the module. Returns the default value if it is not loaded.
fn query_ipvs<T: Default>(query: impl FnOnce(&mut Client) -> Result<T, IpvsError>) -> Result<T> {
    if !Path::new("/proc/net/ip_vs").exists() {
        return Ok(T::default());
    }
    Ok(query(&mut Client::open()?)?)
}

/// Writes a sysctl and verifies it, because some containers accept the write but ignore it.
fn set(key: &Key, to: i32) -> Result<()> {
    sysctl::write(key, to)?;
    match sysctl::read(key)? {
        Some(now) if now == to => Ok(()),
        Some(now) => bail!("wrote {to}, but the value is still {now}; in a container, set it from the host"),
        None => bail!("wrote {to}, but the setting no longer exists; was the interface removed?"),
    }
}

fn settings(interface: &str) -> Result<Settings> {
    let get = |name| sysctl::read(&Key::conf(Family::Inet, interface, name)).map(Option::unwrap_or_default);
    Ok(Settings {
        arp_ignore: get("arp_ignore")?,
        arp_announce: get("arp_announce")?,
        rp_filter: get("rp_filter")?,
        proxy_arp: get("proxy_arp")?,
        proxy_arp_pvlan: get("proxy_arp_pvlan")?,
        promotes_secondaries: get("promote_secondaries")?,
    })
}

fn nic(link: &Link, links: &[Link]) -> Result<Nic> {
    let master = link.master.and_then(|index| links.iter().find(|l| l.index == index));
    Ok(Nic {
        name: link.name.clone(),
        index: link.index,
        mac: link.mac.unwrap_or_default(),
        loopback: link.loopback,
        arp: link.arp,
        private: link.kind.as_deref().is_some_and(|kind| PRIVATE_LINK_KINDS.contains(&kind)),
        ipip: link.kind.as_deref() == Some("ipip"),
        up: link.up,
        // Members of a VRF still answer ARP themselves, unlike bridge or bond ports.
        enslaved: master.is_some_and(|master| master.kind.as_deref() != Some("vrf")),
        settings: settings(&link.name)?,
    })
}

fn convert_address(address: &rtnl::Address, device: String) -> Address {
    Address {
        prefix: address.prefix,
        device,
        label: address.label.clone().unwrap_or_default(),
        secondary: address.prefix.addr.is_ipv4() && address.flags & rtnl::Address::SECONDARY != 0,
        host_scope: address.scope == rtnl::Address::HOST,
        dad_failed: address.flags & rtnl::Address::DADFAILED != 0,
    }
}

fn is_main(route: &&rtnl::Route) -> bool {
    route.table == rtnl::Route::MAIN
}

fn route_to(route: &rtnl::Route, device: String) -> Option<Route> {
    /// RTPROT_KERNEL: the route was created by the kernel.
    const KERNEL: u8 = 2;
    let by_kernel = route.protocol == KERNEL;
    let (to, gateway, source) = (route.to, route.gateway, route.source);
    (route.kind == RouteKind::Unicast).then_some(Route { to, device, gateway, source, by_kernel })
}
