//! Builds the table that this host's kernel should have. Every write, resync and dry run gets it from here.

use std::collections::BTreeSet;

use lvs_core::ipvs::table::{ServiceKey, Table};

use super::host_state::HostState;
use super::keep_sh_slots::keep_sh_slots;
use super::presence::decide_entries;
use crate::monitor::Monitor;
use crate::scale_out::mh_order::IdleWeights;

/// The services to write to the kernel, and those to remove from it.
pub(crate) struct WantedTable {
    pub services: Table,
    pub gone: BTreeSet<ServiceKey>,
    /// With `--announce`, the configured weights of the `mh` servers that have weight 0.
    pub idle_weights: Option<IdleWeights>,
}

impl WantedTable {
    /// Adapts the monitor's desired services to a host, without any I/O.
    ///
    /// `services` and `gone` are the changes from [`Monitor::settle`], or [`Monitor::table`] and an empty set. Each step
    /// overrides those before it. doc/architecture.md lists them together with the monitor's own decisions.
    pub(crate) fn build(
        monitor: &Monitor,
        mut services: Table,
        mut gone: BTreeSet<ServiceKey>,
        host: &HostState<'_>,
    ) -> Self {
        decide_entries(monitor, &mut services, host);
        keep_sh_slots(monitor, &mut services, host);
        if let Some(local_vips) = host.local_vips {
            local_vips.restrict(&mut services, &mut gone);
            if host.is_stopping {
                local_vips.prepare_shutdown(&mut services);
            }
        }
        let idle_weights = host.is_announcing.then(|| monitor.order_for_mh(&mut services));
        Self { services, gone, idle_weights }
    }
}

#[cfg(test)]
mod tests;
