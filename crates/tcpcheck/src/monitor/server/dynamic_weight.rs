//! The weights that `misc_dynamic` scripts and FILE_CHECKs request: how they combine, and how they survive a restart or reload.

use std::sync::Arc;

use crate::checks::Task;
use crate::checks::outcome::RequestedWeight;
use crate::config::build_checks::{ServerId, servers};
use crate::monitor::{Monitor, MonitoredCheck};

/// The largest weight that keepalived.conf allows.
const MAX_WEIGHT: i64 = 65_535;

impl Monitor {
    /// Returns the weight requested by `misc_dynamic` checks and FILE_CHECKs, if any. As in keepalived, each check adds the
    /// difference between its requested weight and the configured weight.
    pub(crate) fn weight(&self, id: ServerId) -> Option<u32> {
        let server = self.services.configured(id);
        let configured = i64::from(*server.weight);
        let offsets = self.checks_of(id).filter_map(|c| c.weight).map(|asked| match asked {
            RequestedWeight::Is(weight) => i64::from(weight) - configured,
            RequestedWeight::Added(more) => more,
        });
        let offset = offsets.reduce(i64::saturating_add)?.saturating_add(configured);
        u32::try_from(offset.clamp(0, MAX_WEIGHT)).ok()
    }

    /// Preserves the previous weights until a check that sets weights has passed. Falling back to the configured
    /// weight in the meantime would move clients.
    pub(in crate::monitor) fn keep_weights(&mut self, previous: impl Fn(&Self, ServerId) -> Option<u32>) {
        let config = Arc::clone(&self.config);
        for (id, _, server) in servers(&config) {
            let is_new = |c: &MonitoredCheck| {
                c.key.task.sets_weights() && c.attempts.last().is_none() && c.weight.is_none()
            };
            let new_check = self.server(id).checks().find(|n| self.checks.get(*n).is_some_and(is_new));
            let Some(number) = new_check else { continue };
            let Some(previous) = previous(self, id) else { continue };
            let configured = *server.weight;
            let offset = i64::from(previous) - i64::from(self.weight(id).unwrap_or(configured));
            if let Some(check) = self.checks.get_mut(number).filter(|_| offset != 0) {
                // Other servers that share the check may have different configured weights.
                check.weight = Some(match &*check.key.task {
                    Task::File(_) => RequestedWeight::Added(offset),
                    _ => RequestedWeight::Is(u32::try_from(i64::from(configured) + offset).unwrap_or(0)),
                });
            }
        }
    }
}
