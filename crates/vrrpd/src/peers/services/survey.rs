//! Reads our services from the kernel, at a cost that does not depend on the number of connections.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufReader};
use std::net::IpAddr;
use std::time::Duration;

use lvs_core::addr::{Endpoint, Family};
use lvs_core::ipvs::connection::{Connection, PATH, next_line, parse};
use lvs_core::ipvs::plan::Daemon;
use lvs_core::ipvs::table::{Forward, Protocol, ServiceEntry, ServiceKey, Table};
use lvs_core::ipvs::{ServerState, ServiceState};
use lvs_core::sys::{clock, file};

use super::Site;
use super::firewall_marks::{self, Counts};
use crate::host::sync_daemons::{HANDOVER_TTL, is_backup_only};
use crate::peers::kernel::ipvs_table;
use crate::peers::kernel::record::{self, Record};
use crate::peers::sync_message::{FTP, FTP_MARK, Servers};

/// The start of the connection table is a random sample of it, and cheap to read on every kernel.
const SAMPLE_ENTRIES: usize = 4096;
const MIN_SAMPLE_ENTRIES: usize = 256;
const SAMPLE_TIME: Duration = Duration::from_millis(20);

/// Where clients send their packets: TCP or not, the address and the port.
type Destination = (bool, Endpoint);
/// A service with its real servers and their counters.
type Listed = (ServiceState, Vec<ServerState>);

/// What our services on some VIPs have to hand over.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::peers) struct Load {
    /// The real servers that another director can use.
    pub(in crate::peers) servers: BTreeSet<IpAddr>,
    /// One of them is reached through NAT.
    pub(in crate::peers) has_nat: bool,
    /// One of them has the other address family, so the kernel refuses to run sync daemons.
    pub(in crate::peers) has_mixed_families: bool,
    /// One of the real servers is usable only while this host has the VIP.
    pub(in crate::peers) has_local_server: bool,
    /// There are connections or templates that can move.
    pub(in crate::peers) has_entries: bool,
    /// The number of open connections that can move.
    pub(in crate::peers) open: u32,
    /// The number of open connections that end when this host gives up the VIP.
    pub(in crate::peers) stranded: u32,
}

/// A snapshot of the services that may receive packets for our VIPs.
#[derive(Default)]
pub(in crate::peers) struct Services {
    pub(in crate::peers) site: Site,
    /// A sync receiver that no handover has started. The kernel runs only one.
    pub(in crate::peers) other_receiver: Option<Daemon>,
    /// The value of `net.ipv4.vs.backup_only`.
    pub(in crate::peers) is_backup_only: bool,
    /// Sorted by address, after the firewall marks.
    listed: Vec<Listed>,
    /// The addresses of all services, including those of other programs.
    addresses: BTreeSet<IpAddr>,
    /// The sampled connections that no service with an address explains.
    marked: BTreeMap<Destination, Counts>,
    servers: Servers,
    /// The real servers of each of our firewall marks.
    marks: BTreeMap<u32, (Counts, Servers)>,
    resolved: BTreeMap<Destination, u32>,
}

impl Services {
    /// Reads the services on the site's VIPs and the firewall marks.
    pub(in crate::peers) fn read(site: Site) -> io::Result<Self> {
        let other_receiver = ipvs_table::running_receiver().filter(|daemon| daemon.ttl != HANDOVER_TTL);
        Ok(Self { other_receiver, is_backup_only: is_backup_only(), ..Self::read_some(site, false)? })
    }

    /// Reads all services and treats them as ours, as the kernel's sync daemon does.
    pub(in crate::peers) fn read_all(site: Site) -> io::Result<Self> {
        Self::read_some(site, true)
    }

