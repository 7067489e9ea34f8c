//! What a change has touched.

use std::collections::BTreeSet;
use std::net::IpAddr;

use lvs_protocol::doctor::Problem;
use lvs_protocol::plan::Difference;

use super::{FAILED_TRACKERS, address_in};
use crate::director::Director;

#[derive(Default)]
pub(super) struct Scope {
    /// The new VIPs and servers.
    new_addresses: BTreeSet<IpAddr>,
    new_services: BTreeSet<String>,
    /// The codes of the new warnings about the files.
    new_warnings: BTreeSet<String>,
    /// The instances that have other trackers or interfaces.
    changed_trackers: BTreeSet<String>,
    /// The VIPs and instances for which the admin has confirmed two masters.
    contested: BTreeSet<String>,
}

impl Scope {
    pub(super) fn of(director: &Director) -> Self {
        let Director { services, vips, .. } = director;
        let mut scope = Self {
            new_addresses: director.new_vips().iter().map(|vip| vip.address).collect(),
            new_warnings: &services.new_warnings | &vips.new_warnings,
            changed_trackers: vips.changed_trackers.clone(),
            ..Self::default()
        };

        let known: BTreeSet<_> = director.running_servers().map(|server| server.address.ip()).collect();
        for (old, new) in director.service_pairs() {
            if old.is_none() {
                scope.new_services.insert(new.name.clone());
            }
            let hosts = new.servers.iter().map(|server| server.address.ip());
            scope.new_addresses.extend(hosts.filter(|host| !known.contains(host)));
        }

        for difference in &vips.differences {
            if let Difference::MovedVip { vip, from, to } = difference {
                scope.contested.extend([vip.to_string(), from.clone(), to.clone()]);
            }
            if let Difference::LosesMaster { instance, .. } = difference {
                for vip in vips.planned.iter().filter(|vip| vip.instance == *instance) {
                    scope.contested.extend([vip.address.to_string(), instance.clone()]);
                }
            }
        }
        scope
    }

    /// Returns true if a problem concerns an edited part. In the first diagnosis, it then excuses nothing.
    pub(super) fn may_have_caused(&self, problem: &Problem) -> bool {
        let subject = problem.subject.to_string();
        self.new_warnings.contains(&problem.code.to_string())
            || self.new_services.contains(&subject)
            || address_in(&problem.subject).is_some_and(|address| self.new_addresses.contains(&address))
            || FAILED_TRACKERS.contains(&problem.code) && self.changed_trackers.contains(&subject)
    }

    pub(super) fn may_have_two_masters(&self, problem: &Problem) -> bool {
        self.contested.contains(&problem.subject.to_string())
    }
}
