//! The connections to the vrrpd daemons of this host, which carry the entries to and from the other directors.

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;
use std::os::fd::{AsFd, BorrowedFd};
use std::time::Duration;

use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::time::Time;
use lvs_protocol::shared_drains::{FromTcpcheck, FromVrrpd, Link, Listener, Review};

use super::SILENCE_TIMEOUT;

/// A host rarely runs more than one vrrpd.
const MAX_RELAYS: usize = 8;
/// vrrpd connects, and each director sends, within 2 s.
const DISCOVERY_TIME: Duration = Duration::from_secs(3);

struct Relay {
    link: Link,
    /// The latest review, with its time of arrival.
    review: Option<(Review, Time)>,
}

/// The listening socket and its connections.
pub(crate) struct Relays {
    poll: Poll,
    listener: Option<Listener>,
    relays: Vec<Relay>,
    /// When the socket was created, or a vrrpd last connected.
    started: Time,
    has_warned: bool,
}

impl Relays {
    pub(crate) fn new(now: Time) -> io::Result<Self> {
        Ok(Self { poll: Poll::new()?, listener: None, relays: Vec::new(), started: now, has_warned: false })
    }

    /// Creates the socket unless it exists. Only the first of consecutive errors is logged.
    pub(crate) fn listen(&mut self) {
        if self.listener.as_ref().is_some_and(Listener::exists) {
            return;
        }

        let opened =
            Listener::open().and_then(|socket| self.poll.add(&socket, 0, Interest::Read).map(|()| socket));
        match &opened {
            Err(e) if !self.has_warned => {
                log::error!("--share-drains has no effect: cannot listen for vrrpd: {e}");
            }
            _ => {}
        }
        self.has_warned = opened.is_err();
        self.listener = opened.ok();
    }

    /// Accepts a new connection, and returns a batch of messages from each one.
    pub(crate) fn receive(&mut self, now: Time) -> Vec<FromVrrpd> {
        if let Some(link) = self.listener.as_ref().and_then(Listener::accept) {
            if self.relays.len() < MAX_RELAYS && self.poll.add(&link, 0, Interest::Read).is_ok() {
                self.relays.push(Relay { link, review: None });
                self.started = now;
            }
        }

        let mut all = Vec::new();
        self.relays.retain_mut(|relay| {
            let Some(messages) = relay.link.receive() else { return false };
            for message in messages {
                if let FromVrrpd::Review(review) = &message {
                    relay.review = Some((review.clone(), now));
                }
                all.push(message);
            }
            true
        });
        all
    }

    pub(crate) fn send(&self, message: &FromTcpcheck) {
        for relay in &self.relays {
            relay.link.send(message);
        }
    }

    /// Iterates over the latest review of each vrrpd that does not hang.
    pub(crate) fn reviews(&self, now: Time) -> impl Iterator<Item = &Review> {
        let all = self.relays.iter().filter_map(|relay| relay.review.as_ref());
        all.filter(move |(_, received)| now.since(*received) < SILENCE_TIMEOUT).map(|(review, _)| review)
    }

    /// Returns the directors that vrrpd knows to be alive.
    pub(crate) fn live_directors(&self, now: Time) -> BTreeSet<IpAddr> {
        self.reviews(now).flat_map(|review| review.directors.iter().copied()).collect()
    }

    /// Returns true while a live director may not have been heard yet.
    pub(crate) fn is_starting(&self, now: Time) -> bool {
        now.since(self.started) < DISCOVERY_TIME
    }
}

/// The descriptor is readable when [`Relays::receive`] has something to do.
impl AsFd for Relays {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.poll.as_fd()
    }
}
