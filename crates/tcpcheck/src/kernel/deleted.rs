//! Follows the servers that have left the table, and decides when their connections must end. No I/O.
//!
//! The kernel revives the connections of a server that is added again. With `expire_nodest_conn`, it drops those of all
//! missing servers at each removal since Linux 5.9, and otherwise each one at its next packet.

use std::collections::BTreeMap;
use std::time::Duration;

use lvs_core::time::{Time, earliest};

use crate::plan::facts::EntryId;

/// How long the sysctl stays on after a removal. vrrpd must see the value to fetch the dropped connections again.
const HOLD_TIME: Duration = Duration::from_secs(3);
/// How long a script has to add a deleted server again.
const REBUILD_TIME: Duration = Duration::from_secs(6);
/// Each deletion extends the wait of the earlier ones, but only up to this time.
const MAX_REBUILD_TIME: Duration = Duration::from_secs(30);

/// The first and the last of several deletions that follow each other closely.
#[derive(Clone, Copy, Debug)]
struct Series {
    first: Time,
    last: Time,
}

impl Series {
    fn extend(series: Option<Self>, now: Time) -> Self {
        let open = series.filter(|series| now < series.last + REBUILD_TIME);
        Self { first: open.map_or(now, |series| series.first), last: now }
    }

    fn end(self) -> Time {
        (self.last + REBUILD_TIME).min(self.first + MAX_REBUILD_TIME)
    }
}

/// The missing servers that can still have connections.
#[derive(Debug, Default)]
pub(super) struct Deleted {
    /// The deletions that ipvsctl has announced.
    announced: Option<Series>,
    /// The servers that a script may add again. They wait together, because the sysctl would end the connections of all.
    waiting: Vec<EntryId>,
    noticed: Option<Series>,
    /// The servers whose connections end at their next packets, with the time at which the last one expires.
    expiring: BTreeMap<EntryId, Time>,
    /// The same for the services that the admin has deleted. Nothing flushes those, so idle ones survive if that is undone.
    retired: BTreeMap<EntryId, Time>,
    held_until: Option<Time>,
}

impl Deleted {
    /// Records that ipvsctl is about to delete something.
    pub(super) fn announce(&mut self, now: Time) {
        self.announced = Some(Series::extend(self.announced, now));
    }

    /// Returns true while the sysctl must be off, because ipvsctl may be rebuilding the table.
    pub(super) fn is_rebuilding(&self, now: Time) -> bool {
        self.announced.is_some_and(|series| now < series.end())
    }

    /// Returns true if a server is missing only because of such a rebuild.
    pub(super) fn awaits(&self, id: &EntryId, now: Time) -> bool {
        self.is_rebuilding(now) && self.waiting.binary_search(id).is_ok()
    }

    /// Records the servers that another program has deleted.
    pub(super) fn notice(&mut self, servers: Vec<EntryId>, now: Time) {
        if !servers.is_empty() {
            self.noticed = Some(Series::extend(self.noticed, now));
            self.waiting.extend(servers);
            self.waiting.sort_unstable();
        }
    }

    /// Records servers whose connections the kernel has not dropped. `end` is when the last of those expires.
    pub(super) fn expire(&mut self, servers: impl IntoIterator<Item = EntryId>, end: Time) {
        self.expiring.extend(servers.into_iter().map(|id| (id, end)));
    }

    /// Like [`Self::expire`], for the servers of a service that the daemon will not restore.
    pub(super) fn retire(&mut self, servers: impl IntoIterator<Item = EntryId>, end: Time) {
        self.retired.extend(servers.into_iter().map(|id| (id, end)));
    }

    /// Records that the kernel has dropped the connections of all missing servers.
    pub(super) fn record_flush(&mut self, now: Time) {
        self.expiring.clear();
        self.retired.clear();
        self.hold(now + HOLD_TIME);
    }

    /// Keeps the sysctl on until this time.
    pub(super) fn hold(&mut self, until: Time) {
        self.held_until = self.held_until.max(Some(until));
    }

    /// Forgets the servers that have returned. Returns those whose wait is over.
    pub(super) fn advance(&mut self, is_listed: impl Fn(&EntryId) -> bool, now: Time) -> Vec<EntryId> {
        self.waiting.retain(|id| !is_listed(id));
        self.expiring.retain(|id, end| !is_listed(id) && now < *end);
        self.retired.retain(|id, end| !is_listed(id) && now < *end);
        self.held_until.take_if(|end| *end <= now);

        let has_ended =
            self.noticed.take_if(|series| self.waiting.is_empty() || series.end() <= now).is_some();
        if has_ended { std::mem::take(&mut self.waiting) } else { Vec::new() }
    }

    /// Returns true if the sysctl must be on.
    ///
    /// A service that is only missing until the next resync does not need it, so that its connections survive.
    pub(super) fn must_end(&self, has_service: impl Fn(&EntryId) -> bool) -> bool {
        self.held_until.is_some() || !self.retired.is_empty() || self.expiring.keys().any(has_service)
    }

    pub(super) fn expiring(&self) -> impl Iterator<Item = EntryId> + Clone {
        self.expiring.keys().copied()
    }

