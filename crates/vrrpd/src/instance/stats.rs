//! Counters, known peers and state history of one instance, in bounded memory.

use std::collections::VecDeque;
use std::net::IpAddr;

use lvs_core::rate_limit::RateLimiter;
use lvs_core::time::Time;
use lvs_protocol::vrrpd::Counters;

use crate::protocol::event::State;
use crate::protocol::transition_reason::Cause;
use crate::protocol::validate::{Advert, Reject};

/// Limits the peer list, because any host on the LAN can send advertisements.
const MAX_PEERS: usize = 16;
const MAX_HISTORY: usize = 16;

/// The statistics of one instance, and the rate limits of its log messages.
#[derive(Clone, Debug, Default)]
pub struct Stats {
    /// The packet and event counters.
    pub counters: Counters,
    /// The number of rejected packets, indexed by [`Reject::kind`].
    pub rejected: [u64; Reject::KINDS.len()],
    /// Senders of accepted advertisements.
    pub peers: Vec<PeerStats>,
    /// The most recent state changes, oldest first.
    pub history: VecDeque<Transition>,
    /// Log rate limits, keyed by [`Reject::kind`] or by a constant such as [`SEND_ERROR`]. Most instances need at most one.
    log_limits: Vec<(usize, RateLimiter)>,
}

/// The first of the log rate limit keys that are not rejection reasons. They are numbered after those of
/// [`Reject::kind`].
const OTHER_VIPS: usize = Reject::KINDS.len();
const LOWER_MASTER: usize = OTHER_VIPS + 1;
const SEND_ERROR: usize = OTHER_VIPS + 2;
const RESTORED: usize = OTHER_VIPS + 3;
const CHECKSUM: usize = OTHER_VIPS + 4;
const CLOCK_SKEW: usize = OTHER_VIPS + 5;

/// A router from which advertisements were accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerStats {
    /// The peer's source address.
    pub addr: IpAddr,
    /// The priority in the peer's last advertisement.
    pub priority: u8,
    /// The arrival time of the peer's last advertisement.
    pub at: Time,
    /// The number of advertisements accepted from the peer.
    pub adverts: u64,
    /// True if the peer uses the other VRRPv3 checksum for IPv4.
    pub other_checksum: bool,
}

/// A state change of an instance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transition {
    /// The time of the change.
    pub at: Time,
    /// The previous state.
    pub from: State,
    /// The new state.
    pub to: State,
    /// Why the state has changed.
    pub cause: Cause,
    /// Describes the fault, or the other sync group member, that caused the change, if any.
    pub detail: Option<String>,
}

impl Transition {
    /// Returns the reason for the state change as text.
    pub fn why(&self) -> String {
        self.detail.clone().unwrap_or_else(|| self.cause.to_string())
    }
}

impl Stats {
    /// Counts an accepted advertisement. Returns true if a warning about the sender's checksum should be logged.
    pub fn count_advert(&mut self, advert: Advert, other_checksum: bool, now: Time) -> bool {
        self.counters.received += 1;
        self.counters.received_zero += u64::from(advert.priority == 0);
        let seen = match self.peers.iter_mut().find(|p| p.addr == advert.src) {
            Some(seen) => seen,
            None => self.add_peer(advert, now),
        };
        (seen.priority, seen.at, seen.adverts) = (advert.priority, now, seen.adverts + 1);
        let is_new = !std::mem::replace(&mut seen.other_checksum, other_checksum) && other_checksum;
        is_new && self.log_limit(CHECKSUM).pass(now).is_some()
    }

    fn add_peer(&mut self, advert: Advert, now: Time) -> &mut PeerStats {
        let new = PeerStats {
            addr: advert.src,
            priority: advert.priority,
            at: now,
            adverts: 0,
            other_checksum: false,
        };
        if self.peers.len() < MAX_PEERS {
            self.peers.push(new);
        } else if let Some(oldest) = self.peers.iter_mut().min_by_key(|p| p.at) {
            *oldest = new;
        }
        self.peers.sort_by_key(|p| p.at);
        let last = self.peers.len() - 1;
        &mut self.peers[last]
    }

