//! Finds the servers that lack the VIP although their probe has never passed.
//!
//! A firewall fails that probe too, so only the clients can tell: none of their connections completes. A wrong verdict would
//! keep a healthy server out, so a crash of its application and a SYN flood must both be ruled out.

use std::collections::HashMap;
use std::time::Duration;

use lvs_core::time::Time;
use lvs_protocol::tcpcheck::Connections;

use super::half_open::HalfOpen;
use crate::config::build_checks::ServerId;
use crate::monitor::Monitor;

/// Fewer half-open connections may come from one broken client.
const MIN_CONNECTIONS: u32 = 3;
const REVIEW_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct MissingVips {
    /// Since when all connections of each such server have been half-open.
    stalled: HashMap<ServerId, Time>,
    next_review: Time,
}

/// Returns true if a server has had several clients, and none of them has closed a connection.
pub(super) fn may_be_stalled(seen: Connections) -> bool {
    seen.active >= MIN_CONNECTIONS && seen.inactive == 0
}

impl MissingVips {
    /// Returns those of the `candidates` whose probe must count. `seen` has the counters of all servers, and `read` lists
    /// the half-open connections unless the kernel's table is too large.
    pub(super) fn review(
        &mut self,
        candidates: &[ServerId],
        seen: &[Vec<Connections>],
        monitor: &Monitor,
        read: impl FnOnce() -> Option<HalfOpen>,
        now: Time,
    ) -> Vec<ServerId> {
        if candidates.is_empty() {
            self.stalled.clear();
        }
        if candidates.is_empty() || now < self.next_review {
            return Vec::new();
        }
        self.next_review = now + REVIEW_INTERVAL;

        let table = read();
        let has_client = |id: ServerId| {
            let Connections { active, inactive } = seen[id.vs as usize][id.rs as usize];
            inactive > 0 || table.as_ref().is_some_and(|table| active > table.all(monitor.endpoint(id)))
        };
        let (before, mut found) = (std::mem::take(&mut self.stalled), Vec::new());
        for &id in candidates.iter().filter(|id| !has_client(**id)) {
            let mut others = monitor.services()[id.vs as usize].servers().map(|(other, ..)| other);
            if !others.any(has_client) {
                continue;
            }

            let since = before.get(&id).copied().unwrap_or(now);
            let is_recent = table.as_ref().is_none_or(|table| table.recent(monitor.endpoint(id).addr) > 0);
            if is_recent && monitor.checks_of(id).all(|check| check.state.has_passed_since(since)) {
                found.push(id);
            }
            self.stalled.insert(id, since);
        }
        found
    }
}
