//! Remembers the checksums of the other directors, and since when they differ from this host's.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::time::Duration;

use lvs_core::addr::Prefix;
use lvs_core::time::Time;
use lvs_protocol::checksums::{Checksums, Part};
use lvs_protocol::vrrpd::{Agreement, OtherDirector, round};

use super::vips::{self, InstanceVips};
use crate::instance::OwnerId;

/// A director is unknown after three lost messages.
pub(super) const SILENCE_TIMEOUT: Duration = Duration::from_secs(7);
/// A silent director is listed for this long. It may have been replaced by one with another address.
const RETENTION: Duration = Duration::from_secs(600);
/// Limits the memory that forged messages can use.
pub(super) const MAX_DIRECTORS: usize = 16;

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

/// All checksums of a director.
#[derive(Clone, Default)]
pub(super) struct Summary {
    /// `None` while the director's tcpcheck publishes none.
    pub(super) checksums: Option<Checksums>,
    /// Its VIPs, by the corresponding instance of this host.
    pub(super) vips: BTreeMap<OwnerId, InstanceVips>,
    /// Only for another director: whether it could serve each of those instances.
    pub(super) serving: BTreeMap<OwnerId, bool>,
    /// Only for this host: the interfaces of its instances, by name.
    pub(super) interfaces: BTreeMap<String, Interface>,
}

/// An interface of this host on which VRRP runs.
#[derive(Clone, Default)]
pub(super) struct Interface {
    pub(super) instances: Vec<OwnerId>,
    /// The subnets of its addresses, and of its instances' VIPs.
    pub(super) subnets: Vec<Prefix>,
}

#[derive(Default)]
struct Director {
    checksums: Option<Checksums>,
    /// The VIPs with their times of arrival. One message may cover only some of the instances.
    vips: BTreeMap<OwnerId, (InstanceVips, Time)>,
    /// The first and the latest of the consecutive messages by which it could serve each instance.
    serving: BTreeMap<OwnerId, RangeInclusive<Time>>,
    last_message: Time,
    different_since: Option<Time>,
}

impl Director {
    fn is_silent(&self, now: Time) -> bool {
        now.since(self.last_message) >= SILENCE_TIMEOUT
    }

    fn differences(&self, own: &Summary, now: Time) -> Result<Vec<Part>, Unknown> {
        if self.is_silent(now) {
            return Err(Unknown::Silent);
        }
        let theirs = self.checksums.ok_or(Unknown::NoRemoteChecksums)?;
        let mut parts = own.checksums.ok_or(Unknown::NoLocalChecksums)?.differences(&theirs);
        if self.shared_instances(own).any(|(ours, theirs)| ours.checksum != theirs.checksum) {
            parts.push(Part::Vips);
        }
        Ok(parts)
    }

    /// Iterates over this host's and the director's VIPs for each instance that both have.
    fn shared_instances<'a>(
        &'a self,
        own: &'a Summary,
    ) -> impl Iterator<Item = (&'a InstanceVips, &'a InstanceVips)> {
        self.vips.iter().filter_map(|(id, (theirs, _))| Some((own.vips.get(id)?, theirs)))
    }

    /// Returns those of this host's VIPs that the director is proven to lack. Each interface has messages of its own, so the
    /// director may have any VIP in the subnets of an interface on which none arrives.
    fn missing_vips(&self, own: &Summary) -> Vec<IpAddr> {
        let mut missing = vips::missing(&Vec::from_iter(self.shared_instances(own)));
        for Interface { instances, subnets } in own.interfaces.values() {
            if !instances.iter().any(|id| self.vips.contains_key(id)) {
                missing.retain(|vip| !subnets.iter().any(|subnet| subnet.contains(*vip)));
            }
        }
        missing
    }

    fn compare(&mut self, own: &Summary, now: Time) {
        let differs = self.differences(own, now).is_ok_and(|parts| !parts.is_empty());
        self.different_since = differs.then(|| self.different_since.unwrap_or(now));
    }

    fn status(&self, address: IpAddr, own: &Summary, now: Time) -> OtherDirector {
        let seconds_since = |then| round(now.since(then).as_secs_f64());
        let status = OtherDirector {
            age: Some(seconds_since(self.last_message)),
            missing_vips: self.missing_vips(own),
            ..silent(address)
        };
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
        missing_vips: Vec::new(),
        reason: Some(Unknown::Silent.to_string()),
        age: None,
    }
}

/// The directors that have recently sent a message.
#[derive(Default)]
pub(super) struct Directors {
    /// This host's checksums at the last review.
    own: Summary,
    others: BTreeMap<IpAddr, Director>,
}

impl Directors {
    /// Records a director's message. While the list is full of others that keep sending, a new one is ignored.
    pub(super) fn record(&mut self, address: IpAddr, theirs: Summary, now: Time) {
        let has_room =
            |others: &BTreeMap<_, _>| others.len() < MAX_DIRECTORS || others.contains_key(&address);
        if !has_room(&self.others) {
            self.others.retain(|_, director| !director.is_silent(now));
        }
        if has_room(&self.others) {
            let director = self.others.entry(address).or_default();
            for (id, is_serving) in theirs.serving {
                let earlier = director.serving.remove(&id).filter(|_| !director.is_silent(now));
                let first = earlier.map_or(now, |reports| *reports.start());
                director.serving.extend(is_serving.then_some((id, first..=now)));
            }
            (director.checksums, director.last_message) = (theirs.checksums, now);
            for (id, vips) in theirs.vips {
                director.vips.insert(id, (vips, now));
            }
            director.compare(&self.own, now);
        }
    }

