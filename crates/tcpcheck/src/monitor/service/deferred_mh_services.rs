//! Keeps new `mh` services out of the table until each of their checks has an outcome (`--announce`).
//!
//! The kernel rebuilds the lookup table for every weight change, but only once for a service that is added complete.
//! Clients are unaffected, because the VIP waits for the same outcomes.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use lvs_core::ipvs::table::ServiceKey;
use lvs_core::time::Time;

use crate::config::build_checks::ServerId;
use crate::monitor::CheckSet;
use crate::monitor::Monitor;
use crate::monitor::event::{Event, EventKind};
use crate::monitor::service::services::Services;

/// The new `mh` virtual servers that stay out of the IPVS table until their checks have run.
#[derive(Default)]
pub(crate) struct DeferredServices {
    /// The number of missing outcomes for each waiting virtual server.
    services: BTreeMap<u32, usize>,
    /// The checks whose outcomes are missing.
    checks: BTreeSet<u32>,
    /// Real servers that passed while their virtual server was waiting, and have not been reported yet.
    pub passed: Vec<ServerId>,
}

impl DeferredServices {
    /// Keeps each `mh` virtual server whose services are all `unused` out of the table until its checks have run.
    fn new(services: &Services, checks: &CheckSet, unused: impl Fn(&ServiceKey) -> bool, now: Time) -> Self {
        let may_wait: Vec<bool> = services
            .all()
            .iter()
            .map(|s| s.config().is_consistent() && s.keys().iter().all(&unused))
            .collect();
        let mut deferred = Self::default();
        let running = checks.numbered().filter(|(_, check)| !check.is_idle);
        for (number, check) in running.filter(|(_, c)| c.attempts.last().is_none() || c.state.is_rising(now))
        {
            for id in check.servers.iter().filter(|id| may_wait[id.vs as usize]) {
                *deferred.services.entry(id.vs).or_default() += 1;
                deferred.checks.insert(number);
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
        if !self.checks.remove(&number) {
            return;
        }
        for id in check.servers.iter() {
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
