//! Resolves virtual server groups, and drops virtual servers that are empty or exceed the table size limit.

use std::collections::HashMap;
use std::collections::hash_map::Entry;

use super::duplicate_servers::{merge, warn_shared_services};
use super::persistence::require_persistence_for_all_ports;
use crate::addr::Family;
use crate::conf::At;
use crate::conf::findings::Findings;
use crate::conf::limits::MAX_TABLE_ENTRIES;
use crate::conf::model::{Config, GroupEntry, LeftOut, ServerGroup, ServiceId, Target, VirtualServer};

/// Looks up the groups of virtual servers, merges blocks for the same service, and leaves out the unusable ones.
pub(super) fn resolve_virtual_servers(findings: &mut Findings, config: &mut Config) {
    let groups: HashMap<&str, _> = config.server_groups.iter().map(|g| (g.name.as_str(), g)).collect();
    let left = &mut config.left_out;
    config.virtual_servers.retain_mut(|vs| {
        let is_valid = resolve_group(findings, vs, &groups);
        if !is_valid {
            left.push(LeftOut::of_service(vs));
        }
        is_valid
    });

    let mut merged = merge_duplicates(findings, std::mem::take(&mut config.virtual_servers));
    left.extend(remove_empty_and_oversized(findings, &mut merged, &groups));
    config.virtual_servers = merged;

    warn_shared_services(findings, config);
}

/// Merges each block into the first one for the same service.
fn merge_duplicates(findings: &mut Findings, blocks: Vec<VirtualServer>) -> Vec<VirtualServer> {
    let mut seen: HashMap<ServiceId, usize> = HashMap::with_capacity(blocks.len());
    let mut kept: Vec<VirtualServer> = Vec::with_capacity(blocks.len());
    for vs in blocks {
        match seen.entry(vs.id()) {
            Entry::Vacant(slot) => {
                slot.insert(kept.len());
                kept.push(vs);
            }
            Entry::Occupied(slot) => merge(findings, &mut kept[*slot.get()], vs),
        }
    }
    kept
}

/// Removes the virtual servers that have no real servers or do not fit into the table, and returns the latter.
fn remove_empty_and_oversized(
    findings: &mut Findings,
    all: &mut Vec<VirtualServer>,
    groups: &HashMap<&str, &ServerGroup>,
) -> Vec<LeftOut> {
    let mut oversized = Vec::new();
    let mut entries = 0;
    all.retain(|vs| {
        let services = match &vs.target.value {
            Target::Group(name) => groups[name.as_str()].entries.iter().map(|e| e.services()).sum(),
            _ => 1,
        };
        let own = services * vs.real_servers.len();
        if entries + own > MAX_TABLE_ENTRIES {
            let message = format!("the IPVS table would exceed the limit of {MAX_TABLE_ENTRIES} real servers, counted once per address of a group: this virtual server is left out");
            findings.error("too-large", vs.target.place, message).help("use a firewall mark to combine many addresses into one service");
            // Its services must not be enumerated later.
            oversized.push(LeftOut { service: None, ..LeftOut::of_service(vs) });
            return false;
        }
        entries += own;

        let empty = vs.real_servers.is_empty();
        if empty {
            let message = "no real servers: this virtual server is ignored, as keepalived does".to_owned();
            let help = "add a real_server; an empty IPVS service would reject connections that a local program could serve";
            findings.warning("no-real-server", vs.target.place, message).help(help);
        }
        !empty
    });
    oversized
}

/// Returns true if the virtual server's group exists, and takes the address family from the group's first address.
fn resolve_group(
    findings: &mut Findings,
    vs: &mut VirtualServer,
    groups: &HashMap<&str, &ServerGroup>,
) -> bool {
    let Target::Group(name) = &vs.target.value else { return true };
    let Some(group) = groups.get(name.as_str()) else {
        let message = format!("there is no virtual_server_group {name}; the virtual server is left out");
        let help = format!("add virtual_server_group {name} {{ ... }}");
        findings.error("unknown-name", vs.target.place, message).help(help);
        return false;
    };
    let first = group.entries.iter().find_map(|e| match &e.value {
        GroupEntry::Range { first, .. } => Some(*first),
        GroupEntry::Mark { .. } => None,
    });
    if let Some(first) = first {
        vs.family = Family::of(first);
    }
    require_persistence_for_all_ports(findings, vs, &group.entries);
    check_families(findings, vs, group);
    true
}

/// Warns about real servers that serve only part of a group, because the rest is of the other address family.
fn check_families(findings: &mut Findings, vs: &VirtualServer, group: &ServerGroup) {
    let family = |entry: &GroupEntry| match entry {
        GroupEntry::Range { first, .. } => Family::of(*first),
        GroupEntry::Mark { family, .. } => family.unwrap_or(vs.mark_family),
    };
    let servers = vs.real_servers.iter().map(|s| ("real_server", s.endpoint, s.forward.value));
    let sorry = vs.sorry.iter().map(|s| ("sorry_server", s.endpoint, s.forward.value));
    for (key, server, forward) in servers.chain(sorry) {
        let other = |e: &&At<GroupEntry>| !forward.reaches(family(e), server.addr);
        let Some(entry) = group.entries.iter().find(other) else { continue };
        let message = format!(
            "{key} {} has a different address family than this entry; it is not used for this entry",
            server.value
        );
        findings
            .warning("family-differs", server.place, message)
            .help("only lb_kind TUN can forward between IPv4 and IPv6")
            .related_location("the entry", entry.place);
    }
}
