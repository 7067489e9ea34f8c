//! Resolves the members of sync groups and track groups.

use std::collections::HashSet;

use crate::conf::At;
use crate::conf::findings::Findings;
use crate::conf::model::Config;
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