    /// Counts a rejected packet. If a message may be logged, returns the number of messages suppressed before it.
    pub fn count_rejected(&mut self, why: Reject, now: Time) -> Option<u64> {
        self.rejected[why.kind()] += 1;
        self.log_limit(why.kind()).pass(now)
    }

    /// Applies the rate limit for clock skew warnings. The result is as for [`Stats::count_rejected`].
    pub fn count_clock_skew(&mut self, now: Time) -> Option<u64> {
        self.log_limit(CLOCK_SKEW).pass(now)
    }

    /// Counts an advertisement with a different address list. The result is as for [`Stats::count_rejected`].
    pub fn count_other_vips(&mut self, now: Time) -> Option<u64> {
        self.counters.other_vips += 1;
        self.log_limit(OTHER_VIPS).pass(now)
    }

    /// Counts an advertisement that could not be sent. The result is as for [`Stats::count_rejected`].
    pub fn count_send_error(&mut self, now: Time) -> Option<u64> {
        self.counters.send_errors += 1;
        self.log_limit(SEND_ERROR).pass(now)
    }

    /// Counts `count` restored addresses, routes and rules. The result is as for [`Stats::count_rejected`].
    pub fn count_restored(&mut self, count: usize, now: Time) -> Option<u64> {
        self.counters.restored += count as u64;
        self.log_limit(RESTORED).pass_all(count as u64, now)
    }

    /// Applies the rate limit for warnings about a lower-priority master. The result is as for [`Stats::count_rejected`].
    pub fn count_lower_master(&mut self, now: Time) -> Option<u64> {
        self.log_limit(LOWER_MASTER).pass(now)
    }

    /// Resets the counters to zero. The peers and the history are kept.
    pub fn reset_counters(&mut self) {
        (self.counters, self.rejected) = Default::default();
    }

    fn log_limit(&mut self, number: usize) -> &mut RateLimiter {
        let at = self.log_limits.iter().position(|g| g.0 == number).unwrap_or_else(|| {
            self.log_limits.push((number, RateLimiter::default()));
            self.log_limits.len() - 1
        });
        &mut self.log_limits[at].1
    }

    /// Counts a state change and adds it to the history.
    pub fn remember_transition(&mut self, transition: Transition) {
        self.counters.became_master += u64::from(transition.to == State::Master);
        self.counters.released_master += u64::from(transition.from == State::Master);
        if self.history.len() == MAX_HISTORY {
            self.history.pop_front();
        }
        self.history.push_back(transition);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn send_errors_are_all_counted_but_rate_limited_in_the_log() {
        let mut stats = Stats::default();
        let at = |tenths: u64| Time::ZERO + Duration::from_millis(100 * tenths);
        let logged: Vec<_> = (0..1201).filter_map(|n| stats.count_send_error(at(n))).collect();
        assert_eq!(logged, [0, 599, 599]);
        assert_eq!(stats.counters.send_errors, 1201);
    }

    #[test]
    fn each_message_has_its_own_rate_limit() {
        let mut stats = Stats::default();
        let now = Time::ZERO;
        assert_eq!(stats.count_send_error(now), Some(0));
        assert_eq!(stats.count_other_vips(now), Some(0));
        assert_eq!(stats.count_lower_master(now), Some(0));
        assert_eq!(
            (stats.count_send_error(now), stats.count_other_vips(now), stats.count_lower_master(now)),
            (None, None, None)
        );
    }

    #[test]
    fn peer_list_is_bounded_and_evicts_the_oldest() {
        let mut stats = Stats::default();
        for i in 0..1000_u32 {
            let src = IpAddr::from(i.to_be_bytes());
            let advert = Advert { src, priority: 1, interval: Duration::from_secs(1) };
            stats.count_advert(advert, false, Time::from_nanos(u64::from(i)));
        }
        assert_eq!(stats.counters.received, 1000);
        assert_eq!(stats.peers.len(), MAX_PEERS);
        assert!(stats.peers.iter().any(|p| p.addr == IpAddr::from(999_u32.to_be_bytes())));
        assert!(stats.peers.iter().all(|p| p.at >= Time::from_nanos(1000 - 16)));
    }
}
