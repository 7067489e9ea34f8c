//! The sockets for control messages, one pair for each interface and group.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;

use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::sys::socket::multicast::Listener;

use super::Message;
use crate::handover::sync_target::{SyncSocket, SyncTarget};
use crate::handover::tcp_packet::RECEIVE_BATCH;
use crate::host::snapshot::HostSnapshot;

/// Larger than any control message. Connection data may be truncated.
const MAX_MESSAGE_BYTES: usize = 2048;

struct Channel {
    /// The index of the interface. The sockets do not work on another interface with the same name.
    link: u32,
    listener: Listener,
    socket: SyncSocket,
}

/// The open channels. Targets that differ only in their sync ID share one.
#[derive(Default)]
pub(in crate::handover) struct Channels(BTreeMap<SyncTarget, Channel>);

impl Channels {
    /// Opens the channel of `target` unless it is open. A failure shows as a peer that does not answer.
    pub(in crate::handover) fn open(&mut self, target: &SyncTarget, host: &HostSnapshot, poll: &Poll) {
        let Some(link) = host.link(target.interface()).map(|link| link.index) else { return };
        if self.0.get(&target.channel()).is_some_and(|channel| channel.link == link) {
            return;
        }
        let open = || -> io::Result<Channel> {
            let listener = Listener::open(target.interface(), link, target.group())?;
            poll.add(&listener, 0, Interest::Read)?;
            Ok(Channel { link, listener, socket: target.sender()? })
        };
        match open() {
            Ok(channel) => drop(self.0.insert(target.channel(), channel)),
            Err(e) => log::debug!("cannot listen for other directors on {}: {e}", target.interface()),
        }
    }

    /// Closes all channels but these.
    pub(in crate::handover) fn keep(&mut self, channels: &BTreeSet<SyncTarget>) {
        self.0.retain(|channel, _| channels.contains(channel));
    }

    /// Sends a message, if the channel of `target` is open.
    pub(in crate::handover) fn send(&self, target: &SyncTarget, message: &Message) {
        let Some(channel) = self.0.get(&target.channel()) else { return };
        if let Err(e) = message.encode().iter().try_for_each(|datagram| channel.socket.send(datagram)) {
            log::debug!("cannot send to the other directors on {}: {e}", target.interface());
        }
    }

    /// Returns a batch of received messages, each with its channel and sender.
    pub(in crate::handover) fn receive(&self) -> Vec<(SyncTarget, IpAddr, Message)> {
        let (mut messages, mut buffer) = (Vec::new(), [0; MAX_MESSAGE_BYTES]);
        for (target, channel) in &self.0 {
            for _ in 0..RECEIVE_BATCH {
                let Some((datagram, from)) = channel.listener.receive_from(&mut buffer) else { break };
                messages
                    .extend(Message::decode(datagram).map(|message| (target.clone(), from.ip(), message)));
            }
        }
        messages
    }
}
