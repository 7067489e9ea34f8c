//! Updates the quorum and derives the desired IPVS services from the health of the real servers.

use std::collections::BTreeSet;

use lvs_core::ipvs::table::{Service, ServiceEntry, ServiceKey, Table};

use super::{capacity, divert_suspects};
use crate::config::entry_endpoint;
use crate::monitor::effects::{Changes, Reports};
use crate::monitor::service::manual_edits::edit::zero_weight;
use crate::monitor::{Monitor, MonitoredService};
use crate::scale_out::mh_order::IdleWeights;

impl Monitor {
    /// Returns true if [`Self::settle`] has services or events to return.
    pub(crate) fn has_changes(&self) -> bool {
        self.services.has_marked() || !self.gone.is_empty() || !self.events.is_empty()
    }

    /// Iterates over the services that the next [`Self::settle`] will return.
    pub(crate) fn changing_keys(&self) -> impl Iterator<Item = &ServiceKey> {
        self.services.marked().flat_map(MonitoredService::keys)
    }

    /// Updates the virtual servers that changed, and returns what the daemon must write and report.
    pub(crate) fn settle(&mut self) -> Changes {
        let services = self.settle_services();
        let reports = Reports {
            first_passes: std::mem::take(&mut self.deferred.passed),
            events: std::mem::take(&mut self.events),
            reset_notes: std::mem::take(&mut self.reset_timers.notes),
        };
        Changes { services, is_unsaved: std::mem::take(&mut self.is_unsaved), reports }
    }

    /// Updates the quorum and the capacity of the virtual servers that changed. Returns their desired services and
    /// the services to remove, or `None` if nothing changed.
    fn settle_services(&mut self) -> Option<(Table, BTreeSet<ServiceKey>)> {
        if !self.services.has_marked() && self.gone.is_empty() {
            return None;
        }
        let mut want = Table::default();
        while let Some(service) = self.services.next_marked() {
            service.settle_quorum(&self.options, &mut self.events);
            let facts =
                capacity::facts::collect(service, &self.checks, self.sticky_policy, self.last_outcome_at);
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
            if !self.deferred.contains(service.index()) {
                want.services.extend(service.entries());
            }
            self.reset_timers.settle(service, &want, &self.options, &self.drains);
        }
        Some((want, std::mem::take(&mut self.gone)))
    }

    /// Prepares the `mh` services in `want` for [`crate::scale_out::mh_order`].
    ///
    /// [Deferred](super::deferred_mh_services) services are removed. In the others, unchecked servers are added with weight 0,
    /// so that their order does not depend on which responds first. Returns the configured weights of the remaining servers
    /// that have weight 0.
    pub(crate) fn order_for_mh(&self, want: &mut Table) -> IdleWeights {
        let mut idle_weights = IdleWeights::new();
        for service in self.services().iter().filter(|service| service.config().is_consistent()) {
            for key in service.keys() {
                if self.deferred.contains(service.index()) {
                    want.services.remove(key);
                }
                let Some(entry) = want.services.get_mut(key) else { continue };
                for (_, server, state) in service.servers().filter(|(.., state)| !state.health().removed) {
                    let unproven = state.is_unproven();
                    let endpoint = entry_endpoint(server, key);
                    match entry.servers.get(&endpoint) {
                        None if unproven && server.forward.reaches(key.family(), endpoint.addr) => {
                            entry.servers.insert(endpoint, zero_weight(server));
                        }
                        // With `--quiescent`, a server that fails its first check stays, and needs the same slots as on a
                        // director that starts later.
                        Some(found) if found.weight == 0 && (!unproven || self.options.quiescent) => {
                            idle_weights.insert((*key, endpoint), *server.weight);
                        }
                        _ => {}
                    }
                }
            }
        }
        idle_weights
    }

    /// Returns the desired state of all services.
    pub(crate) fn table(&self) -> Table {
        self.table_with(|_, _| true)
    }

    /// Returns the desired state of all services, omitting the real servers of those that `has_servers` rejects.
    pub(crate) fn table_with(&self, has_servers: fn(&ServiceKey, &Service) -> bool) -> Table {
        let services = self.services().iter().flat_map(MonitoredService::entries).map(|(key, entry)| {
            (key, if has_servers(&key, &entry.service) { entry } else { ServiceEntry::new(entry.service) })
        });
        Table { services: services.collect() }
    }
}
