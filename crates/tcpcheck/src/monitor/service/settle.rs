//! Updates the quorum and the capacity of the virtual servers that have changed.

use super::{capacity, divert_suspects};
use crate::monitor::Monitor;
use crate::monitor::effects::{Changes, Reports};

/// The rules are more patient with a server that is already kept, so a decision that changes the kept servers is repeated.
/// Otherwise, its consequences would wait for an unrelated event. This limit only guards against a cycle.
const MAX_ROUNDS: u32 = 4;

impl Monitor {
    /// Returns true if there are services or events to settle, or services to remove.
    pub(crate) fn has_changes(&self) -> bool {
        self.services.has_changes() || !self.events.is_empty()
    }

    /// Updates the virtual servers that changed, and returns what the daemon must plan and report.
    pub(crate) fn settle(&mut self) -> Changes {
        let mut services = Vec::new();
        let mut is_unsaved = std::mem::take(&mut self.services.is_unsaved);
        while let Some(service) = self.services.next_marked() {
            service.settle_quorum(&self.options, &mut self.events);
            let mut rounds = 1;
            let decision = loop {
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
                let has_changed = service.keep(&decision, &mut self.events);
                service.settle_peak(decision.is_in_peak, &self.drains);
                is_unsaved |= has_changed;
                if !has_changed || rounds == MAX_ROUNDS {
                    break decision;
                }
                rounds += 1;
            };
            divert_suspects::apply(service, &decision.diverted, &self.checks, &mut self.events);
            is_unsaved |= std::mem::take(&mut service.edits_mut().is_unsaved);
            services.push(service.index());
        }

        let reports = Reports {
            first_passes: std::mem::take(&mut self.deferred.passed),
            events: std::mem::take(&mut self.events),
        };
        Changes { services, is_unsaved, reports }
    }
}
