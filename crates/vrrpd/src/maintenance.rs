//! Maintenance mode: what the operator released with `vrrpd release`.
//!
//! Only the operator's intent is stored. Whether an instance is released is derived from it after every command, reload and
//! start, so instances that are added, renamed or regrouped during maintenance cannot take over a VIP.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::config::Spec;
use crate::process::vrid_lock;

/// The instances and sync groups that `vrrpd release` has put into maintenance mode. Stored in the state file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Maintenance {
    /// If true, everything except `groups` and `instances` is in maintenance mode. If false, only those are.
    host: bool,
    groups: BTreeSet<String>,
    instances: BTreeSet<InstanceRef>,
}

/// Identifies an instance across a change of its name or of its VRID and interface.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct InstanceRef {
    name: String,
    /// VRID, interface and family. Empty if unknown.
    router: String,
}

impl InstanceRef {
    fn of(spec: &Spec) -> Self {
        Self { name: spec.name.clone(), router: vrid_lock::name(spec) }
    }
}

impl Maintenance {
    /// Returns the maintenance state after `vrrpd release` or `vrrpd resume` without an instance name.
    pub fn whole_host(released: bool) -> Self {
        Self { host: released, ..Self::default() }
    }

    /// Migrates a state file that only lists the names of released instances.
    pub fn from_names(names: &[String]) -> Self {
        let instances = names.iter().map(|name| InstanceRef { name: name.clone(), router: String::new() });
        Self { instances: instances.collect(), ..Self::default() }
    }

    /// Returns true if the whole host is in maintenance mode, so that new instances start in it too.
    pub fn is_host_released(&self) -> bool {
        self.host
    }

    /// Releases or resumes `target` together with its sync group. `specs` are all configured instances.
    pub fn set(&mut self, target: &Spec, released: bool, specs: &[&Spec]) {
        let group = target.sync_group.as_ref();
        let members = specs
            .iter()
            .filter(|s| s.name == target.name || group.is_some() && s.sync_group.as_ref() == group);
        if released == self.host {
            let names: BTreeSet<&String> = members.map(|s| &s.name).collect();
            self.instances.retain(|listed| !names.contains(&listed.name));
            // This also drops the former name of a renamed group, whose members are listed by themselves.
            let is_configured = |name: &String| specs.iter().any(|s| s.sync_group.as_ref() == Some(name));
            self.groups.retain(|listed| Some(listed) != group && is_configured(listed));
        } else {
            self.instances.extend(members.map(|s| InstanceRef::of(s)));
            self.groups.extend(group.cloned());
        }
        if self.host && self.released(specs).is_empty() {
            *self = Self::default();
        }
    }

    /// Updates the stored instances after a new configuration has changed their name, or their VRID or interface.
    /// Instances that are missing from the configuration stay stored, because a typo may have disabled them.
    pub fn follow_config(&mut self, specs: &[&Spec]) {
        let configured: BTreeSet<InstanceRef> = specs.iter().map(|s| InstanceRef::of(s)).collect();
        let changed: Vec<InstanceRef> = self.instances.difference(&configured).cloned().collect();
        for old in changed {
            let successors = configured.iter().filter(|new| new.name == old.name || new.router == old.router);
            for new in successors {
                self.instances.remove(&old);
                self.instances.insert(new.clone());
            }
        }
    }

