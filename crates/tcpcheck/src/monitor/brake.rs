//! Decides which failed servers stay in the table: those beyond the limit of `--brake`, and with `--rules` the last one.

use std::collections::BTreeSet;

use super::{MonitoredCheck, MonitoredService, last_server};
use crate::config::options::Options;

/// Returns how many real servers of a virtual server `--brake` allows to be out at once. The minimum is one.
pub(super) fn max_removed(service: &MonitoredService, options: &Options) -> usize {
    let all = service.config().real_servers.len();
    options.brake_percent.map_or(all, |percent| (all * usize::from(percent) / 100).max(1))
}

/// Returns the indexes of the failed servers that stay in the table. When many servers fail at once, the cause is more
/// likely on the director.
///
/// At most [`max_removed`] servers are removed: first those without clients, then the others in the order in which they failed.
pub(super) fn kept(
    service: &MonitoredService,
    checks: &[Option<MonitoredCheck>],
    options: &Options,
) -> BTreeSet<u32> {
    if service.is_sorry_active() {
        return BTreeSet::new();
    }
    let mut down: Vec<_> = service.servers().filter(|(.., server)| !server.health().up).collect();
    down.sort_by_key(|(.., server)| (server.serves(), server.changed()));
    // Keep only servers that have clients, so that the brake never adds a failed server to the table.
    let excess = down.iter().skip(max_removed(service, options));
    let mut kept: BTreeSet<_> = excess.filter(|(.., server)| server.serves()).map(|(id, ..)| id.rs).collect();
    if options.keeps_last_server {
        kept.extend(last_server::select(service, checks));
    }
    kept
}
