//! The sockets for control messages, one pair for each interface and group.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;

use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::sys::socket::multicast::Listener;
use lvs_core::time::Time;

use super::Message;
use crate::handover::sync_target::{SyncSocket, SyncTarget};
use crate::handover::tcp_packet::RECEIVE_BATCH;
use crate::host::snapshot::HostSnapshot;

/// Larger than any control message. Connection data may be truncated.
const MAX_MESSAGE_BYTES: usize = 2048;

/// A control message with its origin.
pub(in crate::handover) struct Envelope {
    pub(in crate::handover) channel: SyncTarget,
    pub(in crate::handover) from: IpAddr,
    pub(in crate::handover) message: Message,
}

struct Channel {
    /// The index of the interface. The sockets do not work on another interface with the same name.
    link: u32,
    listener: Listener,
    socket: SyncSocket,
    last_used: Time,
}

/// The open channels. Targets that differ only in their sync ID share one.
#[derive(Default)]
pub(in crate::handover) struct Channels(BTreeMap<SyncTarget, Channel>);

impl Channels {
    /// Opens the channel of `target` unless it is open, and returns its sending socket.
    pub(in crate::handover) fn open(
        &mut self,
        target: &SyncTarget,
        host: &HostSnapshot,
        poll: &Poll,
        now: Time,
    ) -> io::Result<&SyncSocket> {
        let link = host.link(&target.interface).ok_or(io::ErrorKind::NotFound)?.index;
        let channel = match self.0.remove(&target.channel()) {
            Some(open) if open.link == link => Channel { last_used: now, ..open },
            _ => {
                let listener = Listener::open(&target.interface, link, target.group)?;
                poll.add(&listener, 0, Interest::Read)?;
                Channel { link, listener, socket: target.sender()?, last_used: now }
            }
        };
        Ok(&self.0.entry(target.channel()).or_insert(channel).socket)
    }

    pub(in crate::handover) fn close_unused(&mut self, since: Time) {
        self.0.retain(|_, channel| channel.last_used >= since);
    }

    /// Returns a batch of received messages.
    pub(in crate::handover) fn receive(&self) -> Vec<Envelope> {
        let (mut messages, mut buffer) = (Vec::new(), [0; MAX_MESSAGE_BYTES]);
        for (target, channel) in &self.0 {
            for _ in 0..RECEIVE_BATCH {
                let Some((datagram, from)) = channel.listener.receive_from(&mut buffer) else { break };
                let Some(message) = Message::decode(datagram) else { continue };
                messages.push(Envelope { channel: target.clone(), from: from.ip(), message });
            }
        }
        messages
    }
}