    /// Iterates over all missing servers that may have connections.
    pub(super) fn servers(&self) -> impl Iterator<Item = EntryId> + Clone {
        self.waiting.iter().copied().chain(self.expiring()).chain(self.retired.keys().copied())
    }

    /// Returns the first time after `now` at which the sysctl may change.
    pub(super) fn deadline(&self, now: Time) -> Option<Time> {
        let [announced, noticed] = [self.announced, self.noticed].map(|series| series.map(Series::end));
        let last_expiry = self.expiring.values().chain(self.retired.values()).max().copied();
        earliest([announced.filter(|end| now < *end), noticed, self.held_until, last_expiry])
    }
}

#[cfg(test)]
mod tests {
    use lvs_core::addr::Endpoint;
    use lvs_core::ipvs::table::ServiceKey;

    use super::*;

    fn id(server: u8) -> EntryId {
        (ServiceKey::tcp([10, 0, 0, 100], 80), Endpoint::new([10, 0, 0, server], 80))
    }

    fn at(second: u64) -> Time {
        Time::ZERO + Duration::from_secs(second)
    }

    #[test]
    fn deleted_server_has_six_seconds_to_return() {
        for (returns_at, expected) in
            [(16, None), (17, Some((16, 16))), (50, Some((16, 49))), (999, Some((16, 115)))]
        {
            let (mut deleted, mut seconds_on) = (Deleted::default(), Vec::new());
            deleted.notice(vec![id(1)], at(10));
            for second in 10..200 {
                let overdue = deleted.advance(|_| second >= returns_at, at(second));
                deleted.expire(overdue, at(second + 100));
                seconds_on.extend(deleted.must_end(|_| true).then_some(second));
            }

            assert_eq!(seconds_on.first().copied().zip(seconds_on.last().copied()), expected, "{returns_at}");
            assert_eq!(deleted.deadline(at(200)), None);
        }
    }

    #[test]
    fn further_deletions_extend_the_wait_for_at_most_30_seconds() {
        let mut deleted = Deleted::default();
        for second in 0..40 {
            deleted.announce(at(second));
            assert_eq!(deleted.is_rebuilding(at(second)), second < 30, "{second}");
        }
        deleted.announce(at(50));
        assert!(deleted.is_rebuilding(at(55)) && !deleted.is_rebuilding(at(56)));

        let first_overdue = (100..200).find(|&second| {
            deleted.notice(vec![id(second as u8)], at(second));
            !deleted.advance(|_| false, at(second)).is_empty()
        });
        assert_eq!(first_overdue, Some(130));
    }

    #[test]
    fn servers_that_are_deleted_one_after_another_wait_together() {
        let mut deleted = Deleted::default();
        deleted.notice(vec![id(2)], at(0));
        deleted.notice(vec![id(3), id(1)], at(5));
        assert_eq!(deleted.advance(|_| false, at(10)), []);
        assert_eq!(Vec::from_iter(deleted.servers()), [1, 2, 3].map(id));

        assert_eq!(deleted.deadline(at(10)), Some(at(11)));
        assert_eq!(deleted.advance(|server| *server == id(2), at(11)), [1, 3].map(id));
    }

    #[test]
    fn missing_server_is_awaited_only_during_an_announced_rebuild() {
        let mut deleted = Deleted::default();
        deleted.notice(vec![id(1)], at(0));
        assert!(!deleted.awaits(&id(1), at(0)));

        deleted.announce(at(0));
        assert!(deleted.awaits(&id(1), at(5)));
        assert!(!deleted.awaits(&id(2), at(5)) && !deleted.awaits(&id(1), at(6)));
    }

    #[test]
    fn own_removal_without_a_flush_needs_the_sysctl_until_its_connections_have_expired() {
        let mut deleted = Deleted::default();
        deleted.expire([id(1)], at(100));
        for (second, is_needed) in [(0, true), (99, true), (100, false)] {
            deleted.advance(|_| false, at(second));
            assert_eq!(
                (deleted.must_end(|_| true), deleted.servers().count()),
                (is_needed, usize::from(is_needed))
            );
        }
    }

    #[test]
    fn flush_ends_the_need_after_three_seconds() {
        let mut deleted = Deleted::default();
        deleted.expire([id(1)], at(900));
        deleted.record_flush(at(10));

        assert_eq!((deleted.must_end(|_| true), deleted.deadline(at(10))), (true, Some(at(13))));
        deleted.advance(|_| false, at(13));
        assert!(!deleted.must_end(|_| true));
    }

    #[test]
    fn deleted_service_needs_the_sysctl_without_a_flush_until_it_returns() {
        let id = (ServiceKey::tcp([10, 0, 0, 9], 80), "10.0.0.1:80".parse().unwrap());
        let mut deleted = Deleted::default();
        deleted.retire([id], Time::ZERO + Duration::from_secs(900));
        assert!(deleted.must_end(|_| false));
        assert_eq!(deleted.expiring().next(), None);

        deleted.advance(|_| true, Time::ZERO);
        assert!(!deleted.must_end(|_| true));
    }
}
