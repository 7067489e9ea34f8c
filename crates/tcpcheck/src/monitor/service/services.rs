//! Holds all virtual servers, notices which of them change, and remembers those that must leave the table.

use std::collections::BTreeSet;
use std::ops::Index;

use lvs_core::addr::Endpoint;
use lvs_core::conf::model::RealServer;
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::time::Time;
use lvs_protocol::tcpcheck::Drained;

use crate::config::build_checks::ServerId;
use crate::config::entry_endpoint;
use crate::monitor::server::steadiness::Recovery;
use crate::monitor::{MonitoredServer, MonitoredService};

/// The virtual servers in configuration order. Any change that may affect the table marks its virtual server for the next update.
#[derive(Default)]
pub(crate) struct Services {
    all: Vec<MonitoredService>,
    dirty: BTreeSet<u32>,
    /// True if the manual edits, kept servers or blocked probes of a virtual server have changed since the state file was written.
    pub(in crate::monitor) is_unsaved: bool,
    /// Services to remove with the next table update.
    gone: BTreeSet<ServiceKey>,
    /// Owned services whose configuration blocks were skipped because of errors. They are left unchanged.
    reserved: BTreeSet<ServiceKey>,
}

impl Services {
    /// Starts with the services of the previous daemon, of which `reserved` belong to skipped blocks.
    pub(in crate::monitor) fn inherited(gone: BTreeSet<ServiceKey>, reserved: BTreeSet<ServiceKey>) -> Self {
        Self { gone, reserved, ..Self::default() }
    }

    /// Gives up the virtual servers before a reload, and returns them. Their services leave unless they are set again.
    pub(in crate::monitor) fn take(&mut self) -> Vec<MonitoredService> {
        self.gone.extend(self.all.iter().flat_map(MonitoredService::keys));
        self.dirty.clear();
        std::mem::take(&mut self.all)
    }

    /// Lets the services of skipped blocks leave too.
    pub(in crate::monitor) fn release_reserved(&mut self) {
        self.gone.append(&mut self.reserved);
    }

    /// Takes the virtual servers of a new configuration, and marks all of them.
    pub(in crate::monitor) fn set(&mut self, all: Vec<MonitoredService>) {
        for key in all.iter().flat_map(MonitoredService::keys) {
            self.gone.remove(key);
            self.reserved.remove(key);
        }
        self.all = all;
        self.is_unsaved = true;
        self.mark_all();
    }

    /// Iterates over all configured IPVS services.
    pub(crate) fn all_keys(&self) -> impl Iterator<Item = ServiceKey> {
        self.all.iter().flat_map(MonitoredService::keys).copied()
    }

    /// Iterates over the services that the next table update removes.
    pub(crate) fn leaving(&self) -> impl Iterator<Item = ServiceKey> {
        self.gone.iter().copied()
    }

    /// Returns the services that have left the configuration since the last call.
    pub(crate) fn take_gone(&mut self) -> BTreeSet<ServiceKey> {
        std::mem::take(&mut self.gone)
    }

    /// Returns the configured services and those of skipped blocks.
    pub(in crate::monitor) fn owned(&self) -> BTreeSet<ServiceKey> {
        self.all_keys().chain(self.reserved.iter().copied()).collect()
    }

    /// Returns the indexes of the virtual servers that contain this real server.
    pub(crate) fn with_server(&self, server: Drained) -> impl Iterator<Item = usize> {
        let has_server = move |service: &&MonitoredService| {
            service.servers().any(|(_, config, _)| server.selects(*config.endpoint))
        };
        self.all.iter().filter(has_server).map(|service| service.index() as usize)
    }

    /// Returns the IPVS table entries of a real server. Their ports may differ from the configured one.
    pub(crate) fn table_entries(&self, server: Drained) -> impl Iterator<Item = (ServiceKey, Endpoint)> {
        self.all.iter().flat_map(move |service| {
            let selected =
                service.config().real_servers.iter().filter(move |config| server.selects(*config.endpoint));
            selected.flat_map(|config| service.keys().iter().map(|key| (*key, entry_endpoint(config, key))))
        })
    }

    pub(in crate::monitor) fn configured(&self, id: ServerId) -> &RealServer {
        &self[id.vs].config().real_servers[id.rs as usize]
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

    /// Makes the monitor settle all virtual servers again.
    pub(crate) fn mark_all(&mut self) {
        self.dirty = (0..self.all.len() as u32).collect();
    }

    /// Returns true if there are virtual servers to settle, or services to remove.
    pub(super) fn has_changes(&self) -> bool {
        !self.dirty.is_empty() || !self.gone.is_empty()
    }

    /// Iterates over the services of the marked virtual servers.
    pub(crate) fn changing_keys(&self) -> impl Iterator<Item = &ServiceKey> {
        self.dirty.iter().flat_map(|vs| self[*vs].keys())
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
