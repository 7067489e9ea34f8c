//! Rate limit for the ARP requests and neighbor solicitations that vrrpd originates.
//!
//! Switches with dynamic ARP inspection disable a port that exceeds a limit, by default 15 packets per second.

use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;
use std::time::Duration;

use lvs_core::time::Time;

/// The sustained rate is one request per interval.
const REQUEST_INTERVAL: Duration = Duration::from_millis(200);
/// Requests that may be sent back to back after an idle period.
const MAX_BURST: u32 = 4;
/// Routine requests beyond this backlog are dropped. Their senders repeat them later.
const MAX_BACKLOG: usize = 256;

/// An ARP request or neighbor solicitation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// The index of the outgoing interface.
    pub link: u32,
    /// The address to resolve.
    pub target: IpAddr,
    /// The complete Ethernet frame.
    pub frame: Vec<u8>,
    /// An urgent request is sent before the routine ones.
    pub is_urgent: bool,
}

/// Pending requests, at most one per interface and target, behind a token bucket.
#[derive(Debug, Default)]
pub(super) struct RequestQueue {
    pending: BTreeMap<(u32, IpAddr), Request>,
    urgent: VecDeque<(u32, IpAddr)>,
    routine: VecDeque<(u32, IpAddr)>,
    /// The time at which the bucket is full again.
    refilled: Time,
}

impl RequestQueue {
    pub(in crate::host) fn push(&mut self, request: Request) {
        let key = (request.link, request.target);
        match (self.pending.get(&key).map(|queued| queued.is_urgent), request.is_urgent) {
            (None | Some(false), true) => {
                self.routine.retain(|queued| *queued != key);
                self.urgent.push_back(key);
            }
            (None, false) if self.routine.len() < MAX_BACKLOG => self.routine.push_back(key),
            _ => return,
        }
        self.pending.insert(key, request);
    }

    pub(in crate::host) fn contains(&self, link: u32, target: IpAddr) -> bool {
        self.pending.contains_key(&(link, target))
    }

    /// The time at which the next request may be sent.
    pub(in crate::host) fn deadline(&self) -> Option<Time> {
        (!self.pending.is_empty()).then(|| self.refilled - REQUEST_INTERVAL * (MAX_BURST - 1))
    }

    pub(super) fn pop(&mut self, now: Time) -> Option<Request> {
        self.deadline().filter(|due| *due <= now)?;
        self.refilled = self.refilled.max(now) + REQUEST_INTERVAL;
        let key = self.urgent.pop_front().or_else(|| self.routine.pop_front())?;
        self.pending.remove(&key)
    }

    /// Returns true if the queue is equivalent to a new one.
    pub(super) fn is_idle(&self, now: Time) -> bool {
        self.pending.is_empty() && self.refilled <= now
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_deduplicated_prioritized_and_rate_limited() {
        let request = |last, is_urgent| Request {
            link: 2,
            target: [10, 0, 0, last].into(),
            frame: vec![last],
            is_urgent,
        };
        let mut queue = RequestQueue::default();
        (1..=6).chain(1..=6).for_each(|last| queue.push(request(last, false)));
        queue.push(request(5, true));
        let start = Time::ZERO + Duration::from_secs(9);
        let mut sent = Vec::new();
        while let Some(now) = queue.deadline().map(|due| due.max(start)) {
            sent.push((queue.pop(now).unwrap().frame[0], (now - start).as_millis()));
        }
        assert_eq!(sent, [(5, 0), (1, 0), (2, 0), (3, 0), (4, 200), (6, 400)]);
    }
}
