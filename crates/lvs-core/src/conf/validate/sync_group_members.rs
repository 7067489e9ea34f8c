//! Resolves the members of sync groups and track groups.

use std::collections::HashSet;

use crate::conf::At;
use crate::conf::findings::Findings;
use crate::conf::model::{Config, Reference, Tracking};
use crate::conf::schema::block_names::INSTANCE;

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