    fn read_some(site: Site, takes_all: bool) -> io::Result<Self> {
        let mut client = ipvs_table::open()?;
        let mut all = Vec::new();
        client.services(|service| all.push(service)).map_err(io::Error::other)?;
        all.retain(|service| mark(&service.key) != Some(FTP_MARK));
        let keys: BTreeSet<ServiceKey> = all.iter().map(|service| service.key).collect();
        let has_unnamed_ports =
            keys.iter().any(|key| !matches!(key, ServiceKey::Addr { vip, .. } if vip.port != FTP));
        let marked = if has_unnamed_ports { sample(&keys)? } else { BTreeMap::new() };
        let mut listed = Vec::new();
        for service in all {
            if takes_all || address(&service.key).is_none_or(|vip| site.vips.contains(&vip)) {
                let mut servers = Vec::new();
                client.servers(&service.key, |server| servers.push(server)).map_err(io::Error::other)?;
                listed.push((service, servers));
            }
        }
        let addresses = keys.iter().filter_map(address).collect();
        Ok(Self { site, listed, addresses, marked, ..Self::default() }.indexed(takes_all))
    }

    fn indexed(mut self, takes_all: bool) -> Self {
        self.listed.sort_by_key(|(service, _)| address(&service.key));
        let is_used = |l: &&Listed| takes_all || mark(&l.0.key).is_none() || self.is_ours(l, &self.site.vips);
        let used: Vec<&Listed> = self.listed.iter().filter(is_used).collect();
        let mut marks: BTreeMap<u32, Vec<&Listed>> = BTreeMap::new();
        for listed in &used {
            let Some(mark) = mark(&listed.0.key) else { continue };
            marks.entry(mark).or_default().push(listed);
        }
        self.servers = index(&used);
        self.marks = marks.into_iter().map(|(mark, of)| (mark, (counts(&of), index(&of)))).collect();
        let counters = self.marks.iter().map(|(mark, (counts, _))| (*mark, counts.clone())).collect();
        self.resolved = firewall_marks::resolve(&self.marked, counters);
        self
    }

    /// Returns the firewall marks and the services on `vips`.
    fn on(&self, vips: &BTreeSet<IpAddr>) -> impl Iterator<Item = &Listed> {
        [None].into_iter().chain(vips.iter().copied().map(Some)).flat_map(|vip| {
            let first = self.listed.partition_point(|(service, _)| address(&service.key) < vip);
            self.listed[first..].iter().take_while(move |(service, _)| address(&service.key) == vip)
        })
    }

    /// Returns the sampled destinations on `vips`.
    fn sampled(&self, vips: &BTreeSet<IpAddr>) -> impl Iterator<Item = (&Destination, &Counts)> {
        let mut found = Vec::new();
        for &addr in vips {
            let (first, last) = (Endpoint { addr, port: 0 }, Endpoint { addr, port: u16::MAX });
            for is_tcp in [true, false] {
                found.extend(self.marked.range((is_tcp, first)..=(is_tcp, last)));
            }
        }
        found.into_iter()
    }

    /// Returns true if the service is ours and receives packets for one of `vips`.
    fn is_ours(&self, (service, servers): &Listed, vips: &BTreeSet<IpAddr>) -> bool {
        let balanced = &self.site.balanced;
        match service.key {
            ServiceKey::Addr { vip, .. } => {
                vips.contains(&vip.addr)
                    && (balanced.addresses.contains(&vip.addr) || servers.iter().any(|s| entries(s) > 0))
            }
            ServiceKey::Mark { mark, family } if balanced.marks.contains(&mark) => {
                vips.iter().any(|vip| Family::of(*vip) == family)
            }
            ServiceKey::Mark { .. } => servers.iter().any(|server| self.is_sampled(server, vips)),
        }
    }

    /// Returns true if the sample has a marked connection from one of `vips` to this server.
    fn is_sampled(&self, server: &ServerState, vips: &BTreeSet<IpAddr>) -> bool {
        self.sampled(vips).any(|(_, counts)| counts.contains_key(&server.endpoint.addr))
    }