    /// Returns the longest run of messages by which a live director could serve an instance.
    pub(super) fn serving(&self, instance: OwnerId, now: Time) -> Option<RangeInclusive<Time>> {
        let reports = self.others.values().filter_map(|director| director.serving.get(&instance));
        reports.filter(|run| now.since(*run.end()) < SILENCE_TIMEOUT).min_by_key(|run| *run.start()).cloned()
    }

    /// Compares all directors with this host's current checksums, and forgets those that have long been silent.
    pub(super) fn review(&mut self, own: Summary, now: Time) {
        self.own = own;
        self.others.retain(|_, director| now.since(director.last_message) < RETENTION);
        for director in self.others.values_mut() {
            director.vips.retain(|_, (_, received)| now.since(*received) < SILENCE_TIMEOUT);
            director.compare(&self.own, now);
        }
    }

    /// Iterates over the directors whose messages arrive.
    pub(super) fn live(&self, now: Time) -> impl Iterator<Item = IpAddr> {
        self.others.iter().filter(move |(_, director)| !director.is_silent(now)).map(|(address, _)| *address)
    }

    /// Returns the directors in the order of their addresses. The `expected` ones are listed even without a message.
    pub(super) fn status(&self, own: &Summary, expected: &[IpAddr], now: Time) -> Vec<OtherDirector> {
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

    fn summary(checksums: Option<Checksums>) -> Summary {
        Summary { checksums, ..Summary::default() }
    }

    #[test]
    fn vips_differ_only_while_the_other_director_sends_them() {
        let without_vips = summary(Some(checksums(0, 0)));
        let with_vips = |last: u8| {
            let vips = InstanceVips::new(vec![[10, 0, 0, last].into()]);
            Summary { vips: [(OwnerId::STATIC, vips)].into(), ..without_vips.clone() }
        };
        let (own, mut directors) = (with_vips(8), Directors::default());
        for (seconds, theirs, expected) in [
            (0, without_vips.clone(), vec![]),
            (2, with_vips(8), vec![]),
            (4, with_vips(9), vec![Part::Vips]),
            (6, without_vips.clone(), vec![Part::Vips]),
            (12, without_vips.clone(), vec![]),
        ] {
            directors.review(own.clone(), at(seconds));
            directors.record([10, 0, 0, 2].into(), theirs, at(seconds));
            assert_eq!(directors.status(&own, &[], at(seconds))[0].differences, expected, "at {seconds}");
        }
    }

    #[test]
    fn vip_is_missing_only_if_no_interface_can_have_it() {
        let address = |last: u8| IpAddr::from([10, 0, 0, last]);
        let instance =
            |id: OwnerId, lasts: &[u8]| (id, InstanceVips::new(lasts.iter().copied().map(address).collect()));
        let (first, second) = (OwnerId::STATIC, OwnerId::next());
        let interface = |name: &str, id, subnet: &str| {
            (name.to_owned(), Interface { instances: vec![id], subnets: vec![subnet.parse().unwrap()] })
        };
        let own = Summary {
            serving: BTreeMap::new(),
            vips: [instance(first, &[1, 2, 200]), instance(second, &[3])].into(),
            interfaces: [interface("eth0", first, "10.0.0.0/24"), interface("eth1", second, "10.0.0.0/25")]
                .into(),
            checksums: None,
        };
        let mut directors = Directors::default();
        for (message, expected) in [
            (instance(first, &[1]), vec![address(200)]),
            (instance(second, &[3]), vec![address(2), address(200)]),
            (instance(second, &[3, 2, 200]), vec![]),
        ] {
            directors.record(address(9), Summary { vips: [message].into(), ..Summary::default() }, at(0));
            assert_eq!(directors.status(&own, &[], at(0))[0].missing_vips, expected);
        }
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
            directors.review(summary(own), at(seconds));
            if let Some(theirs) = message {
                directors.record([10, 0, 0, 2].into(), summary(theirs), at(seconds));
            }
            let status = directors.status(&summary(own), &[], at(seconds)).remove(0);
            assert_eq!((status.state, status.different_for), (state, different_for), "at {seconds}");
        }
        directors.review(summary(own), at(16) + RETENTION);
        assert_eq!(directors.status(&summary(own), &[], at(16) + RETENTION), []);
    }

    #[test]
    fn many_senders_neither_grow_the_list_nor_displace_a_director_that_keeps_sending() {
        let (real, mut directors) = (IpAddr::from([10, 0, 1, 1]), Directors::default());
        for second in 0..30 {
            directors.record(real, summary(None), at(second.into()));
            for last in 0..=255 {
                directors.record([192, 0, second, last].into(), summary(None), at(second.into()));
            }
            assert_eq!(directors.others.len(), MAX_DIRECTORS);
            assert!(directors.others.contains_key(&real));
        }
    }
}
