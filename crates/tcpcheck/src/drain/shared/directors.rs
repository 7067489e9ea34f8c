//! The entries that the other directors have recently sent. They show what each one has adopted.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use lvs_core::time::Time;
use lvs_protocol::shared_drains::{Confirmation, DrainEntry, DrainPeer, DrainState, MAX_ENTRIES_PER_MESSAGE};
use lvs_protocol::tcpcheck::Drained;

use super::SILENCE_TIMEOUT;
use crate::drain::drain_list::DrainList;

/// Limits the memory that forged messages can use. The entries of further directors are still merged.
const MAX_DIRECTORS: usize = 16;
/// The number of servers that the status names for each director and direction.
const MAX_NAMED_SERVERS: usize = 10;
/// As many servers as one command can evacuate.
const MAX_FOREIGN_ENTRIES: usize = 2 * MAX_ENTRIES_PER_MESSAGE;
/// A director repeats its entries every 2 s.
const OVERDUE_AFTER: Duration = Duration::from_secs(3);

#[derive(Default)]
struct Director {
    last_message: Time,
    /// The entries with their times of arrival. One message may have only some of them.
    entries: BTreeMap<Drained, (DrainEntry, Time)>,
    /// Its newest drains of servers that this director lacks.
    foreign: BTreeMap<Drained, (DrainEntry, Time)>,
}

impl Director {
    fn entry(&self, server: Drained) -> Option<DrainEntry> {
        self.entries.get(&server).map(|(entry, _)| *entry)
    }

    /// Returns true if it repeats this entry. A server that it has no entry for is as good as resumed.
    fn confirms(&self, entry: &DrainEntry) -> bool {
        self.entry(entry.server).map_or(entry.state == DrainState::default(), |theirs| theirs == *entry)
    }

    fn drains(&self, server: Drained) -> bool {
        let has_mode = |selection| self.entry(selection).is_some_and(|entry| entry.state.mode.is_some());
        has_mode(server) || has_mode(Drained::Host(server.address()))
    }
}

/// The live directors that share their drains.
#[derive(Default)]
pub(crate) struct Directors(BTreeMap<IpAddr, Director>);

impl Directors {
    /// Records a message. Returns true if its sender was unknown or silent, and so may lack this director's entries.
    pub(crate) fn record(&mut self, address: IpAddr, entries: &[DrainEntry], now: Time) -> bool {
        let is_new =
            self.0.get(&address).is_none_or(|known| now.since(known.last_message) >= SILENCE_TIMEOUT);
        if is_new {
            self.expire(now);
            if self.0.len() >= MAX_DIRECTORS {
                return false;
            }
        }

        let director = self.0.entry(address).or_default();
        director.last_message = now;
        director.entries.extend(entries.iter().map(|entry| (entry.server, (*entry, now))));
        is_new
    }

    /// Records a known director's drains of servers that this one lacks. Returns true if one of them is news.
    pub(crate) fn record_foreign(&mut self, address: IpAddr, entries: &[DrainEntry], now: Time) -> bool {
        let Some(Director { entries: shared, foreign, .. }) = self.0.get_mut(&address) else { return false };
        let mut news = Vec::new();
        for entry in entries {
            // This director has had the entry and dropped it, as when a host name moves. If the other one did the same,
            // each would repeat the other's repetition forever.
            if let Some((_, received)) = shared.get_mut(&entry.server).filter(|(known, _)| known == entry) {
                *received = now;
                continue;
            }
            // A resume matters only to replace the drain that this director has repeated.
            if entry.state.mode.is_none() && !foreign.contains_key(&entry.server) {
                continue;
            }
            if foreign.insert(entry.server, (*entry, now)).is_none_or(|(old, _)| old != *entry) {
                news.push(entry.server);
            }
        }

        while foreign.len() > MAX_FOREIGN_ENTRIES {
            let oldest = foreign.values().map(|(entry, _)| (entry.stamp, entry.server)).min();
            foreign.retain(|server, (entry, _)| Some((entry.stamp, *server)) != oldest);
        }
        news.iter().any(|server| foreign.contains_key(server))
    }

    /// Returns the drains of servers that this director lacks. It repeats them without adopting them, so that their
    /// commands learn that those servers get no clients from here.
    pub(crate) fn foreign_drains(&self) -> Vec<DrainEntry> {
        let all = self.0.values().flat_map(|director| director.foreign.values());
        let mut entries: Vec<_> = all.map(|(entry, _)| *entry).collect();
        entries.sort_by(|one, next| next.cmp(one));
        entries.dedup_by_key(|entry| entry.server);
        entries
    }

    /// Returns the newest entry that another director has for a server.
    pub(crate) fn latest(&self, server: Drained) -> Option<DrainEntry> {
        self.0.values().filter_map(|director| director.entry(server)).max()
    }

    /// Returns the servers whose evacuation another director has finished, and which `own` has not adopted.
    pub(crate) fn declined_evacuations(&self, own: &DrainList) -> BTreeSet<Drained> {
        let mut servers = BTreeSet::new();
        for (entry, _) in self.0.values().flat_map(|director| director.entries.values()) {
            if entry.state.is_evacuated && Some(*entry) > own.shared_entry(entry.server) {
                servers.insert(entry.server);
            }
        }
        servers
    }

    /// Forgets the directors and entries that are no longer repeated.
    pub(crate) fn expire(&mut self, now: Time) {
        self.0.retain(|_, director| now.since(director.last_message) < SILENCE_TIMEOUT);
        for director in self.0.values_mut() {
            director.entries.retain(|_, (_, received)| now.since(*received) < SILENCE_TIMEOUT);
            director.foreign.retain(|_, (_, received)| now.since(*received) < SILENCE_TIMEOUT);
        }
    }

