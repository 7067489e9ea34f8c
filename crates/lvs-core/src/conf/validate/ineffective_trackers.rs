//! Warns about scripts and tracked processes whose failure can never move the VIP.

use std::collections::HashSet;

use crate::conf::findings::Findings;
use crate::conf::model::{Config, Instance};

/// The priority of the address owner, which weights do not change.
const OWNER: u8 = 255;

/// Warns about each `vrrp_script` that no instance or sync group tracks.
pub(super) fn untracked_scripts(config: &Config, findings: &mut Findings) {
    // The instance that tracks a script may be among the invalid blocks.
    if config.instances.is_empty() || !config.left_out.is_empty() {
        return;
    }
    let tracked: HashSet<_> = config.tracked_scripts().map(|script| script.name.as_str()).collect();
    // A sync group may have removed the reference, which has its own warning.
    let may_be_removed = config.sync_groups.iter().any(|group| !*group.tracking_weight);
    for script in &config.scripts {
        let name = script.name.as_str();
        if !(tracked.contains(name) || may_be_removed && script.weight.value.value != 0) {
            let message =
                format!("nothing tracks vrrp_script {name}: it never runs, and cannot move the VIP");
            findings
                .warning("untracked-script", script.name.place, message)
                .help(format!("add track_script {{ {name} }} to the vrrp_instance, or remove the block"));
        }
    }
}

/// Warns about weighted scripts and processes of an instance in which a change of priority causes no failover.
pub(super) fn ineffective_weights(config: &Config, instance: &Instance, findings: &mut Findings) {
    let name = &instance.name.value;
    let groups =
        config.sync_groups.iter().filter(|group| group.members.iter().any(|member| **member == *name));
    let tracking = [&instance.track].into_iter().chain(groups.map(|group| &group.track));
    for tracked in tracking.flat_map(|track| track.scripts.iter().chain(&track.processes)) {
        let why = match (tracked.weight.value.value, *instance.priority) {
            (0, _) => continue,
            (_, OWNER) => "priority 255 never changes",
            _ if !*instance.preempt => {
                "with nopreempt, it does not take over from a master that only loses priority"
            }
            _ => continue,
        };
        let message = format!("the weight of {} cannot move the VIP of {name}: {why}", tracked.name.value);
        findings
            .warning("weight-no-failover", tracked.name.place, message)
            .help("remove the weight on all routers, so that a failure causes FAULT and releases the VIP");
    }
}
