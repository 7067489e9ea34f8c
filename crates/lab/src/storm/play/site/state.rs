//! Reads everything that other programs can see of a director, without starting a process.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt;

use anyhow::Result;
use lvs_core::ipvs::Ipvs;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::rtnl::{Address, Link, Rtnl};

use crate::Host;
use crate::storm::compare::{Key, Topic};
use crate::storm::plan::config::site::NOTIFY_FIFO;
use crate::storm::plan::{Layout, Node, Settings};
use crate::storm::play::director::PID_FILES;
use crate::storm::play::routing;

/// The sysctls of each interface that either program may change.
#[rustfmt::skip]
const INTERFACE_SYSCTLS: &[(&str, &str)] = &[
    ("ipv4", "accept_local"), ("ipv4", "arp_announce"), ("ipv4", "arp_filter"), ("ipv4", "arp_ignore"),
    ("ipv4", "forwarding"), ("ipv4", "promote_secondaries"), ("ipv4", "rp_filter"), ("ipv6", "disable_ipv6"),
];
const IPVS_SYSCTLS: &[&str] =
    &["backup_only", "conn_reuse_mode", "expire_nodest_conn", "sloppy_tcp", "sync_threshold"];
const DUMP_FILES: &[&str] = &["/tmp/keepalived.data", "/tmp/keepalived.stats", "/tmp/keepalived_check.data"];

/// A topic, a subject and its value.
type Fact = (Topic, String, String);

pub(super) fn read(host: &Host, node: Node, settings: &Settings) -> BTreeMap<Key, String> {
    let kernel = host.on_net(|| -> Result<_> {
        let ipvs = if settings.layout() == Layout::Vrrp { Vec::new() } else { ipvs()? };
        Ok([network()?, ipvs].concat())
    });
    let mut facts = [kernel.expect("the kernel state of a director"), files(host), processes(host)].concat();
    facts.sort();
    let mut state = BTreeMap::<_, String>::new();
    for (topic, subject, value) in facts {
        state
            .entry(topic.key(node, subject))
            .and_modify(|all| *all += &format!(", {value}"))
            .or_insert(value);
    }
    state
}

fn network() -> Result<Vec<Fact>> {
    let mut rtnl = Rtnl::open()?;
    let mut links = rtnl.links()?;
    // This one appears in every namespace as soon as any site loads the module.
    links.retain(|link| link.name != "tunl0");
    let name =
        |index| links.iter().find(|link| link.index == index).map_or(String::new(), |l| l.name.clone());
    let address = |a: &Address| {
        let role =
            if a.prefix.addr.is_ipv4() && a.flags & Address::SECONDARY != 0 { " secondary" } else { "" };
        let Address { prefix, broadcast, label, scope, flags, .. } = a;
        let details = format!("label {label:?} brd {broadcast:?} scope {scope} flags {flags:#x}");
        (
            Topic::Address,
            prefix.addr.to_string(),
            format!("/{} on {}{role} {details}", prefix.len, name(a.link)),
        )
    };
    let interface = |link: &Link| {
        let mac = link.mac.map(|mac| mac.to_string()).unwrap_or_default();
        (Topic::Interface, link.name.clone(), format!("{mac} {}", if link.up { "up" } else { "down" }))
    };
    let mut facts: Vec<_> =
        rtnl.addresses()?.iter().map(address).chain(links.iter().map(interface)).collect();
    facts.extend(routing::describe_routes(name)?.into_iter().map(|(to, route)| (Topic::Route, to, route)));
    facts
        .extend(routing::describe_rules()?.into_iter().map(|(priority, rule)| (Topic::Rule, priority, rule)));
    let interfaces = links.iter().filter(|link| !link.loopback).map(|link| link.name.as_str());
    for interface in interfaces.chain(["all"]) {
        let path = |(family, name): &(&str, &str)| format!("{family}/conf/{interface}/{name}");
        facts.extend(INTERFACE_SYSCTLS.iter().map(path).filter_map(sysctl));
    }
    Ok(facts)
}

fn ipvs() -> Result<Vec<Fact>> {
    let mut ipvs = Client::open()?;
    let mut facts: Vec<_> =
        IPVS_SYSCTLS.iter().filter_map(|name| sysctl(format!("ipv4/vs/{name}"))).collect();
    for (key, entry) in ipvs.read()?.services {
        facts.push((Topic::Table, key.to_string(), format!("{:?}", entry.service)));
        let mut order = Vec::new();
        ipvs.servers(&key, |server| order.push(server.endpoint.to_string()))?;
        facts.push((Topic::Sequence, key.to_string(), order.join(", ")));
        for (address, server) in entry.servers {
            facts.push((Topic::Table, format!("{key} server {address}"), format!("{server:?}")));
        }
    }
    facts.extend(ipvs.daemons()?.iter().map(|d| (Topic::Table, "sync".to_owned(), format!("{d:?}"))));
    Ok(facts)
}

fn sysctl(path: String) -> Option<Fact> {
    let value = fs::read_to_string(format!("/proc/sys/net/{path}")).ok()?;
    Some((Topic::Sysctl, path, value.trim().to_owned()))
}

fn files(host: &Host) -> Vec<Fact> {
    let describe = |path: &&str| {
        let file = fs::symlink_metadata(host.path(path)).ok()?;
        Some((Topic::File, (*path).to_owned(), format!("mode {:o} owner {}", file.mode(), file.uid())))
    };
    PID_FILES.iter().chain(DUMP_FILES).chain([&NOTIFY_FIFO]).filter_map(describe).collect()
}

/// Lists the processes of the notify scripts and of the FIFO's reader. Those of the tracked script come and go.
fn processes(host: &Host) -> Vec<Fact> {
    let describe = |pid| {
        let command = fs::read_to_string(host.path(&format!("/proc/{pid}/cmdline"))).ok()?;
        let kinds =
            [("sleep\x002000", "hook"), ("sleep\x003000", "child of a hook"), ("/reader\0", "reader")];
        let (_, kind) = kinds.into_iter().find(|(part, _)| command.contains(part))?;
        Some((Topic::Process, kind.to_owned(), "running".to_owned()))
    };
    let mut found: Vec<_> = pids(host).filter_map(describe).collect();
    found.sort();
    // The number of notify scripts is observed as events.
    found.dedup_by(|a, b| a == b && a.1 != "reader");
    found
}

/// Returns the processes that were started on a host, by the numbers that they have there.
pub(super) fn pids(host: &Host) -> impl Iterator<Item = u32> {
    let entries = fs::read_dir(host.path("/proc")).into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).filter(|pid| *pid != 1)
}
