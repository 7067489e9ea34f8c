//! Maps virtual servers and their groups to IPVS services, and reserves those of invalid blocks.

use std::collections::{BTreeSet, HashMap};

use crate::addr::{Endpoint, Family};
use crate::conf::model::{GroupEntry, Target, VirtualServer};
use crate::conf::{At, Config};
use crate::ipvs::table::{Protocol, ServiceKey};

/// Returns the IPVS services of each virtual server. A service that appears in two virtual servers belongs to the
/// first. A [`Reserved`] service belongs to none.
pub fn keys(config: &Config) -> Vec<Vec<ServiceKey>> {
    let mut taken = reserved(config).keys;
    let groups = groups(config);
    let mut own = |vs: &VirtualServer| {
        let all = expand(&groups, &vs.target, *vs.protocol, vs.mark_family);
        all.into_iter().filter(|k| taken.insert(*k)).collect()
    };
    config.virtual_servers.iter().map(&mut own).collect()
}

/// The services of virtual servers that were skipped because of a configuration error. They must not be changed or
/// removed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reserved {
    keys: BTreeSet<ServiceKey>,
    /// True if the services of a skipped virtual server could not be determined, so any service may belong to it.
    pub unknown: bool,
}

impl Reserved {
    /// Returns true if the service must stay in the table although no valid virtual server defines it.
    pub fn holds(&self, key: &ServiceKey) -> bool {
        self.unknown || self.keys.contains(key)
    }
}

/// The limit on individually reserved services. Beyond it, all services count as reserved.
const MAX_RESERVED_SERVICES: usize = 1_000_000;

/// Returns the services that belong to skipped virtual servers.
pub fn reserved(config: &Config) -> Reserved {
    let mut reserved = Reserved::default();
    let groups = groups(config);
    for left in config.left_out.iter().filter(|l| l.block == "virtual_server") {
        let known = left.service.as_ref().filter(|(target, _)| match target {
            Target::Group(name) => groups.contains_key(name.as_str()),
            _ => true,
        });
        let Some((target, protocol)) = known else {
            reserved.unknown = true;
            continue;
        };
        if reserved.keys.len() > MAX_RESERVED_SERVICES {
            reserved.unknown = true;
            break;
        }
        // The family of a mark comes from the invalid block and cannot be trusted, so reserve both.
        for family in [Family::Inet, Family::Inet6] {
            reserved.keys.extend(expand(&groups, target, *protocol, family));
        }
    }
    reserved
}

type Groups<'c> = HashMap<&'c str, &'c [At<GroupEntry>]>;

fn groups(config: &Config) -> Groups<'_> {
    config.server_groups.iter().map(|g| (g.name.as_str(), &g.entries[..])).collect()
}

fn expand(groups: &Groups<'_>, target: &Target, protocol: Protocol, family: Family) -> Vec<ServiceKey> {
    let addr = |vip| ServiceKey::Addr { protocol, vip };
    match target {
        Target::Addr(vip) => vec![addr(*vip)],
        Target::Mark(mark) => vec![ServiceKey::Mark { mark: *mark, family }],
        Target::Group(name) => {
            let entries = groups.get(name.as_str()).copied().unwrap_or_default();
            entries
                .iter()
                .flat_map(|e| match &**e {
                    GroupEntry::Range { port, .. } => {
                        e.addresses().map(|a| addr(Endpoint::new(a, *port))).collect()
                    }
                    GroupEntry::Mark { mark, family: own } => {
                        vec![ServiceKey::Mark { mark: *mark, family: own.unwrap_or(family) }]
                    }
                })
                .collect()
        }
    }
}
