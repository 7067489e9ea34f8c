//! The events of a start.
//!
//! A restart repeats no events. A service that another program has set up, such as `ipvsadm --restore` at boot, keeps serving
//! too, but gets the events of a new one, because a site may add its VIP in `quorum_up`.

use std::collections::BTreeSet;
use std::sync::Arc;

use lvs_core::desired::ServiceHealth;
use lvs_core::ipvs::table::ServiceKey;

use super::Monitor;
use crate::config::build_checks::{ServerId, servers};
use crate::monitor::event::EventKind;

impl Monitor {
    /// Adds the events that need no check result, and marks the others as due. `serving` is `None` for a new virtual server.
    pub(super) fn add_startup_events(
        &mut self,
        serving: &[Option<Vec<bool>>],
        foreign: &BTreeSet<ServiceKey>,
    ) {
        for (v, serving) in serving.iter().enumerate() {
            let key = self.keys[v].first().filter(|_| self.keys[v].iter().any(|key| foreign.contains(key)));
            self.unreported_quorums.extend(key);
            if key.is_some() || serving.is_none() {
                self.add_initial_sorry_event(v);
            }
        }
        let config = Arc::clone(&self.config);
        for (id, _, server) in servers(&config) {
            let (v, r) = (id.vs as usize, id.rs as usize);
            let is_up = self.health.services[v].servers[r].up;
            if self.is_quorum_unreported(v) && (!is_up || self.checks_of(id).any(|check| check.key.alpha)) {
                self.servers[v][r].unreported = true;
            } else if is_up && *config.global.rs_init_notifies {
                self.add_event(id.vs, EventKind::Found(id, *server.endpoint));
            }
        }
    }

    /// Adds the event of a new virtual server whose sorry server takes over at once, as keepalived does. A new virtual server
    /// without a sorry server has no event until its quorum changes.
    pub(super) fn add_initial_sorry_event(&mut self, v: usize) {
        let (vs, health) = (&self.config.virtual_servers[v], &self.health.services[v]);
        if vs.sorry.is_some() && !health.quorum && health.clone().update_quorum(vs).is_none() {
            self.add_event(v as u32, EventKind::QuorumLost(true));
        }
    }

    /// Adds the event of an unreported server once its checks have confirmed the state that it had in the table.
    pub(super) fn report_confirmed_state(&mut self, id: ServerId) {
        let (v, r) = (id.vs as usize, id.rs as usize);
        if !self.servers[v][r].unreported || self.checks_of(id).any(|check| check.last.is_none()) {
            return;
        }
        let kind = match self.down_reason(id) {
            Some(why) if self.checks_of(id).any(|check| check.failed > 0) => {
                EventKind::Down(id, self.endpoint(id), why)
            }
            None if self.checks_of(id).all(|check| check.passed > 0) => EventKind::Up(id, self.endpoint(id)),
            _ => return,
        };
        self.servers[v][r].unreported = false;
        self.dirty.insert(id.vs);
        self.add_event(id.vs, kind);
    }

    /// Returns the quorum change to report, given the actual one. An unreported quorum counts as gained once the servers that
    /// were reported as up reach it.
    pub(super) fn quorum_change_to_report(
        &mut self,
        v: usize,
        mut health: ServiceHealth,
        actual: Option<bool>,
    ) -> Option<bool> {
        if !self.is_quorum_unreported(v) {
            return actual;
        }
        health.quorum = false;
        for (health, server) in health.servers.iter_mut().zip(&self.servers[v]) {
            health.up &= !server.unreported;
        }
        let change = actual.or(health.update_quorum(&self.config.virtual_servers[v]))?;
        self.unreported_quorums.remove(&self.keys[v][0]);
        Some(change)
    }

    fn is_quorum_unreported(&self, v: usize) -> bool {
        self.keys[v].first().is_some_and(|key| self.unreported_quorums.contains(key))
    }
}
