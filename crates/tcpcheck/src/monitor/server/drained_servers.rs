//! Applies the drain list to the monitor. A drained server gets weight 0, or with `--now` leaves the table.

use std::sync::Arc;

use lvs_core::time::Time;
use lvs_protocol::tcpcheck::{DrainMode, Drained};

use crate::config::build_checks::{ServerId, servers};
use crate::config::options::FailOpen;
use crate::drain::drain_list::DrainList;
use crate::monitor::event::EventKind;
use crate::monitor::{Monitor, MonitoredService};

impl Monitor {
    /// The list of drained servers.
    pub(crate) fn drains(&self) -> &DrainList {
        &self.drains
    }

    /// Iterates over the evacuated servers that are still configured.
    pub(crate) fn evacuated(&self) -> impl Iterator<Item = &Drained> {
        self.drains.evacuated().iter().filter(|server| self.services.with_server(**server).next().is_some())
    }

    /// Iterates over the servers of persistent services that a roll has drained, and that are not evacuated.
    pub(crate) fn rolling_sticky_servers(&self) -> impl Iterator<Item = Drained> {
        let is_sticky = |index: usize| {
            let service = &self.services()[index];
            service.keys().iter().any(|key| service.options(key).persistence.is_some())
        };
        let rolling = self.drains.of_rolls().difference(self.drains.evacuated()).copied();
        rolling.filter(move |server| self.services.with_server(*server).any(is_sticky))
    }

    /// Returns the numbers of the running checks that keep a server down where it is not drained.
    pub(crate) fn checks_that_keep_out(&self, server: Drained) -> Vec<u32> {
        let mut checks = Vec::new();
        for (id, _, config) in servers(&self.config) {
            let endpoint = *config.endpoint;
            if server.selects(endpoint) && !self.drains.contains(endpoint) && !self.checks.is_suspended(id.vs)
            {
                checks.extend(self.server(id).checks());
            }
        }

        checks.retain(|number| self.checks.get(*number).is_some_and(|check| !check.state.is_up()));
        checks
    }

    /// Returns true if `drains` takes a working server from this virtual server, and the rest does not make a quorum.
    pub(crate) fn takes_needed_capacity(&self, index: usize, drains: &DrainList) -> bool {
        let service = &self.services()[index];
        let takes_capacity = service.servers().any(|(id, config, server)| {
            let has_clients =
                server.counts_as_up() && !server.health().drained && !service.is_manually_idle(id.rs);
            has_clients && drains.contains(*config.endpoint)
        });
        takes_capacity && !self.has_quorum_with(index, drains)
    }

    /// Returns true if the passing servers that `drains` leaves to this virtual server make a quorum.
    pub(crate) fn has_quorum_with(&self, index: usize, drains: &DrainList) -> bool {
        let service = &self.services()[index];
        let mut health = service.health();
        for (state, (id, config, _)) in health.servers.iter_mut().zip(service.servers()) {
            state.drained = drains.contains(*config.endpoint) || service.is_manually_idle(id.rs);
            state.up = self.is_passing(id);
        }
        health.update_quorum(service.config());
        health.quorum
    }

    /// With `--fail-open`, returns true if `drains` takes only kept servers from this virtual server, and leaves one with clients.
    pub(crate) fn can_spare_kept_servers(&self, index: usize, drains: &DrainList) -> bool {
        if self.options.fail_open != FailOpen::On {
            return false;
        }
        let mut leaves_one = false;
        for (_, config, server) in self.services()[index].servers() {
            let health = server.health();
            if !drains.contains(*config.endpoint) {
                leaves_one |= server.counts_as_up() && health.effective(config) > 0;
            } else if health.up && !health.drained {
                return false;
            }
        }
        leaves_one
    }

    /// Returns true if a virtual server has its quorum, or lacks it only because a roll has drained servers that are up.
    pub(crate) fn has_quorum_apart_from_rolls(&self, service: &MonitoredService) -> bool {
        let rolls = self.drains.of_rolls();
        if service.quorum().is_reached || rolls.is_empty() {
            return service.quorum().is_reached;
        }
        let mut health = service.health();
        for (state, (id, config, _)) in health.servers.iter_mut().zip(service.servers()) {
            let is_rolled = rolls.iter().any(|server| server.selects(*config.endpoint));
            state.drained = (state.drained && !is_rolled) || service.is_manually_idle(id.rs);
        }
        health.update_quorum(service.config());
        health.quorum
    }

    /// Returns true if a server is up, and neither fails a fast probe nor retries a check after a failure.
    pub(crate) fn is_passing(&self, id: ServerId) -> bool {
        let is_retrying =
            !self.checks.is_suspended(id.vs) && self.checks_of(id).any(|check| check.state.failures() > 0);
        self.server(id).health().up && !self.is_failing_suspect(id) && !is_retrying
    }

    /// Replaces the drain list and adds an event for each server whose state changes.
    pub(crate) fn set_drains(&mut self, drains: DrainList, now: Time) {
        // Rolls and evacuations decide whether a failed server stays in the table, even if they do not change its mode.
        let rolls = self.drains.of_rolls().symmetric_difference(drains.of_rolls());
        let evacuations = self.drains.evacuated().symmetric_difference(drains.evacuated());
        let affected: Vec<_> =
            rolls.chain(evacuations).flat_map(|server| self.services.with_server(*server)).collect();
        for vs in affected {
            self.services.edit(vs as u32);
        }
        self.drains = drains;
        for (id, vs, server) in servers(&Arc::clone(&self.config)) {
            let mode = self.drains.mode_in(vs, self.services[id.vs].keys(), *server.endpoint);
            if mode == self.server(id).drain_mode() {
                continue;
            }
            self.services.edit_server(id).set_drain_mode(mode, now);
            self.services.forget_manual_edits(id);
            let kind = match mode {
                Some(DrainMode::Graceful) => EventKind::Drained,
                Some(DrainMode::Now) => EventKind::Removed,
                None => EventKind::Resumed,
            };
            self.add_event(id.vs, kind(id, *server.endpoint));
        }
    }
}
