//! Updates the quorum and derives the desired IPVS services from the health of the real servers.

use std::collections::BTreeSet;

use lvs_core::desired;
use lvs_core::ipvs::table::{Service, ServiceEntry, ServiceKey, Table};

use super::Monitor;
use super::brake::brake;
use crate::config::build_checks::ServerId;
use crate::monitor::event::EventKind;
use crate::monitor::manual_edits::edit::zero_weight;
use crate::scale_out::mh_order::IdleWeights;

impl Monitor {
    /// Returns true if [`Self::settle`] or [`Self::take_events`] has something to return.
    pub(crate) fn has_changes(&self) -> bool {
        !(self.dirty.is_empty() && self.gone.is_empty() && self.events.is_empty())
    }

    /// Updates the quorum and `--brake` state of the virtual servers that changed. Returns their desired services and
    /// the services to remove, or `None` if nothing changed.
    pub(crate) fn settle(&mut self) -> Option<(Table, BTreeSet<ServiceKey>)> {
        if self.dirty.is_empty() && self.gone.is_empty() {
            return None;
        }
        let mut want = Table::default();
        for v in std::mem::take(&mut self.dirty) {
            self.settle_one(v);
            let i = v as usize;
            if self.is_deferred(i) {
                continue;
            }
            let (vs, health) = (&self.config.virtual_servers[i], &self.health.services[i]);
            want.services.extend(desired::entries(vs, health, &self.keys[i]));
        }
        self.apply_manual_edits(&mut want);
        Some((want, std::mem::take(&mut self.gone)))
    }

    /// Updates one virtual server's quorum, its `--brake` state, and the real servers from which new clients are
    /// diverted.
    fn settle_one(&mut self, v: u32) {
        let i = v as usize;
        let vs = &self.config.virtual_servers[i];
        let sorry = vs.sorry.is_some();
        let zero_weight: Vec<bool> = (0..vs.real_servers.len())
            .map(|r| self.is_manually_idle(ServerId { vs: v, rs: r as u32 }))
            .collect();
        let mut counted = self.health.services[i].clone();
        if self.options.compatibility.manual_edits_affect_quorum() {
            for (health, is_idle) in counted.servers.iter_mut().zip(&zero_weight) {
                health.drained |= *is_idle;
            }
        }
        let gained = counted.update_quorum(vs);
        self.health.services[i].quorum = counted.quorum;
        // While the sorry server is active, the real servers have no clients, so the brake keeps none of them.
        let is_sorry_active = sorry && !self.health.services[i].quorum;
        let max_removed = if is_sorry_active { usize::MAX } else { self.max_removed(i) };
        let known = &self.servers[i];
        let servers = &mut self.health.services[i].servers;
        let braked = brake(servers, max_removed, |r| known[r].serves, |r| known[r].changed);
        let health = &self.health.services[i];
        let open = health.quorum || !sorry;
        for ((known, h), zero_weight) in self.servers[i].iter_mut().zip(&health.servers).zip(zero_weight) {
            known.serves = open && (h.up || h.kept) && !zero_weight;
        }
        if sorry && gained.is_some() && !self.options.compatibility.manual_edits_outlast_table() {
            for rs in 0..self.servers[i].len() as u32 {
                self.forget_manual_edits(ServerId { vs: v, rs });
            }
        }
        match self.quorum_change_to_report(i, counted, gained) {
            Some(true) => self.add_event(v, EventKind::QuorumGained),
            Some(false) => self.add_event(v, EventKind::QuorumLost(sorry)),
            None => {}
        }
        match braked {
            Some(0) => self.add_event(v, EventKind::Released),
            Some(n) => self.add_event(v, EventKind::Braked(n)),
            None => {}
        }
        self.settle_suspicions(v);
    }

    /// Prepares the `mh` services in `want` for [`crate::scale_out::mh_order`].
    ///
    /// [Deferred](super::deferred_mh_services) services are removed. In the others, unchecked servers are added with weight 0,
    /// so that their order does not depend on which responds first. Returns the configured weights of the remaining servers
    /// that have weight 0.
    pub(crate) fn order_for_mh(&self, want: &mut Table) -> IdleWeights {
        let deferred = self.keys.iter().enumerate().filter(|(v, _)| self.is_deferred(*v));
        deferred.flat_map(|(_, keys)| keys).for_each(|key| drop(want.services.remove(key)));
        let mut idle_weights = IdleWeights::new();
        let states = self.servers.iter().zip(&self.health.services);
        let all = self.config.virtual_servers.iter().zip(&self.keys).zip(states);
        for ((vs, keys), (known, health)) in all.filter(|((vs, _), _)| vs.is_consistent()) {
            for key in keys {
                let Some(entry) = want.services.get_mut(key) else { continue };
                let each = vs.real_servers.iter().zip(known).zip(&health.servers);
                for ((server, known), _) in each.filter(|(_, health)| !health.removed) {
                    let endpoint = desired::table_endpoint(*server.endpoint, *server.forward, key);
                    match entry.servers.get(&endpoint) {
                        None if known.unproven && server.forward.reaches(key.family(), endpoint.addr) => {
                            entry.servers.insert(endpoint, zero_weight(server));
                        }
                        Some(found) if found.weight == 0 && !known.unproven => {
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
        let each = self.config.virtual_servers.iter().zip(&self.health.services).zip(&self.keys);
        let services = each.flat_map(|((vs, h), keys)| desired::entries(vs, h, keys));
        let services = services.map(|(key, entry)| {
            (key, if has_servers(&key, &entry.service) { entry } else { ServiceEntry::new(entry.service) })
        });
        let mut table = Table { services: services.collect() };
        self.apply_manual_edits(&mut table);
        table
    }
}
