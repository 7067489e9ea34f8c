//! Holds all virtual servers, and notices which of them change.

use std::collections::BTreeSet;
use std::ops::Index;

use lvs_core::time::Time;

use crate::config::build_checks::ServerId;
use crate::monitor::server::steadiness::Recovery;
use crate::monitor::{MonitoredServer, MonitoredService};

/// The virtual servers in configuration order. Any change that may affect the table marks its virtual server for the next update.
#[derive(Default)]
pub(in crate::monitor) struct Services {
    all: Vec<MonitoredService>,
    dirty: BTreeSet<u32>,
}

impl Services {
    /// Takes the virtual servers of a new configuration, and marks all of them.
    pub(in crate::monitor) fn new(all: Vec<MonitoredService>) -> Self {
        Self { dirty: (0..all.len() as u32).collect(), all }
    }

    pub(in crate::monitor) fn all(&self) -> &[MonitoredService] {
        &self.all
    }

    pub(in crate::monitor) fn server(&self, id: ServerId) -> &MonitoredServer {
        self[id.vs].server(id.rs)
    }

    /// Marks a virtual server and returns it for modification.
    pub(in crate::monitor) fn edit(&mut self, vs: u32) -> &mut MonitoredService {
        self.dirty.insert(vs);
        &mut self.all[vs as usize]
    }

    /// Marks the virtual server of a real server, and returns the real server for modification.
    pub(in crate::monitor) fn edit_server(&mut self, id: ServerId) -> &mut MonitoredServer {
        self.edit(id.vs).server_mut(id.rs)
    }

    /// Records that a retry of a real server has timed out. Only the first of a series can change the table.
    pub(in crate::monitor) fn record_slow_retry(&mut self, id: ServerId, now: Time) {
        let server = self.all[id.vs as usize].server_mut(id.rs);
        if server.slow_at().is_none() {
            self.dirty.insert(id.vs);
        }
        server.set_slow_at(Some(now));
    }

    /// Records the progress of a real server's recovery. It can change the table only in a peak, or while servers are kept.
    pub(in crate::monitor) fn record_recovery(&mut self, id: ServerId, since: Time, recovery: Recovery) {
        let service = &mut self.all[id.vs as usize];
        let may_matter = service.is_in_peak() || service.may_fail_open();
        if may_matter && service.server(id.rs).recovery() != recovery {
            self.dirty.insert(id.vs);
        }
        service.server_mut(id.rs).set_recovery(since, recovery);
    }

    pub(super) fn has_marked(&self) -> bool {
        !self.dirty.is_empty()
    }

    pub(super) fn marked(&self) -> impl Iterator<Item = &MonitoredService> {
        self.dirty.iter().map(|vs| &self[*vs])
    }

    /// Clears the mark of the first marked virtual server, and returns it so that the caller can settle it.
    pub(super) fn next_marked(&mut self) -> Option<&mut MonitoredService> {
        Some(&mut self.all[self.dirty.pop_first()? as usize])
    }
}

impl Index<u32> for Services {
    type Output = MonitoredService;

    fn index(&self, vs: u32) -> &MonitoredService {
        &self.all[vs as usize]
    }
}
