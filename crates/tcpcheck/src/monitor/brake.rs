//! Decides which failed servers stay in the table: those beyond the limit of `--brake`, and with `--rules` the last one.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::{MonitoredCheck, MonitoredService};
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
        kept.extend(last_server(service, checks));
    }
    kept
}

/// Returns the failed server that stays because no other can take its clients. The check may be wrong, and an empty service
/// would certainly refuse them.
///
/// A kept server outlasts a graceful drain, since nothing could add it back afterwards. A new server replaces it only after
/// passing its checks.
fn last_server(service: &MonitoredService, checks: &[Option<MonitoredCheck>]) -> Option<u32> {
    let mut failed = Vec::new();
    for (id, config, server) in service.servers() {
        let health = server.health();
        if *config.weight == 0 || health.removed || (health.drained && (health.up || !health.kept)) {
            continue;
        }
        let mut own = server.checks().flat_map(|number| &checks[number as usize]);
        if health.up && (!service.has_kept_server() || own.all(|check| check.passed > 0)) {
            return None;
        }
        if !health.up && server.serves() {
            // Prefer the server that has been kept the longest, so that the choice is stable, and else the last to fail.
            let kept_since = health.kept.then_some(Reverse((server.changed(), id.rs)));
            failed.push((!health.drained, kept_since, server.changed(), id.rs));
        }
    }
    failed.into_iter().max().map(|(.., rs)| rs)
}