    /// Returns what our services on `vips` have to hand over.
    pub(in crate::peers) fn load(&self, vips: &BTreeSet<IpAddr>) -> Load {
        let mut load = Load::default();
        for (service, servers) in self.on(vips).filter(|listed| self.is_ours(listed, vips)) {
            let is_udp = matches!(service.key, ServiceKey::Addr { protocol: Protocol::Udp, .. });
            for server in servers {
                let is_nat = server.server.forward == Forward::Masq;
                let can_move = |vip: IpAddr| self.site.can_move(vip, server.endpoint.addr, is_nat);
                let open = if is_udp { server.inactive } else { server.active };
                let is_movable = match address(&service.key) {
                    Some(vip) => can_move(vip),
                    None => vips.iter().copied().any(can_move),
                };
                if is_movable {
                    load.servers.insert(server.endpoint.addr);
                    load.has_nat |= is_nat;
                    load.has_mixed_families |= Family::of(server.endpoint.addr) != service.key.family();
                    // A connection that arrived without its mark is in no counter.
                    load.has_entries |= entries(server) > 0 || self.is_sampled(server, vips);
                    load.open = load.open.saturating_add(open);
                } else {
                    load.has_local_server = true;
                    load.stranded = load.stranded.saturating_add(open);
                }
            }
        }
        load
    }

    /// Returns true if a service could receive packets for one of `vips`, even another program's.
    pub(in crate::peers) fn may_serve(&self, vips: &BTreeSet<IpAddr>) -> bool {
        self.on(vips).any(|(service, _)| vips.iter().any(|vip| Family::of(*vip) == service.key.family()))
    }

    /// Returns true if clients evidently connect to one of `vips`. A firewall mark alone does not show that.
    pub(in crate::peers) fn has_clients(&self, vips: &BTreeSet<IpAddr>) -> bool {
        !self.addresses.is_disjoint(vips) || self.sampled(vips).next().is_some()
    }

    /// Returns true if `address` is that of a service.
    pub(in crate::peers) fn has_address(&self, address: IpAddr) -> bool {
        self.addresses.contains(&address)
    }

    /// Returns the addresses and ports of the TCP services on `vips`. Port 0 means all ports.
    pub(in crate::peers) fn tcp_ports(&self, vips: &BTreeSet<IpAddr>) -> impl Iterator<Item = Endpoint> {
        self.on(vips).filter_map(|(service, _)| match service.key {
            ServiceKey::Addr { protocol: Protocol::Tcp, vip } => Some(vip),
            _ => None,
        })
    }

    /// Returns the TCP ports of `vips` that have connections through a firewall mark or for FTP data.
    pub(in crate::peers) fn unnamed_ports(&self, vips: &BTreeSet<IpAddr>) -> impl Iterator<Item = Endpoint> {
        self.sampled(vips).filter(|((is_tcp, _), _)| *is_tcp).map(|((_, vip), _)| *vip)
    }

    /// Returns the addresses of the real servers that are configured or in the table.
    pub(in crate::peers) fn server_addresses(&self) -> BTreeSet<IpAddr> {
        let listed = self.listed.iter().flat_map(|(_, servers)| servers).map(|server| server.endpoint.addr);
        listed.chain(self.site.balanced.servers.iter().copied()).collect()
    }

    /// Returns the TCP ports of `vips` that our services may use.
    pub(in crate::peers) fn ports(&self, vips: &BTreeSet<IpAddr>) -> Vec<Endpoint> {
        let is_marked = |listed: &Listed| mark(&listed.0.key).is_some() && self.is_ours(listed, vips);
        if self.has_ftp(vips) || self.on(vips).any(is_marked) {
            return vips.iter().map(|vip| Endpoint { addr: *vip, port: 0 }).collect();
        }
        self.tcp_ports(vips).collect()
    }

    /// Returns true if there is a service for FTP on one of `vips`.
    pub(in crate::peers) fn has_ftp(&self, vips: &BTreeSet<IpAddr>) -> bool {
        self.tcp_ports(vips).any(|vip| vip.port == FTP)
    }

    /// Returns true if a connection belongs to one of our services and can live on another director.
    pub(in crate::peers) fn can_move(&self, record: Record) -> bool {
        ([0, FTP_MARK].contains(&record.mark) || self.marks.contains_key(&record.mark))
            && self.site.can_move(record.vip.addr, record.server, record.is_nat())
    }

