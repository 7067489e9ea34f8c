//! Plans the machines and addresses of a cluster from its configurations.

use std::collections::BTreeMap;
use std::net::IpAddr;

use anyhow::{Context, Result, bail};
use lvs_core::addr::{Endpoint, Family, Prefix};
use lvs_core::conf::model::{Address, Config};
use lvs_core::desired;
use lvs_core::ipvs::table::ServiceKey;

use super::adapt_config::{Notes, adapt};
use super::backup_config::partner;
use super::networks::{Networks, is_routable};
use super::real_servers::Servers;
use super::tested_services::services;
use super::{Director, Machine, MarkRule, Plan};

/// The maximum number of VIPs to configure statically.
const MAX_STATIC_VIPS: usize = 64;

/// Plans a cluster from one shared configuration or one per director. Each comes with its director's name.
///
/// # Errors
/// Fails if the configuration has no usable VRRP instance or virtual server.
pub fn plan(files: Vec<(String, Config)>) -> Result<Plan> {
    let mut notes = Notes::new();
    let (names, mut configs): (Vec<_>, Vec<_>) = files.into_iter().unzip();
    configs.iter_mut().for_each(|config| adapt(config, &mut notes));
    let first = configs.first().context("no configuration file")?;
    if first.instances.is_empty() && first.virtual_servers.is_empty() {
        bail!(reason(first));
    }
    for left_out in &first.left_out {
        notes.insert(format!("ignored, as by the daemons: {left_out}"));
    }
    let default_interface = default_interface(first, &mut notes);
    let known: Vec<_> = configs.iter().flat_map(known).collect();
    let mut networks = Networks::new(&known, &default_interface);
    for interface in configs.iter().flat_map(|c| &c.instances).filter_map(|i| i.interface.as_ref()) {
        networks.ensure(interface);
    }
    let guessed: Vec<_> = networks.iter().filter(|n| n.is_guessed).map(|n| n.prefix.to_string()).collect();
    if !guessed.is_empty() {
        notes.insert(format!("assumed networks or prefix lengths: {}", guessed.join(" ")));
    }
    let mut own = vec![own(&configs[0], &mut networks)];
    if configs.len() == 1 && !configs[0].instances.is_empty() {
        let own_address = |interface: &str, addr: IpAddr| {
            let addresses = own[0].get(interface).into_iter().flatten().map(|p| p.addr);
            addresses.into_iter().find(|a| Family::of(*a) == Family::of(addr))
        };
        let other = partner(&configs[0], own_address);
        let priority =
            |c: &Config| c.instances.iter().map(|i| i.priority.to_string()).next().unwrap_or_default();
        notes.insert(format!(
            "a second director is added, with priority {} instead of {}",
            priority(&other),
            priority(&configs[0])
        ));
        configs.push(other);
    }
    for config in &configs[1..] {
        own.push(self::own(config, &mut networks));
    }
    let client_host =
        Machine { name: "clients".to_owned(), interfaces: all(&mut networks), ..Machine::default() };
    let routers: Vec<_> = client_host.interfaces.values().flatten().map(|p| p.addr).collect();
    let mut directors: Vec<Director> = (1..)
        .zip(configs.into_iter().zip(own))
        .map(|(n, (config, interfaces))| {
            let name = names.get(n - 1).filter(|n| !n.is_empty()).cloned().unwrap_or_else(|| format!("d{n}"));
            let mut machine = Machine { name, interfaces, ..Machine::default() };
            machine.set_gateways(&routers);
            Director { machine, config, text: None, static_vips: BTreeMap::new(), marks: Vec::new() }
        })
        .collect();
    let services = services(&mut directors, &default_interface, &mut networks, &mut notes);
    assign_static_vips(&mut directors, &networks, &mut notes);
    let servers = Servers::new(&mut directors, &networks, &routers, &mut notes);
    let services = services.into_iter().map(|service| servers.find(service, &directors[0].config)).collect();
    let (servers, notes) = (servers.machines, notes.into_iter().collect());
    let segment_aliases = networks.segment_aliases().clone();
    Ok(Plan { directors, servers, client_host, segment_aliases, services, notes })
}

/// Explains why a configuration has nothing to simulate.
fn reason(config: &Config) -> String {
    match config.left_out.as_slice() {
        [] => "it has neither a vrrp_instance nor a virtual_server".to_owned(),
        [only] => format!("no usable block remains: {only}"),
        [first, rest @ ..] => format!("no usable block remains: {first}, and {} more blocks", rest.len()),
    }
}

/// Returns the default interface: the first one in the configuration, or eth0.
fn default_interface(config: &Config, notes: &mut Notes) -> String {
    let first = config.instances.iter().find_map(|i| i.interface.as_ref().map(|i| i.value.clone()));
    first.unwrap_or_else(|| {
        notes.insert("no interface is configured, so eth0 is used".to_owned());
        "eth0".to_owned()
    })
}

