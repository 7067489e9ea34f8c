//! Resolves the members of sync groups and track groups, and decides which weights count in a sync group.

use std::collections::{HashMap, HashSet};

use crate::conf::At;
use crate::conf::findings::Findings;
use crate::conf::model::{Config, Reference, Tracking, Weight};
use crate::conf::schema::block_names::INSTANCE;
use crate::conf::validate::track_references::INHERITED_WEIGHT;

/// Reports group members that are not valid instances, and drops empty sync groups.
pub(super) fn members(findings: &mut Findings, config: &mut Config) {
    let invalid = config.left_out.iter().filter(|l| l.block == INSTANCE).map(|l| l.name.as_str());
    let invalid: HashSet<&str> = invalid.collect();
    let instances: HashSet<&str> = config.instances.iter().map(|i| i.name.as_str()).collect();
    let mut check = |group: &str, list: &mut Vec<At<String>>| {
        list.retain(|m| {
            if invalid.contains(m.as_str()) {
                let message = format!("{group} names {}, which is left out", m.value);
                findings.warning("unknown-name", m.place, message).help("fix the errors in that block");
                return true;
            }
            let found = instances.contains(m.as_str());
            if !found {
                let message = format!(
                    "{group} names {}, but there is no valid vrrp_instance of this name; it is skipped",
                    m.value
                );
                let near = crate::text::nearest(m, instances.iter().copied());
                let finding = findings.warning("unknown-name", m.place, message);
                if let Some(near) = near {
                    finding.help(format!("did you mean '{near}'?"));
                }
            }
            found
        });
    };
    for g in &mut config.sync_groups {
        check(&g.name.value, &mut g.members);
    }
    for g in &mut config.track_groups {
        check(&g.name.value, &mut g.members);
    }
    config.sync_groups.retain(|g| {
        let empty = g.members.is_empty();
        if empty {
            let message = format!("vrrp_sync_group {} has no members; it is left out", g.name.value);
            findings.warning("empty-group", g.name.place, message).help("add group { INSTANCE INSTANCE }");
        }
        !empty
    });
}

/// Reports the sync groups with one member whose trackers or scripts may never have run.
pub(super) fn groups_of_one(findings: &mut Findings, config: &Config) {
    for group in config.sync_groups.iter().filter(|group| group.members.len() == 1) {
        let Tracking { interfaces, scripts, files, processes, bfd } = &group.track;
        let ignored = format!("{} has one member, so keepalived 2.1.5 ignores", *group.name);
        for Reference { name, .. } in [interfaces, scripts, files, processes, bfd].into_iter().flatten() {
            let message = format!("{ignored} {}. It counts in full here, as in 2.2.7", name.value);
            findings.note("group-of-one", name.place, message).help("track it in the instance");
        }
        if group.notify.commands().next().is_some() {
            findings.note(
                "group-of-one",
                group.name.place,
                format!("{ignored} its notify scripts. They run here"),
            );
        }
    }
}

// Disables weighted tracking in sync groups without `sync_group_tracking_weight`, where diverging priorities would
// pull the members toward different states.
//
// Measured with keepalived 2.2.7: a weighted script has no effect. A file without a weight on its tracking line is
// treated as weight 0, so a nonzero value causes FAULT; with a weight there, it has no effect. The weights of interfaces
// and processes still change the priority, although keepalived logs that it ignores those of interfaces.

/// Removes and reports the weighted scripts, files and BFD sessions of instances whose sync group lacks `sync_group_tracking_weight`.
pub(super) fn ignore_weights(findings: &mut Findings, config: &mut Config) {
    // Only the first group of each instance applies.
    let groups = config.sync_groups.iter().rev().flat_map(|g| g.members.iter().map(move |m| (m.as_str(), g)));
    let groups: HashMap<_, _> = groups.collect();
    for i in &mut config.instances {
        let Some(group) = groups.get(i.name.as_str()) else { continue };
        if *group.tracking_weight {
            continue;
        }
        for file in i.track.files.iter_mut().filter(|f| !f.weight.is_written() && !is_kept(f)) {
            let consequence = "is tracked without its weight: a nonzero value in the file causes a fault";
            report_ignored_weight(findings, &i.name.value, &group.name.value, file, consequence);
            file.weight = At::assumed(Weight { value: 0, ..*file.weight });
        }
        let t = &mut i.track;
        for tracker in t.interfaces.iter().chain(&t.processes).filter(|r| !is_kept(r)) {
            let message = format!(
                "as in keepalived, the weight of {} counts although {} lacks sync_group_tracking_weight; lvs-tools 0.2.0 ignored it",
                *tracker.name, *group.name
            );
            findings.note("weight-counts", tracker.name.place, message);
        }
        for list in [&mut t.scripts, &mut t.files, &mut t.bfd] {
            list.retain(|r| {
                let is_kept = is_kept(r);
                if !is_kept {
                    report_ignored_weight(findings, &i.name.value, &group.name.value, r, "does nothing");
                }
                is_kept
            });
        }
    }
}

/// Returns true if a `track_*` entry is kept: it has no weight, or it tracks an invalid block, which later causes the
/// instance to be dropped too.
fn is_kept(r: &Reference) -> bool {
    r.weight.value.value == 0 || r.weight.value == INHERITED_WEIGHT
}

fn report_ignored_weight(
    findings: &mut Findings,
    instance: &str,
    group: &str,
    what: &Reference,
    consequence: &str,
) {
    let message = format!(
        "{instance} is in vrrp_sync_group {group}, where this weight is ignored: {} {consequence}",
        what.name.value
    );
    let help = format!("add sync_group_tracking_weight to {group}, or give it weight 0");
    findings.warning("weight-in-group", what.name.place, message).help(help);
}
