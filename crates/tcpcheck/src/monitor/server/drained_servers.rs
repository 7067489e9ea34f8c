//! Applies the drain list to the monitor. A drained server gets weight 0, or with `--now` leaves the table.

use std::collections::BTreeSet;
use std::sync::Arc;

use lvs_core::time::Time;
use lvs_protocol::tcpcheck::{DrainMode, Drained};

use crate::checks::outcome::Outcome;
use crate::config::build_checks::{ServerId, servers};
use crate::drain::drain_list::DrainList;
use crate::monitor::event::EventKind;
use crate::monitor::{Monitor, MonitoredCheck};

impl Monitor {
    /// The list of drained servers.
    pub(crate) fn drains(&self) -> &DrainList {
        &self.drains
    }

    /// Iterates over the evacuated servers that are still configured.
    pub(crate) fn evacuated(&self) -> impl Iterator<Item = &Drained> {
        self.drains.evacuated().iter().filter(|server| self.services.with_server(**server).next().is_some())
    }

    /// Hastens the running checks of drained servers that have not decided after `since`, and returns their numbers.
    ///
    /// A check whose attempts are inconclusive, such as a script that cannot start, would never decide, so it is left out.
    pub(crate) fn hasten_checks(&mut self, selected: &[Drained], since: Time, now: Time) -> BTreeSet<u32> {
        let selected: BTreeSet<_> = selected.iter().collect();
        let mut checks = BTreeSet::new();
        for (id, _, config) in servers(&self.config) {
            let names = [Drained::Host(config.endpoint.addr), Drained::Server(*config.endpoint)];
            let is_selected = names.iter().any(|name| selected.contains(name));
            if is_selected && self.server(id).health().drained && !self.checks.is_suspended(id.vs) {
                checks.extend(self.server(id).checks());
            }
        }

        let is_undecided = |check: &MonitoredCheck| {
            !check.state.has_decided_since(since)
                && !matches!(check.attempts.last(), Some(Outcome::Unknown(_)))
        };
        checks.retain(|number| self.checks.get(*number).is_some_and(is_undecided));
        for number in &checks {
            if let Some(check) = self.checks.get_mut(*number) {
                check.state.hasten(since, now);
            }
        }
        checks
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
