//! Packet sockets that receive address claims and capture advertisements below the firewall.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;
use std::os::fd::{AsFd, BorrowedFd};
use std::{mem, thread};

use lvs_core::addr::{Family, Mac};
use lvs_core::sys::ethernet::listener::{self, Kind, Listener};
use lvs_core::sys::ethernet::{self, ParsedFrame};
use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::time::Time;

use super::probe_schedule::Claim;
use crate::protocol::packet::PROTOCOL;
use crate::protocol::validate::IpHeader;

const CLOSER_STACK_BYTES: usize = 128 * 1024;

/// A frame that a packet socket has received.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Observation {
    /// An ARP or neighbor discovery message.
    Claim {
        /// The interface index.
        link: u32,
        /// The IP address and the MAC address that the message maps it to.
        claim: Claim,
        /// The message is a gratuitous ARP or an unsolicited neighbor advertisement.
        is_announcement: bool,
    },
    /// An advertisement, captured below the firewall.
    Advert(CapturedAdvert),
}

/// An advertisement as it arrived on an interface. It has not been validated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CapturedAdvert {
    /// The interface index.
    pub link: u32,
    /// The source MAC address.
    pub mac: Mac,
    /// True if the frame was addressed to a multicast group, rather than to this host or to all hosts.
    pub is_multicast_frame: bool,
    /// The IP header.
    pub header: IpHeader,
    /// The VRRP message.
    pub payload: Vec<u8>,
}

/// The sockets that receive ARP and neighbor discovery messages about a set of addresses on one interface.
struct ClaimListeners {
    link: u32,
    addresses: BTreeSet<IpAddr>,
    listeners: Vec<Listener>,
}

/// A socket that captures the advertisements on one interface.
struct Capture {
    link: u32,
    family: Family,
    /// The end of a temporary capture.
    until: Time,
    is_continuous: bool,
    listener: Listener,
}

/// The packet sockets of all instances.
pub(super) struct Sockets {
    poll: Poll,
    claims: Vec<ClaimListeners>,
    captures: Vec<Capture>,
}

impl Sockets {
    /// Creates an empty set.
    ///
    /// # Errors
    /// Fails when no file descriptor is available.
    pub(super) fn new() -> io::Result<Self> {
        Ok(Self { poll: Poll::new()?, claims: Vec::new(), captures: Vec::new() })
    }

    /// Sets the addresses, by interface index, about which ARP and neighbor discovery messages are received.
    pub(super) fn watch_claims(&mut self, wanted: &BTreeMap<u32, BTreeSet<IpAddr>>) {
        let is_wanted = |c: &ClaimListeners| wanted.get(&c.link) == Some(&c.addresses);
        let (kept, outdated): (Vec<_>, _) = mem::take(&mut self.claims).into_iter().partition(is_wanted);
        self.claims = kept;
        self.close(outdated.into_iter().flat_map(|c| c.listeners).collect());
        for (link, addresses) in wanted {
            if self.claims.iter().any(|c| c.link == *link) {
                continue;
            }
            let four: Vec<_> = addresses
                .iter()
                .filter_map(|a| if let IpAddr::V4(a) = a { Some(*a) } else { None })
                .collect();
            let has_six = addresses.len() > four.len();
            let kinds = [(!four.is_empty(), Kind::Claims(&four)), (has_six, Kind::Advertisements)];
            let listeners = kinds.into_iter().filter(|(wanted, _)| *wanted);
            // An interface that is gone comes back with another index.
            let listeners = listeners.filter_map(|(_, kind)| self.listen(*link, kind).ok()).collect();
            self.claims.push(ClaimListeners { link: *link, addresses: addresses.clone(), listeners });
        }
    }

    /// Captures advertisements at least until `until`.
    pub(super) fn capture_until(&mut self, link: u32, family: Family, until: Time) {
        if let Some(capture) = self.capture(link, family) {
            capture.until = capture.until.max(until);
        }
    }