    /// Returns which entries of `own` each director lacks. `live` are those that vrrpd knows, even without the option.
    pub(crate) fn confirmations(
        &self,
        own: &DrainList,
        live: &BTreeSet<IpAddr>,
        now: Time,
    ) -> Vec<Confirmation> {
        let (entries, mut confirmations) = (own.shared_entries(), Vec::new());
        for address in self.addresses(live) {
            let mut confirmation = Confirmation { address, missing: None, is_overdue: false };
            if let Some(director) = self.0.get(&address) {
                let missing = entries.iter().filter(|entry| !director.confirms(entry));
                confirmation.missing = Some(missing.map(|entry| entry.server).collect());
                confirmation.is_overdue = now.since(director.last_message) >= OVERDUE_AFTER;
            }
            confirmations.push(confirmation);
        }
        confirmations
    }

    /// Names the drains in which each director differs from `own`. Only those of configured servers count.
    pub(crate) fn compare(
        &self,
        own: &DrainList,
        live: &BTreeSet<IpAddr>,
        is_configured: impl Fn(Drained) -> bool,
    ) -> Vec<DrainPeer> {
        let name = |servers: &mut dyn Iterator<Item = Drained>| {
            let configured = servers.filter(|server| is_configured(*server));
            configured.take(MAX_NAMED_SERVERS).map(|server| server.to_string()).collect()
        };

        let mut peers = Vec::new();
        for address in self.addresses(live) {
            let mut peer = DrainPeer {
                address,
                shares_drains: false,
                drained_only_here: Vec::new(),
                drained_only_there: Vec::new(),
            };
            if let Some(director) = self.0.get(&address) {
                let theirs = director.entries.values().filter(|(entry, _)| entry.state.mode.is_some());
                peer.shares_drains = true;
                peer.drained_only_here = name(&mut own.entries().filter(|server| !director.drains(*server)));
                peer.drained_only_there =
                    name(&mut theirs.map(|(entry, _)| entry.server).filter(|server| !own.covers(*server)));
            }
            peers.push(peer);
        }
        peers
    }

    fn addresses(&self, live: &BTreeSet<IpAddr>) -> BTreeSet<IpAddr> {
        self.0.keys().chain(live).copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Time {
        Time::ZERO + Duration::from_secs(seconds)
    }

    #[test]
    fn director_confirms_only_what_it_keeps_repeating() {
        let (sharing, other) = (IpAddr::from([10, 0, 0, 101]), IpAddr::from([10, 0, 0, 102]));
        let own = DrainList::parse("10.0.0.1\n10.0.0.2:80\n").0;
        let theirs = DrainList::parse("10.0.0.1\n10.0.0.3\n").0.shared_entries();
        let mut directors = Directors::default();
        let missing = |directors: &Directors| -> Vec<_> {
            let confirmations = directors.confirmations(&own, &[other].into(), at(0));
            confirmations.iter().map(|confirmation| confirmation.missing.as_ref().map(Vec::len)).collect()
        };

        assert!(directors.record(sharing, &theirs, at(0)));
        assert_eq!(missing(&directors), [Some(1), None]);
        assert_eq!(
            directors.compare(&own, &BTreeSet::new(), |_| true)[0].describe_differences(),
            ["10.0.0.2:80 is drained here, but not on 10.0.0.101", "10.0.0.3 is drained only on 10.0.0.101"]
        );

        assert!(!directors.record(sharing, &[], at(6)));
        directors.expire(at(7));
        assert_eq!(missing(&directors), [Some(2), None]);
        directors.expire(at(13));
        assert_eq!(missing(&directors), [None]);
    }

    #[test]
    fn drain_of_an_unknown_server_is_repeated_only_while_it_arrives() {
        let (sender, mut directors) = (IpAddr::from([10, 0, 0, 101]), Directors::default());
        let drains = DrainList::parse("10.0.0.1\n").0.shared_entries();
        let resumes = [DrainEntry { stamp: 1, state: DrainState::default(), ..drains[0] }];
        directors.record(sender, &[], at(0));

        assert!(directors.record_foreign(sender, &drains, at(0)));
        assert!(!directors.record_foreign(sender, &drains, at(1)));
        assert_eq!(directors.foreign_drains(), drains);
        directors.record_foreign(sender, &resumes, at(2));
        assert_eq!(directors.foreign_drains(), resumes);

        directors.record(sender, &[], at(6));
        directors.expire(at(10));
        assert!(!directors.record_foreign(sender, &resumes, at(10)));
        assert_eq!(directors.foreign_drains(), []);
    }

    #[test]
    fn dropped_drain_is_not_repeated() {
        let (sender, mut directors) = (IpAddr::from([10, 0, 0, 101]), Directors::default());
        let drains = DrainList::parse("10.0.0.1\n").0.shared_entries();
        directors.record(sender, &drains, at(0));

        for seconds in (2..30).step_by(2) {
            directors.expire(at(seconds));
            directors.record(sender, &[], at(seconds));
            directors.record_foreign(sender, &drains, at(seconds));
            assert_eq!(directors.foreign_drains(), [], "at {seconds} s");
        }
    }

    #[test]
    fn many_senders_neither_grow_the_list_nor_prompt_many_responses() {
        let mut directors = Directors::default();
        let responses =
            (0..=255).filter(|last| directors.record([10, 0, 0, *last].into(), &[], at(0))).count();
        assert_eq!((responses, directors.0.len()), (MAX_DIRECTORS, MAX_DIRECTORS));
    }
}