    /// Returns the sync records that `encode` makes of a listed connection, or none if it cannot move.
    pub(in crate::peers) fn records<R: Iterator<Item = Vec<u8>>>(
        &self,
        connection: &Connection<'_>,
        encode: impl Fn(&Connection<'_>, &Servers) -> R,
    ) -> Vec<Vec<u8>> {
        let mut records: Vec<_> = encode(connection, &self.servers).collect();
        let Some(record) = records.first().and_then(|bytes| Record::parse(bytes)) else { return Vec::new() };
        if !self.can_move(record) {
            return Vec::new();
        }
        if !self.has_ambiguous_mark(record) {
            return records;
        }
        if let Some(servers) = self.servers_of_resolved_mark(record) {
            return encode(connection, servers).collect();
        }
        // The kernel takes the type of a tunnel from the service, so any mark is better than none.
        if record.is_tunneled() {
            return records;
        }
        // With a wrong mark, the connection would end when the server leaves that other service.
        for bytes in &mut records {
            record::clear_mark(bytes);
        }
        records
    }

    /// Returns true if a connection's firewall mark is a guess, because several of our marks share its real server.
    fn has_ambiguous_mark(&self, record: Record) -> bool {
        if record.is_template() || !self.marks.contains_key(&record.mark) {
            return false;
        }
        let mut sharing = self.marks.values().filter(|(counts, _)| counts.contains_key(&record.server));
        sharing.nth(1).is_some()
    }

    /// Returns the servers of the mark that the sample assigns to a connection's destination, if they include its real server.
    fn servers_of_resolved_mark(&self, record: Record) -> Option<&Servers> {
        let mark = self.resolved.get(&(record.is_tcp(), record.vip))?;
        let (counts, servers) = self.marks.get(mark)?;
        counts.contains_key(&record.server).then_some(servers)
    }
}

fn mark(key: &ServiceKey) -> Option<u32> {
    if let ServiceKey::Mark { mark, .. } = key { Some(*mark) } else { None }
}

fn address(key: &ServiceKey) -> Option<IpAddr> {
    if let ServiceKey::Addr { vip, .. } = key { Some(vip.addr) } else { None }
}

fn entries(server: &ServerState) -> u32 {
    server.active.saturating_add(server.inactive).saturating_add(server.persistent)
}

fn counts(services: &[&Listed]) -> Counts {
    let mut counts = Counts::new();
    for server in services.iter().flat_map(|(_, servers)| servers) {
        *counts.entry(server.endpoint.addr).or_default() += server.active.saturating_add(server.inactive);
    }
    counts
}

fn index(services: &[&Listed]) -> Servers {
    let mut table = Table::default();
    for (service, servers) in services {
        let servers = servers.iter().map(|server| (server.endpoint, server.server)).collect();
        table.services.insert(service.key, ServiceEntry { service: service.service.clone(), servers });
    }
    Servers::new(&table)
}

/// Counts the connections at the start of the table that belong to none of the services with an address in `keys`.
fn sample(keys: &BTreeSet<ServiceKey>) -> io::Result<BTreeMap<Destination, Counts>> {
    let (mut table, mut line) = (BufReader::new(file::open(PATH)?), Vec::new());
    let (mut marked, end) = (BTreeMap::<Destination, Counts>::new(), clock::now() + SAMPLE_TIME);
    for count in 0..SAMPLE_ENTRIES {
        if count >= MIN_SAMPLE_ENTRIES && clock::now() >= end {
            break;
        }
        let Some(line) = next_line(&mut table, &mut line)? else { break };
        let Some(c) = parse(&line).filter(|c| c.client.port != 0) else { continue };
        let protocol = if c.protocol == "TCP" { Protocol::Tcp } else { Protocol::Udp };
        let has_service =
            |port| keys.contains(&ServiceKey::Addr { protocol, vip: Endpoint { port, ..c.virtual_service } });
        if !has_service(c.virtual_service.port) && !has_service(0) {
            let counts = marked.entry((protocol == Protocol::Tcp, c.virtual_service)).or_default();
            *counts.entry(c.server.addr).or_default() += 1;
        }
    }
    Ok(marked)
}

#[cfg(test)]
mod tests;
