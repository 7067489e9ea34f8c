//! Updates the quorum and the capacity of the virtual servers that have changed.

use std::collections::BTreeSet;

use lvs_core::ipvs::table::ServiceKey;

use super::{capacity, divert_suspects};
use crate::monitor::effects::{Changes, Reports};
use crate::monitor::{Monitor, MonitoredService};

impl Monitor {
    /// Returns true if there are services or events to settle, or services to remove.
    pub(crate) fn has_changes(&self) -> bool {
        self.services.has_marked() || !self.gone.is_empty() || !self.events.is_empty()
    }

    /// Makes the next [`Self::settle`] return all virtual servers.
    pub(crate) fn mark_all(&mut self) {
        for vs in 0..self.services().len() as u32 {
            self.services.edit(vs);
        }
    }

    /// Iterates over the services that the next [`Self::settle`] will return.
    pub(crate) fn changing_keys(&self) -> impl Iterator<Item = &ServiceKey> {
        self.services.marked().flat_map(MonitoredService::keys)
    }

    /// Updates the virtual servers that changed, and returns what the daemon must plan and report.
    pub(crate) fn settle(&mut self) -> Changes {
        let mut services = Vec::new();
        while let Some(service) = self.services.next_marked() {
            service.settle_quorum(&self.options, &mut self.events);
            let facts = capacity::facts::collect(
                service,
                &self.checks,
                self.keeps_bound_clients,
                self.last_outcome_at,
            );
            if facts.has_overdue_server() {
                self.overdue_services.insert(service.index());
            } else {
                self.overdue_services.remove(&service.index());
            }
            let decision = capacity::decide(&facts, &self.options);
            self.is_unsaved |= service.keep(&decision, &mut self.events);
            service.settle_peak(decision.is_in_peak, &self.drains);
            divert_suspects::apply(service, &decision.diverted, &self.checks, &mut self.events);
            self.is_unsaved |= std::mem::take(&mut service.edits_mut().is_unsaved);
            services.push(service.index());
        }

        let reports = Reports {
            first_passes: std::mem::take(&mut self.deferred.passed),
            events: std::mem::take(&mut self.events),
        };
        Changes { services, is_unsaved: std::mem::take(&mut self.is_unsaved), reports }
    }

    /// Returns the services that have left the configuration since the last call.
    pub(crate) fn take_gone(&mut self) -> BTreeSet<ServiceKey> {
        std::mem::take(&mut self.gone)
    }
}
