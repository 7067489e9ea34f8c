//! Reads the state of the host that the checks depend on.

use std::collections::BTreeSet;
use std::io::{Error, Result};
use std::net::IpAddr;
use std::path::Path;

use lvs_core::addr::{Family, Prefix};
use lvs_core::ipvs::table::{Forward, Table};
use lvs_core::sys::file;
use lvs_core::sys::rtnl::{RouteKind, Rtnl};
use lvs_core::sys::sysctl::{self, Key};
use lvs_protocol::ipvs_sysctl::IpvsSysctl;

use super::entry::neighbour_key;
use crate::snapshot::Snapshot;

const MODULE_DIR: &str = "/sys/module/ip_vs";

/// The state of the host that the checks depend on.
#[derive(Clone, Debug, Default)]
pub(super) struct Host {
    pub connections: i32,
    /// `conn_tab_bits`: the size of the connection table or, if it is resizable, its largest size.
    pub table_bits: i32,
    /// Whether IPVS is part of the kernel image, where modprobe.d has no effect.
    pub is_built_in: bool,
    /// `conn_lfactor`, which only kernels with a resizable table have.
    pub load_factor: Option<i32>,
    /// The IPVS connection limit `conn_max`, if the kernel has it.
    pub connection_limit: Option<i32>,
    pub schedule_icmp: Option<i32>,
    /// `nf_conntrack_count` and `nf_conntrack_max`.
    pub conntrack: Option<(i32, i32)>,
    /// True if `net.ipv4.vs.conntrack` is on, so that IPVS keeps the conntrack entries of its connections.
    pub keeps_conntrack: bool,
    pub addresses: Vec<IpAddr>,
    pub neighbours: Vec<Neighbours>,
    pub nat_interfaces: Vec<NatInterface>,
}

/// The usage and limits of the kernel's ARP or IPv6 neighbour table.
#[derive(Clone, Debug)]
pub(super) struct Neighbours {
    pub family: Family,
    /// The number of real servers on directly connected networks.
    pub servers: i32,
    pub entries: i32,
    pub soft_limit: i32,
    pub hard_limit: i32,
    /// False outside the initial network namespace, where the sysctls do not exist.
    pub is_writable: bool,
}

/// An interface on which replies of NAT real servers arrive.
#[derive(Clone, Debug)]
pub(super) struct NatInterface {
    pub family: Family,
    pub name: String,
    pub forwards: bool,
    /// Whether replies may arrive on a macvlan (`use_vmac`), which has its own forwarding setting.
    pub has_vmac: bool,
}

/// Reads the host's state. Settings that the kernel does not have are left out.
pub(super) fn host(snapshot: &Snapshot, table: &Table) -> Result<Host> {
    let mut rtnl = Rtnl::open()?;
    let module = Path::new(MODULE_DIR);
    let bits = file::read_to_string(module.join("parameters/conn_tab_bits")).ok();
    let bits = bits.and_then(|text| text.trim().parse().ok());
    let conntrack = |name| read(&Key::path(&format!("net/netfilter/nf_conntrack_{name}")));
    let addresses: Vec<_> =
        rtnl.addresses().map_err(Error::other)?.into_iter().map(|own| own.prefix).collect();
    Ok(Host {
        connections: connections(snapshot),
        table_bits: bits.unwrap_or_else(|| saturate(snapshot.info.connection_table_size.max(1).ilog2())),
        is_built_in: module.exists() && !module.join("initstate").exists(),
        load_factor: IpvsSysctl::ConnLfactor.value(),
        connection_limit: IpvsSysctl::ConnMax.value(),
        schedule_icmp: IpvsSysctl::ScheduleIcmp.value(),
        conntrack: conntrack("count").zip(conntrack("max")),
        keeps_conntrack: IpvsSysctl::Conntrack.is_on(),
        addresses: addresses.iter().map(|own| own.addr).collect(),
        neighbours: neighbours(&mut rtnl, table, &addresses)?,
        nat_interfaces: nat_interfaces(&mut rtnl, table)?,
    })
}

/// Reads a sysctl; `None` if it is missing or unreadable.
fn read(key: &Key) -> Option<i32> {
    sysctl::read(key).ok().flatten()
}

fn saturate(number: impl TryInto<i32>) -> i32 {
    number.try_into().unwrap_or(i32::MAX)
}

/// Returns the number of IPVS connections. Linux 7.2 reports a total. On older kernels the counts of the real servers
/// are summed, which misses connections of removed servers.
fn connections(snapshot: &Snapshot) -> i32 {
    let status = file::read_to_string("/proc/net/ip_vs_status").unwrap_or_default();
    let total = status.lines().find_map(|line| line.strip_prefix("Conns:")?.trim().parse().ok());
    let servers = snapshot.entries.iter().flat_map(|entry| &entry.servers);
    let counts = servers.flat_map(|server| [server.active, server.inactive, server.persistent]);
    saturate(total.unwrap_or_else(|| counts.map(u64::from).sum::<u64>()))
}

fn server_addresses(table: &Table, include: impl Fn(Forward) -> bool) -> BTreeSet<IpAddr> {
    let servers = table.services.values().flat_map(|entry| &entry.servers);
    servers.filter(|(_, server)| include(server.forward)).map(|(endpoint, _)| endpoint.addr).collect()
}

fn neighbours(rtnl: &mut Rtnl, table: &Table, addresses: &[Prefix]) -> Result<Vec<Neighbours>> {
    let servers = server_addresses(table, |_| true);
    let networks: Vec<_> = addresses.iter().filter(|own| !own.is_host()).collect();
    let mut tables = Vec::new();
    for family in servers.iter().map(|addr| Family::of(*addr)).collect::<BTreeSet<_>>() {
        let Some(usage) = rtnl.neighbour_table(family).map_err(Error::other)? else { continue };
        let is_on_link =
            |addr: IpAddr| Family::of(addr) == family && networks.iter().any(|net| net.contains(addr));
        tables.push(Neighbours {
            family,
            servers: saturate(servers.iter().filter(|addr| is_on_link(**addr)).count()),
            entries: saturate(usage.entries),
            soft_limit: saturate(usage.soft_limit),
            hard_limit: saturate(usage.hard_limit),
            is_writable: read(&neighbour_key(family, "gc_thresh3")).is_some(),
        });
    }
    Ok(tables)
}

fn nat_interfaces(rtnl: &mut Rtnl, table: &Table) -> Result<Vec<NatInterface>> {
    let mut used = BTreeSet::new();
    for server in server_addresses(table, |forward| forward == Forward::Masq) {
        // `ipvsctl check` reports servers without a route.
        let route = rtnl.route_to(server).ok().flatten().filter(|route| route.kind != RouteKind::Local);
        used.extend(route.and_then(|route| route.link).map(|link| (Family::of(server), link)));
    }
    let links = rtnl.links().map_err(Error::other)?;
    let interface = |(family, index): (Family, u32)| {
        let name = links.iter().find(|link| link.index == index)?.name.clone();
        let scope = if family == Family::Inet { name.as_str() } else { "all" };
        let is_on = |setting, scope| read(&Key::conf(family, scope, setting)).is_some_and(|value| value != 0);
        let forwards = is_on("forwarding", scope) || is_on("force_forwarding", &name);
        let has_vmac =
            links.iter().any(|link| link.parent == Some(index) && link.kind.as_deref() == Some("macvlan"));
        Some(NatInterface { family, name, forwards, has_vmac })
    };
    Ok(used.into_iter().filter_map(interface).collect())
}
