//! Applies the drain list to the monitor. A drained server gets weight 0, or with `--now` leaves the table.

use std::sync::Arc;

use lvs_core::addr::Endpoint;
use lvs_core::conf::model::VirtualServer;
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::time::Time;
use lvs_protocol::tcpcheck::{DrainMode, Drained};

use crate::config::build_checks::servers;
use crate::config::entry_endpoint;
use crate::drain::drain_list::DrainList;
use crate::monitor::Monitor;
use crate::monitor::event::EventKind;

impl Monitor {
    /// The list of drained servers.
    pub(crate) fn drains(&self) -> &DrainList {
        &self.drains
    }

    /// Returns the indexes of the virtual servers that contain this real server.
    pub(crate) fn services_with(&self, server: Drained) -> impl Iterator<Item = usize> {
        let list = DrainList::default().with(server, DrainMode::Graceful);
        let covered = move |vs: &VirtualServer| vs.real_servers.iter().any(|s| list.contains(*s.endpoint));
        self.config
            .virtual_servers
            .iter()
            .enumerate()
            .filter(move |(_, vs)| covered(vs))
            .map(|(index, _)| index)
    }

    /// Returns the IPVS table entries of a real server. Their ports may differ from the configured one.
    pub(crate) fn table_entries(&self, server: Drained) -> impl Iterator<Item = (ServiceKey, Endpoint)> {
        let list = DrainList::default().with(server, DrainMode::Graceful);
        let covered = servers(&self.config).filter(move |(_, _, s)| list.contains(*s.endpoint));
        covered.flat_map(|(id, _, s)| {
            let keys = self.services[id.vs].keys().iter();
            keys.map(|key| (*key, entry_endpoint(s, key)))
        })
    }

    /// Returns true if `drains` takes a working server from this virtual server, and the rest does not make a quorum.
    pub(crate) fn takes_needed_capacity(&self, index: usize, drains: &DrainList) -> bool {
        let service = &self.services()[index];
        let (vs, mut health) = (service.config(), service.health());
        let mut takes_capacity = false;
        for (rs, (state, server)) in health.servers.iter_mut().zip(&vs.real_servers).enumerate() {
            state.drained |= service.is_manually_idle(rs as u32);
            let is_selected = drains.contains(*server.endpoint);
            takes_capacity |= is_selected && !state.drained && (state.up || state.kept);
            state.drained |= is_selected || state.suspected;
        }
        health.update_quorum(vs);
        takes_capacity && !health.quorum
    }

    /// Replaces the drain list and adds an event for each server whose state changes.
    pub(crate) fn set_drains(&mut self, drains: DrainList, now: Time) {
        self.drains = drains;
        for (id, _, server) in servers(&Arc::clone(&self.config)) {
            let mode = self.drains.mode(*server.endpoint);
            if mode == self.server(id).drain_mode() {
                continue;
            }
            self.services.edit_server(id).set_drain_mode(mode, now);
            self.forget_manual_edits(id);
            let kind = match mode {
                Some(DrainMode::Graceful) => EventKind::Drained,
                Some(DrainMode::Now) => EventKind::Removed,
                None => EventKind::Resumed,
            };
            self.add_event(id.vs, kind(id, *server.endpoint));
        }
    }
}
