//! Routes received packets to the routers and to split-brain detection.

use lvs_core::sys::clock;
use lvs_core::sys::socket::raw::Received;
use lvs_core::time::Time;

use super::Daemon;
use crate::config::ConfigSource;
use crate::host::sockets::vrrp_sockets::VrrpSocket;
use crate::instance::advert_admission::Incoming;
use crate::instance::log_messages;
use crate::protocol::event::Input;
use crate::protocol::validate::{IpHeader, Reject};
use crate::split_brain::{CapturedAdvert, Effect, Observation};

/// Packets read from one socket before timers are checked again, so that a flood cannot delay an advertisement.
const MAX_PACKETS_PER_WAKEUP: usize = 64;
/// Packets read from one socket after a stall. This exceeds the capacity of a default receive buffer.
const MAX_PACKETS_AFTER_STALL: usize = 4096;
/// The size of an advertisement with 255 IPv6 addresses, plus headers.
const MAX_PACKET_BYTES: usize = 8 + 255 * 16 + 60;

impl<S: ConfigSource> Daemon<S> {
    /// Reads a batch of packets from the socket with this [key](crate::host::sockets::vrrp_sockets::VrrpSocket::key).
    pub(super) fn receive(&mut self, key: u64) {
        if let Some(index) = self.network.sockets.iter().position(|s| s.key() == key) {
            self.receive_some(index, MAX_PACKETS_PER_WAKEUP, &mut [0; MAX_PACKET_BYTES]);
        }
    }

    /// Reads all queued packets from all VRRP sockets.
    pub(super) fn drain_sockets(&mut self) {
        let mut buffer = [0; MAX_PACKET_BYTES];
        for index in 0..self.network.sockets.len() {
            self.receive_some(index, MAX_PACKETS_AFTER_STALL, &mut buffer);
        }
    }

    fn receive_some(&mut self, index: usize, limit: usize, buffer: &mut [u8]) {
        for _ in 0..limit {
            let Some(vrrp) = self.network.sockets.get_mut(index) else { break };
            match vrrp.socket.receive(buffer) {
                Ok(Some(received)) => self.dispatch(index, &received, buffer, clock::now()),
                Ok(None) => break,
                // The link is down: the link monitor reports it.
                Err(_) => break,
            }
        }
    }

    fn dispatch(&mut self, index: usize, received: &Received, buffer: &[u8], now: Time) {
        let socket = &self.network.sockets[index];
        let incoming = Incoming::from_socket(socket.protocol, received, buffer);
        let header = incoming.header;
        let Some(vrid) = incoming.vrid() else { return };
        let Some(last) = socket.instances[usize::from(vrid)] else { return };
        let alone = [usize::from(last)];
        let several;
        let to = if socket.others.is_empty() && self.instances[alone[0]].spec.is_recipient(header) {
            &alone[..]
        } else {
            several = self.recipients(socket, vrid, header);
            &several
        };
        for &at in to {
            let verdict = self.process_advert(at, &incoming, now);
            if let Err(why) = verdict {
                if why.is_reproducible() {
                    self.recording.packet(&self.instances[at], incoming.message, header, Err(why), now);
                }
                if let Reject::Signature(error) = why {
                    self.instances[at].auth.reject(header.src, error);
                }
                log_messages::rejected(&mut self.instances[at], why, header, now);
            }
            self.split_brain.advert_delivered(&self.instances[at], header.src, verdict, now);
        }
    }

    /// Returns the instances with this VRID that must validate a packet.
    fn recipients(&self, socket: &VrrpSocket, vrid: u8, header: IpHeader) -> Vec<usize> {
        let all = socket.others.iter().copied().chain(socket.instances[usize::from(vrid)]).map(usize::from);
        let mut to: Vec<usize> = all.filter(|at| self.instances[*at].spec.vrid == vrid).collect();
        let is_recipient = |at: &usize| self.instances[*at].spec.is_recipient(header);
        // A packet for none of them is passed on to be counted as rejected, unless it went to a multicast group that only
        // another instance has joined.
        let counts_as_rejected = |at: &usize| {
            !header.dst.is_multicast() || !self.instances[*at].spec.advert_filter.peers.is_empty()
        };
        if to.iter().any(is_recipient) {
            to.retain(is_recipient);
        } else {
            to.retain(counts_as_rejected);
        }
        to
    }

    /// Validates an advertisement and passes it to the router. No other function produces [`Input::Advert`].
    pub(super) fn process_advert(
        &mut self,
        at: usize,
        incoming: &Incoming<'_>,
        now: Time,
    ) -> Result<(), Reject> {
        let validated = self.instances[at].validate(incoming, now)?;
        self.instances[at].accept(&validated, now);
        self.recording.packet(
            &self.instances[at],
            incoming.message,
            incoming.header,
            Ok(validated.advert()),
            now,
        );
        self.handle_input(at, Input::Advert(validated.advert()), now);
        // Only advertisements keep a preemption deferred, so a master that dies during its copy is replaced as usual.
        if self.handover.delays_preemption(&self.instances[at]) {
            self.handle_input(at, Input::DeferPreemption, now);
        }
        Ok(())
    }

    pub(super) fn tick_split_brain(&mut self, now: Time) {
        let effects = self.split_brain.tick(&self.instances, &mut self.network, now);
        self.apply_split_brain(effects, now);
    }

    pub(super) fn receive_split_brain(&mut self) {
        let observations = self.split_brain.receive();
        if observations.iter().any(|o| matches!(o, Observation::Advert(_))) {
            self.drain_sockets();
        }
        let now = clock::now();
        for observation in &observations {
            let effects = self.split_brain.observe(observation, &self.instances, &self.network, now);
            self.apply_split_brain(effects, now);
        }
    }

    /// Passes the results of split-brain detection to the routers. This is the only place where it affects the
    /// election.
    fn apply_split_brain(&mut self, effects: Vec<(usize, Effect)>, now: Time) {
        for (at, effect) in effects {
            match effect {
                Effect::DroppedAdvert(CapturedAdvert { header, payload, .. }) => {
                    // The firewall may have dropped an invalid packet on purpose, so a rejection is neither counted nor logged.
                    let _ = self.process_advert(at, &Incoming::captured(header, &payload), now);
                }
                Effect::Advertise => self.handle_input(at, Input::Reached, now),
                Effect::Announce => self.handle_input(at, Input::Garp, now),
            }
        }
    }
}
