//! The entries that the other directors have recently sent. They show what each one has adopted.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use lvs_core::time::Time;
use lvs_protocol::shared_drains::{Confirmation, DrainEntry, DrainPeer};
use lvs_protocol::tcpcheck::Drained;

use super::SILENCE_TIMEOUT;
use crate::drain::drain_list::DrainList;

/// Limits the memory that forged messages can use. The entries of further directors are still merged.
const MAX_DIRECTORS: usize = 16;
/// The number of servers that the status names for each director and direction.
const MAX_NAMED_SERVERS: usize = 10;

#[derive(Default)]
struct Director {
    last_message: Time,
    /// The entries with their times of arrival. One message may have only some of them.
    entries: BTreeMap<Drained, (DrainEntry, Time)>,
}

impl Director {
    fn entry(&self, server: Drained) -> Option<DrainEntry> {
        self.entries.get(&server).map(|(entry, _)| *entry)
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

    /// Forgets the directors and entries that are no longer repeated.
    pub(crate) fn expire(&mut self, now: Time) {
        self.0.retain(|_, director| now.since(director.last_message) < SILENCE_TIMEOUT);
        for director in self.0.values_mut() {
            director.entries.retain(|_, (_, received)| now.since(*received) < SILENCE_TIMEOUT);
        }
    }

    /// Returns which entries of `own` each director lacks. `live` are those that vrrpd knows, even without the option.
    pub(crate) fn confirmations(&self, own: &DrainList, live: &BTreeSet<IpAddr>) -> Vec<Confirmation> {
        let (entries, mut confirmations) = (own.shared_entries(), Vec::new());
        for address in self.addresses(live) {
            let missing = self.0.get(&address).map(|director| {
                let missing = entries.iter().filter(|entry| director.entry(entry.server) != Some(**entry));
                missing.map(|entry| entry.server).collect()
            });
            confirmations.push(Confirmation { address, missing });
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
    use std::time::Duration;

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
            let confirmations = directors.confirmations(&own, &[other].into());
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
    fn many_senders_neither_grow_the_list_nor_prompt_many_responses() {
        let mut directors = Directors::default();
        let responses =
            (0..=255).filter(|last| directors.record([10, 0, 0, *last].into(), &[], at(0))).count();
        assert_eq!((responses, directors.0.len()), (MAX_DIRECTORS, MAX_DIRECTORS));
    }
}
