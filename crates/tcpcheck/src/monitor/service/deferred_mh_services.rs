//! Keeps new `mh` services out of the table until each of their checks has an outcome (`--announce`).
//!
//! The kernel rebuilds the lookup table for every weight change, but only once for a service that is added complete.
//! Clients are unaffected, because the VIP waits for the same outcomes.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use lvs_core::ipvs::table::ServiceKey;
use lvs_core::time::Time;

use crate::config::build_checks::ServerId;
use crate::monitor::event::{Event, EventKind};
use crate::monitor::service::services::Services;
use crate::monitor::{CheckSet, Monitor, MonitoredService};

/// The new `mh` virtual servers that stay out of the IPVS table until their checks have run.
#[derive(Default)]
pub(crate) struct DeferredServices {
    /// The number of missing outcomes for each waiting virtual server.
    services: BTreeMap<u32, usize>,
    /// The checks whose outcomes are missing, each with a virtual server that waits for it.
    checks: BTreeSet<(u32, u32)>,
    /// Real servers that passed while their virtual server was waiting, and have not been reported yet.
    pub passed: Vec<ServerId>,
}

impl DeferredServices {
    /// Keeps each `mh` virtual server whose services are all `unused` out of the table until its checks have run.
    fn new(services: &Services, checks: &CheckSet, unused: impl Fn(&ServiceKey) -> bool, now: Time) -> Self {
        let is_pending = |number: &u32| {
            checks.get(*number).is_some_and(|check| {
                !check.is_idle && (check.attempts.last().is_none() || check.state.is_rising(now))
            })
        };
        let mut deferred = Self::default();
        let new =
            services.all().iter().filter(|s| s.config().is_consistent() && s.keys().iter().all(&unused));
        for (id, _, server) in new.flat_map(MonitoredService::servers) {
            // The VIP does not wait for an ignored probe, and must never arrive before its service.
            for number in server.checks().filter(is_pending) {
                if deferred.checks.insert((number, id.vs)) {
                    *deferred.services.entry(id.vs).or_default() += 1;
                }
            }
        }
        deferred
    }

    /// Returns true if a virtual server is held back until its checks have run.
    pub(crate) fn contains(&self, vs: u32) -> bool {
        self.services.contains_key(&vs)
    }

    /// Records that a check has an outcome. A virtual server that waited only for it is added with the next table update.
    pub(in crate::monitor) fn release(
        &mut self,
        number: u32,
        checks: &CheckSet,
        services: &mut Services,
        now: Time,
    ) {
        let Some(check) = checks.get(number).filter(|c| !c.state.is_rising(now)) else {
            return;
        };
        for id in check.servers.iter().filter(|id| self.checks.remove(&(number, id.vs))) {
            let Entry::Occupied(mut open) = self.services.entry(id.vs) else { continue };
            *open.get_mut() -= 1;
            if *open.get() == 0 {
                open.remove();
                services.edit(id.vs);
            }
        }
    }
}

impl Monitor {
    /// Replaces the deferred services, at startup and after a reload.
    pub(crate) fn defer_new_mh_services(&mut self, unused: impl Fn(&ServiceKey) -> bool, now: Time) {
        self.deferred = DeferredServices::new(&self.services, &self.checks, unused, now);
    }

    /// Returns the event for a server that passed while its virtual server was held back.
    pub(crate) fn first_pass_event(&self, id: ServerId) -> Event {
        self.services[id.vs].event(EventKind::Up(id, self.endpoint(id)))
    }
}
