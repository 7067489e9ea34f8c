//! `--reset-after`: follows the servers that leave the table, and decides when their connections must end. No I/O.
//!
//! The kernel revives the connections of a server that is added again. With `expire_nodest_conn`, it drops them at the
//! removal since Linux 5.9, and otherwise each one at its next packet.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use lvs_core::ipvs::load::Ops;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::{ServiceKey, Table};
use lvs_core::time::Time;

use super::demand::Entry;

/// How long the sysctl stays on after the kernel has dropped connections. vrrpd must see the value to fetch them again.
pub(super) const FLUSH_TIME: Duration = Duration::from_secs(3);
/// How long a script has to add a deleted server again.
const REBUILD_TIME: Duration = Duration::from_secs(6);
/// Each deletion extends the wait of the earlier ones, but only up to this time.
const MAX_REBUILD_TIME: Duration = Duration::from_secs(30);

/// What one write of the daemon deletes.
#[derive(Debug, Default)]
pub(super) struct Deletions {
    servers: BTreeSet<Entry>,
    services: BTreeSet<ServiceKey>,
    /// True if it also deletes a server only to add it again at another position.
    pub reorders: bool,
}

impl Deletions {
    pub(super) fn of(ops: &dyn Ops) -> Self {
        let mut deletions = Self::default();
        for index in 0..ops.count() {
            match ops.at(index) {
                Op::DelServer(key, endpoint) => _ = deletions.servers.insert((key, endpoint)),
                Op::DelService(key) => _ = deletions.services.insert(key),
                Op::AddServer(key, endpoint, _) => {
                    deletions.reorders |= deletions.servers.remove(&(key, endpoint));
                }
                _ => {}
            }
        }
        deletions
    }

    pub(super) fn is_empty(&self) -> bool {
        self.servers.is_empty() && self.services.is_empty()
    }

    fn contains(&self, entry: &Entry) -> bool {
        self.servers.contains(entry) || self.services.contains(&entry.0)
    }
}

/// The removed servers that can still have connections.
#[derive(Debug, Default)]
pub(super) struct Orphans {
    /// The servers that had a weight or connections at the last observation.
    in_use: BTreeSet<Entry>,
    /// The servers that another program has deleted and may add again, with the time at which each was missed.
    waiting: BTreeMap<Entry, Time>,
    /// The servers whose connections end at their next packets, with the time at which the last one expires.
    expiring: BTreeMap<Entry, Time>,
    /// The sysctl stays on until then, even if the servers return.
    held_until: Option<Time>,
}

impl Orphans {
    /// Continues with the [servers](Self::servers) of the previous daemon. Those that are missing count as just deleted.
    pub(super) fn resume(servers: impl IntoIterator<Item = Entry>) -> Self {
        Self { in_use: servers.into_iter().collect(), ..Self::default() }
    }

    /// Iterates over the servers that may have connections, whether they are in the table or not.
    pub(super) fn servers(&self) -> impl Iterator<Item = &Entry> + Clone {
        self.in_use.iter().chain(self.waiting.keys()).chain(self.expiring.keys())
    }

    /// Returns true if `expire_nodest_conn` must be on.
    pub(super) fn must_end(&self) -> bool {
        self.held_until.is_some() || !self.expiring.is_empty()
    }

    /// Returns when [`Self::observe`] should run next.
    pub(super) fn deadline(&self) -> Option<Time> {
        let last_expiry = self.expiring.values().max().copied();
        [self.held_until, self.end_of_wait(), last_expiry].into_iter().flatten().min()
    }

    /// Keeps the sysctl on until this time.
    pub(super) fn hold(&mut self, until: Time) {
        self.held_until = self.held_until.max(Some(until));
    }

    /// Records the daemon's own deletions. `lifetime` is `None` if the kernel drops their connections at once.
    pub(super) fn record(&mut self, deletions: &Deletions, lifetime: Option<Duration>, now: Time) {
        self.hold(now + FLUSH_TIME);

        let deleted: Vec<Entry> =
            self.in_use.iter().copied().filter(|entry| deletions.contains(entry)).collect();
        for entry in deleted {
            self.in_use.remove(&entry);
            if let Some(lifetime) = lifetime {
                self.expiring.insert(entry, now + lifetime);
            }
        }
    }

    /// Compares the kernel's `table` with the previous one. `busy` are its servers that have connections despite weight 0.
    /// `lifetime` is the longest timeout of a connection.
    pub(super) fn observe(
        &mut self,
        table: &Table,
        busy: impl Iterator<Item = Entry>,
        lifetime: Duration,
        now: Time,
    ) {
        let is_missing = |(key, endpoint): &Entry| {
            table.services.get(key).is_none_or(|service| !service.servers.contains_key(endpoint))
        };
        self.waiting.retain(|entry, _| is_missing(entry));
        self.expiring.retain(|entry, until| is_missing(entry) && now < *until);
        self.held_until.take_if(|until| *until <= now);

        let in_use = with_weight(table).chain(busy).collect();
        for entry in std::mem::replace(&mut self.in_use, in_use) {
            if is_missing(&entry) {
                self.waiting.insert(entry, now);
            }
        }

        if self.end_of_wait().is_some_and(|end| end <= now) {
            for entry in std::mem::take(&mut self.waiting).into_keys() {
                self.expiring.insert(entry, now + lifetime);
            }
        }
    }

    /// The servers wait together, because the sysctl would end the connections of all.
    fn end_of_wait(&self) -> Option<Time> {
        let (first, last) = (self.waiting.values().min()?, self.waiting.values().max()?);
        Some((*last + REBUILD_TIME).min(*first + MAX_REBUILD_TIME))
    }
}

fn with_weight(table: &Table) -> impl Iterator<Item = Entry> {
    table.services.iter().flat_map(|(key, service)| {
        let serving = service.servers.iter().filter(|(_, server)| server.weight > 0);
        serving.map(|(endpoint, _)| (*key, *endpoint))
    })
}

#[cfg(test)]
mod tests;
