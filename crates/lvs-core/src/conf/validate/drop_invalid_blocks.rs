//! Removes blocks with errors, and the blocks that depend on them.
//!
//! A sync group without one member would fail over partially. Two blocks for one service form one pool of real servers.
//! Such dependents are removed too, each with an error that gives the reason.
//!
//! A block with errors is marked when it is read but removed last, so that its other findings are still reported.

use std::collections::{HashMap, HashSet};

use super::vmac_names;
use crate::conf::findings::Findings;
use crate::conf::model::{Config, LeftOut, SyncGroup, Target, VirtualServer};
use crate::conf::schema::block_names::{INSTANCE, SERVER, SERVER_GROUP, SYNC_GROUP};
use crate::conf::{At, Place};
use crate::ipvs::table::Protocol;

impl LeftOut {
    pub(in crate::conf) fn named(block: &'static str, name: String, place: Place, errors: usize) -> Self {
        Self { block, name, place, errors, service: None, members: Vec::new() }
    }

    pub(crate) fn of_service(vs: &VirtualServer) -> Self {
        // Use the name as configured, like the other entries.
        let name = match &vs.target.value {
            Target::Addr(e) => format!("{} {}", e.addr, e.port),
            other => other.to_string(),
        };
        Self { service: Some(service_of(vs)), ..Self::named(SERVER, name, vs.target.place, 1) }
    }
}

pub(in crate::conf) fn service_of(vs: &VirtualServer) -> (Target, Protocol) {
    (vs.target.value.clone(), vs.protocol.value)
}

pub(in crate::conf) fn names(group: &SyncGroup) -> impl Iterator<Item = String> + use<'_> {
    group.members.iter().map(|m| m.value.clone())
}

/// Returns the blocks with the keyword `block` that were dropped because of errors.
pub(super) fn left<'c>(config: &'c Config, block: &'static str) -> impl Iterator<Item = &'c LeftOut> {
    config.left_out.iter().filter(move |l| l.block == block)
}

/// Removes the blocks listed in `config.left_out`, and all blocks that depend on them.
pub(in crate::conf) fn leave_out(config: &mut Config, findings: &mut Findings) {
    if config.left_out.is_empty() {
        return;
    }
    remove_marked(config);
    let mut invalid = LeftOutNames {
        instances: left(config, INSTANCE).map(|l| l.name.clone()).collect(),
        members: left(config, SYNC_GROUP).flat_map(|l| l.members.iter().cloned()).collect(),
    };
    while instances(findings, config, &mut invalid) || groups(findings, config, &mut invalid) {}
    config.track_groups.iter_mut().for_each(|g| g.members.retain(|m| !invalid.instances.contains(&m.value)));
    sync_daemon(findings, config, &invalid.instances);
    servers(findings, config);
    // VMACs of instances that are left out no longer occupy their names.
    vmac_names::set_names(config);
    findings.set_block(None);
}

/// Removes the blocks listed in `config.left_out`. They are identified by name and location, because iterations of
/// `~SEQ` share a location.
fn remove_marked(config: &mut Config) {
    let marked: HashSet<(&str, String, Place)> =
        config.left_out.iter().map(|l| (l.block, l.name.clone(), l.place)).collect();
    let stays = |block, name: &At<String>| !marked.contains(&(block, name.value.clone(), name.place));
    config.instances.retain(|i| stays(INSTANCE, &i.name));
    config.sync_groups.retain(|g| stays(SYNC_GROUP, &g.name));
    config.server_groups.retain(|g| stays(SERVER_GROUP, &g.name));
}

/// The names of the blocks dropped because of errors. Dependent blocks are added until no more are found.
struct LeftOutNames {
    instances: HashSet<String>,
    /// The member instances of dropped sync groups.
    members: HashSet<String>,
}

fn instances(findings: &mut Findings, config: &mut Config, invalid: &mut LeftOutNames) -> bool {
    findings.set_block(Some(INSTANCE));
    let Config { instances, left_out, .. } = config;
    let before = instances.len();
    instances.retain(|i| {
        if !invalid.members.contains(&i.name.value) {
            return true;
        }
        left_out.push(also_leave_out(findings, INSTANCE, &i.name, "its vrrp_sync_group is left out"));
        invalid.instances.insert(i.name.value.clone());
        false
    });
    instances.len() < before
}

fn groups(findings: &mut Findings, config: &mut Config, invalid: &mut LeftOutNames) -> bool {
    findings.set_block(Some(SYNC_GROUP));
    let Config { sync_groups, left_out, .. } = config;
    let before = sync_groups.len();
    sync_groups.retain(|group| {
        let member = group.members.iter().find(|m| invalid.instances.contains(&m.value));
        let Some(member) = member else { return true };
        let why = format!("it depends on {}, which is left out", member.value);
        let left = also_leave_out(findings, SYNC_GROUP, &group.name, &why);
        left_out.push(LeftOut { members: names(group).collect(), ..left });
        invalid.members.extend(names(group));
        false
    });
    sync_groups.len() < before
}

fn also_leave_out(findings: &mut Findings, block: &'static str, name: &At<String>, why: &str) -> LeftOut {
    let message = format!("{block} {} is left out: {why}", name.value);
    findings.error("left-out", name.place, message).help("fix the errors in that block");
    LeftOut::named(block, name.value.clone(), name.place, 1)
}

fn sync_daemon(findings: &mut Findings, config: &mut Config, invalid: &HashSet<String>) {
    let follows = config.global.sync_daemon.as_ref().map(|d| &d.instance);
    if let Some(instance) = follows.filter(|i| invalid.contains(&i.value)) {
        let message =
            format!("lvs_sync_daemon follows {}, which is left out; it does not start", instance.value);
        findings.set_block(Some(INSTANCE));
        findings.warning("left-out", instance.place, message).help("fix the errors in that block");
        config.global.sync_daemon = None;
    }
}

/// Drops all `virtual_server` blocks of a service if one has errors, since a subset of the real servers would get all
/// clients. Also drops services whose `virtual_server_group` was dropped.
fn servers(findings: &mut Findings, config: &mut Config) {
    findings.set_block(Some(SERVER));
    let Config { virtual_servers, left_out, .. } = config;
    let mut invalid: HashMap<Target, Vec<Place>> = HashMap::new();
    for l in left_out.iter() {
        match &l.service {
            Some((target, _)) => invalid.entry(target.clone()).or_default().push(l.place),
            None if l.block == SERVER_GROUP => {
                invalid.entry(Target::Group(l.name.clone())).or_default().push(l.place);
            }
            None => {}
        }
    }
    virtual_servers.retain(|vs| {
        let Some(places) = invalid.get(&vs.target.value) else { return true };
        if !places.contains(&vs.target.place) {
            let message =
                "this virtual server is left out because another block for the same service is left out"
                    .to_owned();
            let finding = findings.error("left-out", vs.target.place, message);
            finding.help("fix the errors in that block").related_location("the other block", places[0]);
            left_out.push(LeftOut::of_service(vs));
        }
        false
    });
}

#[cfg(test)]
mod tests;