/// Returns every address in a configuration, with its prefix length and interface where given.
fn known(config: &Config) -> Vec<(Prefix, Option<&str>)> {
    let mut known = Vec::new();
    for instance in &config.instances {
        let interface = instance.interface.as_ref().map(|i| i.as_str());
        // Use the instance's interface for a VMAC, which does not exist yet, and for lo, which clients cannot reach.
        let is_there = |a: &Address| a.vmac.is_none() && !a.dev.is_empty() && *a.dev != "lo";
        let vips = instance.addresses.iter().chain(&instance.excluded);
        known.extend(
            vips.map(|a| (a.prefix.value, if is_there(a) { Some(a.dev.as_str()) } else { interface })),
        );
        let peers = instance.unicast.iter().flat_map(|u| &u.peers).map(|p| *p.addr);
        let source = instance.source.as_ref().map(|s| s.value);
        known.extend(peers.chain(source).map(|addr| (Prefix::host(addr), interface)));
    }
    let lines = config.static_addresses.iter().map(|a| &a.address);
    known.extend(lines.map(|a| (a.prefix.value, Some(a.dev.as_str()).filter(|dev| *dev != "lo"))));
    for (server, keys) in config.virtual_servers.iter().zip(desired::keys(config)) {
        known.extend(client_endpoints(&keys, &[]).map(|vip| (Prefix::host(vip.addr), None)));
        let sorry = server.sorry.iter().map(|s| s.endpoint.addr);
        let checked = server.real_servers.iter().flat_map(|r| &r.checks).map(|c| c.probe.connect_to.addr);
        let all = server.real_servers.iter().map(|r| r.endpoint.addr).chain(sorry).chain(checked);
        known.extend(all.map(|addr| (Prefix::host(addr), None)));
    }
    known
}

/// Returns the endpoints that clients connect to: the services' own addresses, or those that get their firewall marks.
pub(super) fn client_endpoints(keys: &[ServiceKey], marked: &[MarkRule]) -> impl Iterator<Item = Endpoint> {
    let place = |key: &ServiceKey| match *key {
        ServiceKey::Addr { vip, .. } => Some(vip),
        ServiceKey::Mark { mark, .. } => marked.iter().find(|m| m.mark == mark).map(|m| m.vip),
    };
    keys.iter().filter_map(place).take(MAX_STATIC_VIPS)
}

/// Assigns a director's addresses: its configured source addresses, and a free one in each other network.
fn own(config: &Config, networks: &mut Networks) -> BTreeMap<String, Vec<Prefix>> {
    let known = known(config);
    let mut names: Vec<&str> = known.iter().filter_map(|(_, interface)| *interface).collect();
    for instance in &config.instances {
        let vmac = |name: &str| instance.vmac.as_ref().is_some_and(|v| *v.name == *name);
        let watched = instance.track.interfaces.iter().map(|i| i.name.as_str()).filter(|name| !vmac(name));
        names.extend(watched.chain(instance.interface.iter().map(|i| i.as_str())));
    }
    names.extend(config.global.sync_daemon.iter().map(|d| d.interface.as_str()));
    let mut all: BTreeMap<String, Vec<Prefix>> =
        names.iter().map(|n| ((*n).to_owned(), Vec::new())).collect();
    let each: Vec<_> = networks.iter().cloned().collect();
    for network in each {
        // Use this host's name for the segment.
        let is_here = |name: &&&str| networks.segment(name) == networks.segment(&network.interface);
        let exact_match = names.iter().find(|name| **name == network.interface);
        let interface =
            exact_match.or_else(|| names.iter().find(is_here)).map_or(&*network.interface, |name| *name);
        let mut sources = config.instances.iter().filter_map(|i| i.source.as_ref());
        let named = sources.find(|s| network.prefix.contains(s.value));
        let addr = named.map(|s| Prefix { addr: s.value, len: network.prefix.len });
        all.entry(interface.to_owned()).or_default().extend(addr.or_else(|| networks.take(network.prefix)));
    }
    all
}

/// Allocates the router's addresses, one in every network.
fn all(networks: &mut Networks) -> BTreeMap<String, Vec<Prefix>> {
    let mut all: BTreeMap<String, Vec<Prefix>> = BTreeMap::new();
    let each: Vec<_> = networks.iter().map(|n| (n.interface.clone(), n.prefix)).collect();
    for (interface, prefix) in each {
        all.entry(interface).or_default().extend(networks.take(prefix));
    }
    all
}

/// Assigns the VIPs that no VRRP instance manages to the first director.
fn assign_static_vips(directors: &mut [Director], networks: &Networks, notes: &mut Notes) {
    let [Director { machine, config, static_vips, .. }, ..] = directors else { return };
    let held = |addr: IpAddr| {
        let lines = config.instances.iter().flat_map(|i| i.addresses.iter().chain(&i.excluded));
        lines.chain(config.static_addresses.iter().map(|a| &a.address)).any(|a| a.prefix.addr == addr)
            || machine.interfaces.values().flatten().any(|p| p.addr == addr)
    };
    let keys = desired::keys(config).concat();
    let vips = client_endpoints(&keys, &[]).map(|vip| vip.addr);
    let free: Vec<_> = vips.filter(|addr| is_routable(*addr) && !held(*addr)).take(MAX_STATIC_VIPS).collect();
    if let Some(addr) = free.first() {
        notes.insert(format!(
            "no vrrp_instance manages {addr}, so it is configured statically on {}",
            machine.name
        ));
    }
    let interface = |addr| networks.of(addr).map(|n| (addr, n.interface.clone()));
    static_vips.extend(free.into_iter().filter_map(interface));
}
