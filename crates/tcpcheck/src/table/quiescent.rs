//! `--quiescent` and `--reset-after`: a failed server stays in the table with weight 0, and keeps its connections.

use lvs_core::ipvs::table::Table;

use crate::config::entry_endpoint;
use crate::monitor::Monitor;
use crate::monitor::service::manual_edits::edit::zero_weight;
use crate::monitor::service::quiescent::applies_to;
use crate::monitor::service::reset_timers::GracePeriod;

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
                let is_overdue = monitor.resets_connections() && server.grace_period() == GracePeriod::Over;
                if !server.counts_as_up() && !server.health().removed && !is_overdue {
                    entry.servers.entry(entry_endpoint(config, key)).or_insert(zero_weight(config));
                    entry.service.enable_fallback();
                }
            }
        }
    }
}

/// Removes the servers that `inhibit_on_failure` has left in `want`, once `--reset-after` has run out.
pub(super) fn remove_overdue_servers(monitor: &Monitor, want: &mut Table) {
    if !monitor.resets_connections() {
        return;
    }

    for service in monitor.services() {
        for key in service.keys() {
            let Some(entry) = want.services.get_mut(key) else { continue };
            for (_, config, server) in service.servers() {
                let endpoint = entry_endpoint(config, key);
                // The same address may be in service as the sorry server.
                let is_idle = entry.servers.get(&endpoint).is_some_and(|found| found.weight == 0);
                if is_idle && !server.counts_as_up() && server.grace_period() == GracePeriod::Over {
                    entry.servers.remove(&endpoint);
                }
            }
        }
    }
}