    /// Replaces the set of continuous captures.
    pub(super) fn capture_on(&mut self, wanted: &BTreeSet<(u32, Family)>) {
        for (link, family) in wanted {
            self.capture(*link, *family);
        }
        for s in &mut self.captures {
            s.is_continuous = wanted.contains(&(s.link, s.family));
        }
    }

    /// Returns the capture on this interface, opening it if necessary. Returns `None` if the interface is gone.
    fn capture(&mut self, link: u32, family: Family) -> Option<&mut Capture> {
        if !self.captures.iter().any(|s| (s.link, s.family) == (link, family)) {
            let listener = self.listen(link, Kind::Protocol(family, PROTOCOL)).ok()?;
            self.captures.push(Capture { link, family, until: Time::ZERO, is_continuous: false, listener });
        }
        self.captures.iter_mut().find(|s| (s.link, s.family) == (link, family))
    }

    fn listen(&self, link: u32, kind: Kind<'_>) -> io::Result<Listener> {
        let listener = Listener::open(link, kind)?;
        self.poll.add(&listener, 0, Interest::Read)?;
        Ok(listener)
    }

    /// Returns when [`Sockets::close_expired`] must be called.
    pub(super) fn deadline(&self) -> Option<Time> {
        self.captures.iter().filter(|s| !s.is_continuous).map(|s| s.until).min()
    }

    /// Closes the temporary captures that have expired.
    pub(super) fn close_expired(&mut self, now: Time) {
        let is_running = |s: &Capture| s.is_continuous || s.until > now;
        let (kept, expired): (Vec<_>, _) = mem::take(&mut self.captures).into_iter().partition(is_running);
        self.captures = kept;
        self.close(expired.into_iter().map(|s| s.listener).collect());
    }

    /// Closes sockets in a thread. The kernel waits for an RCU grace period for each packet socket, which can take seconds on a
    /// busy host and must not delay advertisements.
    fn close(&self, listeners: Vec<Listener>) {
        if listeners.is_empty() {
            return;
        }
        // Closing also unregisters a socket, and without a thread the sockets are closed here, so neither error matters.
        listeners.iter().for_each(|listener| _ = self.poll.remove(listener));
        let builder = thread::Builder::new().name("close".to_owned()).stack_size(CLOSER_STACK_BYTES);
        let _ = builder.spawn(|| drop(listeners));
    }

    /// Reads all sockets without blocking.
    pub(super) fn receive(&self) -> Vec<Observation> {
        let mut observations = Vec::new();
        for ClaimListeners { link, listeners, .. } in &self.claims {
            for listener in listeners {
                listener.receive(|frame| observations.extend(claim(*link, frame)));
            }
        }
        for capture in &self.captures {
            capture.listener.receive(|frame| observations.extend(advert(capture.link, frame)));
        }
        observations
    }
}

/// Readable when [`Sockets::receive`] has data.
impl AsFd for Sockets {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.poll.as_fd()
    }
}

fn claim(link: u32, frame: &[u8]) -> Option<Observation> {
    const ARP_TARGET: std::ops::Range<usize> = 38..42;
    let ParsedFrame::Claim { addr, mac, .. } = ethernet::parse(frame)? else { return None };
    let is_announcement = match addr {
        IpAddr::V4(sender) => frame.get(ARP_TARGET)? == sender.octets(),
        IpAddr::V6(_) => listener::packet(frame).is_some_and(|packet| packet.dst.is_multicast()),
    };
    Some(Observation::Claim { link, claim: Claim { vip: addr, mac }, is_announcement })
}

fn advert(link: u32, frame: &[u8]) -> Option<Observation> {
    const GROUP_BIT: u8 = 1;
    let destination = Mac(*frame.first_chunk()?);
    let mac = Mac(*frame.get(6..)?.first_chunk()?);
    let listener::IpPacket { src, dst, ttl, payload } = listener::packet(frame)?;
    Some(Observation::Advert(CapturedAdvert {
        link,
        mac,
        is_multicast_frame: destination.0[0] & GROUP_BIT != 0 && destination != Mac::BROADCAST,
        header: IpHeader { src, dst, ttl },
        payload: payload.to_owned(),
    }))
}