    /// Returns the names of the instances that must stay out of the election. One released member releases its whole sync group.
    pub fn released(&self, specs: &[&Spec]) -> BTreeSet<String> {
        let names: BTreeSet<&String> = self.instances.iter().map(|listed| &listed.name).collect();
        let is_released = |spec: &Spec| {
            let in_group = spec.sync_group.as_ref().is_some_and(|group| self.groups.contains(group));
            self.host != (in_group || names.contains(&spec.name))
        };
        let groups: BTreeSet<&String> =
            specs.iter().filter(|s| is_released(s)).filter_map(|s| s.sync_group.as_ref()).collect();
        let follows_group =
            |spec: &Spec| spec.sync_group.as_ref().is_some_and(|group| groups.contains(group));
        specs.iter().filter(|s| is_released(s) || follows_group(s)).map(|s| s.name.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::tests::plain;

    /// Parses `A:51 B:52:G` as instances with name, VRID and optional sync group.
    fn config(text: &str) -> Vec<Spec> {
        let spec = |word: &str| {
            let parts: Vec<&str> = word.split(':').collect();
            let sync_group = parts.get(2).map(|group| (*group).to_owned());
            Spec {
                name: parts[0].to_owned(),
                sync_group,
                ..plain("eth0", parts[1].parse().unwrap(), Vec::new())
            }
        };
        text.split_whitespace().map(spec).collect()
    }

    /// Runs commands and configurations separated by commas. Returns the released instances.
    fn released_after(steps: &str) -> String {
        let (mut maintenance, mut specs) = (Maintenance::default(), Vec::new());
        for step in steps.split(", ") {
            let (command, name) = step.split_once(' ').unwrap_or((step, ""));
            if !["release", "resume"].contains(&command) {
                specs = config(step);
                maintenance.follow_config(&specs.iter().collect::<Vec<_>>());
            } else if let Some(target) = specs.iter().find(|s| s.name == name) {
                maintenance.set(target, command == "release", &specs.iter().collect::<Vec<_>>());
            } else {
                maintenance = Maintenance::whole_host(command == "release");
            }
            maintenance = serde_json::from_str(&serde_json::to_string(&maintenance).unwrap()).unwrap();
        }
        Vec::from_iter(maintenance.released(&specs.iter().collect::<Vec<_>>())).join(" ")
    }

    #[test]
    fn a_released_host_releases_every_later_instance() {
        for (steps, released) in [
            ("A:51, release, W:51 M:52", "M W"),
            ("A:51 B:52, release, B:52, A:51 B:52", "A B"),
            ("A:51 B:52, release, resume A, X:51 B:52 C:53", "B C"),
            ("A:51 B:52, release, resume A, release A", "A B"),
            ("A:51 B:52, release, resume A, resume B, A:51 B:52 C:53", ""),
            ("A:51, release, resume, A:51 B:52", ""),
        ] {
            assert_eq!(released_after(steps), released, "{steps}");
        }
    }

    #[test]
    fn a_released_instance_is_followed_by_name_or_by_vrid() {
        for (steps, released) in [
            ("A:51 B:52, release A, A:51 B:52 C:53", "A"),
            ("A:51 B:52, release A, X:51 B:52, X:61 B:52, Y:61 B:52", "Y"),
            ("A:51 B:52, release A, B:52, A:51 B:52", "A"),
            ("A:51 B:52, release A, X:51 B:52, resume X, A:51 B:52", ""),
            ("A:51 B:51, release A, A:51 B:51", "A"),
        ] {
            assert_eq!(released_after(steps), released, "{steps}");
        }
    }

    #[test]
    fn a_sync_group_is_never_half_released() {
        for (steps, released) in [
            ("A:51:G B:52:G C:53, release B", "A B"),
            ("A:51:G B:52:G, release B, resume A", ""),
            ("A:51:G B:52:G, release B, X:61:G Y:62:G", "X Y"),
            ("A:51:G B:52:G, release B, A:51 B:52", "A B"),
            ("A:51:G B:52:G, release B, A:51:H B:52:H, resume A, A:51:G B:52:G", ""),
            ("A:51 B:52, release A, A:51:G B:52:G", "A B"),
            ("A:51 B:52, release, resume A, A:51:G B:52:G", "A B"),
            ("A:51:G C:53, release, resume A, A:51:G B:52:G C:53", "C"),
        ] {
            assert_eq!(released_after(steps), released, "{steps}");
        }
    }
}
