//! Disables weighted tracking in sync groups without `sync_group_tracking_weight`, where diverging priorities would
//! pull the members toward different states.
//!
//! Measured with keepalived 2.2.7: a weighted script has no effect. A file without a weight on its tracking line is
//! treated as weight 0, so a nonzero value causes FAULT; with a weight there, it has no effect. The weights of interfaces
//! and processes still change the priority, although keepalived logs that it ignores those of interfaces.

use std::collections::HashMap;

use super::track_references::INHERITED_WEIGHT;
use crate::conf::At;
use crate::conf::findings::Findings;
use crate::conf::model::{Config, Reference, Weight};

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
