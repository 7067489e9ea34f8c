//! Remembers the checksums of the other directors, and since when they differ from this host's.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use lvs_core::time::Time;
use lvs_protocol::checksums::{Checksums, Part};
use lvs_protocol::vrrpd::{Agreement, OtherDirector, round};

/// A director is unknown after three lost messages.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(7);
/// A silent director is listed for this long. It may have been replaced by one with another address.
const RETENTION: Duration = Duration::from_secs(600);
/// Limits the memory that forged messages can use.
const MAX_DIRECTORS: usize = 16;

/// Why a director cannot be compared with this one.
#[derive(Clone, Copy, Debug, thiserror::Error)]
enum Unknown {
    #[error("it sends no checksums: it is down or unreachable, runs an older release, or does not take part")]
    Silent,
    #[error("its tcpcheck is stopped, hangs or is an older release")]
    NoRemoteChecksums,
    #[error("this host's tcpcheck is stopped, hangs or is an older release")]
    NoLocalChecksums,
}

struct Director {
    checksums: Option<Checksums>,
    last_message: Time,
    different_since: Option<Time>,
}

impl Director {
    fn is_silent(&self, now: Time) -> bool {
        now.since(self.last_message) >= SILENCE_TIMEOUT
    }

    fn differences(&self, own: Option<Checksums>, now: Time) -> Result<Vec<Part>, Unknown> {
        if self.is_silent(now) {
            return Err(Unknown::Silent);
        }
        let theirs = self.checksums.ok_or(Unknown::NoRemoteChecksums)?;
        Ok(own.ok_or(Unknown::NoLocalChecksums)?.differences(&theirs))
    }

    fn compare(&mut self, own: Option<Checksums>, now: Time) {
        let differs = self.differences(own, now).is_ok_and(|parts| !parts.is_empty());
        self.different_since = differs.then(|| self.different_since.unwrap_or(now));
    }

    fn status(&self, address: IpAddr, own: Option<Checksums>, now: Time) -> OtherDirector {
        let seconds_since = |then| round(now.since(then).as_secs_f64());
        let status = OtherDirector { age: Some(seconds_since(self.last_message)), ..silent(address) };
        match self.differences(own, now) {
            Err(why) => OtherDirector { reason: Some(why.to_string()), ..status },
            Ok(parts) if parts.is_empty() => {
                OtherDirector { state: Agreement::Equal, reason: None, ..status }
            }
            Ok(differences) => {
                let different_for = Some(seconds_since(self.different_since.unwrap_or(now)));
                OtherDirector {
                    state: Agreement::Different,
                    differences,
                    different_for,
                    reason: None,
                    ..status
                }
            }
        }
    }
}

fn silent(address: IpAddr) -> OtherDirector {
    OtherDirector {
        address,
        state: Agreement::Unknown,
        differences: Vec::new(),
        different_for: None,
        reason: Some(Unknown::Silent.to_string()),
        age: None,
    }
}

/// The directors that have recently sent a message.
#[derive(Default)]
pub(super) struct Directors {
    /// This host's checksums at the last review.
    own: Option<Checksums>,
    others: BTreeMap<IpAddr, Director>,
}

impl Directors {
    /// Records a director's message. While the list is full of others that keep sending, a new one is ignored.
    pub(super) fn record(&mut self, address: IpAddr, checksums: Option<Checksums>, now: Time) {
        let has_room =
            |others: &BTreeMap<_, _>| others.len() < MAX_DIRECTORS || others.contains_key(&address);
        if !has_room(&self.others) {
            self.others.retain(|_, director| !director.is_silent(now));
        }
        if has_room(&self.others) {
            let different_since = self.others.get(&address).and_then(|known| known.different_since);
            let mut director = Director { checksums, last_message: now, different_since };
            director.compare(self.own, now);
            self.others.insert(address, director);
        }
    }

    /// Compares all directors with this host's current checksums, and forgets those that have long been silent.
    pub(super) fn review(&mut self, own: Option<Checksums>, now: Time) {
        self.own = own;
        self.others.retain(|_, director| now.since(director.last_message) < RETENTION);
        for director in self.others.values_mut() {
            director.compare(own, now);
        }
    }

    /// Returns the directors in the order of their addresses. The `expected` ones are listed even without a message.
    pub(super) fn status(
        &self,
        own: Option<Checksums>,
        expected: &[IpAddr],
        now: Time,
    ) -> Vec<OtherDirector> {
        let mut all: BTreeMap<_, _> = expected.iter().map(|address| (*address, silent(*address))).collect();
        for (address, director) in &self.others {
            all.insert(*address, director.status(*address, own, now));
        }
        all.into_values().collect()
    }
}

#[cfg(test)]
mod tests {
    use lvs_protocol::checksums::Checksum;

    use super::*;

    fn at(seconds: u64) -> Time {
        Time::ZERO + Duration::from_secs(seconds)
    }

    fn checksums(table: u8, drains: u8) -> Checksums {
        let [table, drains, check_options] = [table, drains, 0].map(|byte| Checksum([byte; 8]));
        Checksums { table, drains, check_options }
    }

    #[test]
    fn difference_lasts_until_the_directors_are_equal_or_unknown() {
        let (own, mut directors) = (Some(checksums(0, 0)), Directors::default());
        for (seconds, message, state, different_for) in [
            (0, Some(Some(checksums(1, 0))), Agreement::Different, Some(0.0)),
            (2, Some(Some(checksums(0, 1))), Agreement::Different, Some(2.0)),
            (8, None, Agreement::Different, Some(8.0)),
            (9, None, Agreement::Unknown, None),
            (10, Some(Some(checksums(0, 1))), Agreement::Different, Some(0.0)),
            (12, Some(own), Agreement::Equal, None),
            (14, Some(Some(checksums(1, 1))), Agreement::Different, Some(0.0)),
            (16, Some(None), Agreement::Unknown, None),
        ] {
            directors.review(own, at(seconds));
            if let Some(theirs) = message {
                directors.record([10, 0, 0, 2].into(), theirs, at(seconds));
            }
            let status = directors.status(own, &[], at(seconds)).remove(0);
            assert_eq!((status.state, status.different_for), (state, different_for), "at {seconds}");
        }
        directors.review(own, at(16) + RETENTION);
        assert_eq!(directors.status(own, &[], at(16) + RETENTION), []);
    }

    #[test]
    fn many_senders_neither_grow_the_list_nor_displace_a_director_that_keeps_sending() {
        let (real, mut directors) = (IpAddr::from([10, 0, 1, 1]), Directors::default());
        for second in 0..30 {
            directors.record(real, None, at(second.into()));
            for last in 0..=255 {
                directors.record([192, 0, second, last].into(), None, at(second.into()));
            }
            assert_eq!(directors.others.len(), MAX_DIRECTORS);
            assert!(directors.others.contains_key(&real));
        }
    }
}
