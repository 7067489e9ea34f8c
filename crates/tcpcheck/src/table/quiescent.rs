//! `--quiescent`: a failed server stays in the table with weight 0, so that it can finish its connections.

use lvs_core::ipvs::table::Table;

use crate::config::entry_endpoint;
use crate::monitor::Monitor;
use crate::monitor::service::manual_edits::edit::zero_weight;
use crate::monitor::service::quiescent::applies_to;

/// Adds the failed servers to the services in `want`, with weight 0.
pub(super) fn keep_failed_servers(monitor: &Monitor, want: &mut Table) {
    if !monitor.is_quiescent() {
        return;
    }
    for service in monitor.services() {
        for key in service.keys() {
            let Some(entry) = want.services.get_mut(key).filter(|entry| applies_to(key, &entry.service))
            else {
                continue;
            };
            for (_, config, server) in service.servers() {
                if !server.counts_as_up() && !server.health().removed {
                    entry.servers.entry(entry_endpoint(config, key)).or_insert(zero_weight(config));
                    entry.service.enable_fallback();
                }
            }
        }
    }
}
