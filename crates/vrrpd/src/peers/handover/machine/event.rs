//! The inputs and actions of the handover's state machines. An instance is identified by its index, or by its ID where
//! a reload may have removed it.

use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_protocol::vrrpd::LastHandover;

use crate::instance::OwnerId;
use crate::peers::control::{Envelope, Message};
use crate::peers::handover::send::{Pass, Selection};
use crate::peers::sync_target::SyncTarget;
use crate::protocol::event::{self as router, State};

/// An event of a VRRP instance that affects the connection handover.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HandoverEvent {
    /// The instance will take over from a live master within this time.
    TakeoverExpected(Duration),
    /// The instance is about to add its VIPs.
    AddingVips,
    /// The instance has added its VIPs.
    VipsAdded,
    /// The instance has changed from the first state to the second.
    Transition(State, State),
    /// The instance has removed its VIPs.
    VipsRemoved,
}

/// Why a master gives up its VIPs without having lost an election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Departure {
    /// `vrrpd release`.
    Release,
    /// `vrrpd release --copy-timeout`, with that time.
    TimedRelease(Duration),
    /// The daemon stops.
    Stop,
}

/// An input of the state machines.
#[derive(Clone, Copy)]
pub(in crate::peers) enum Input<'a> {
    Instance(usize, HandoverEvent),
    /// These masters are about to give up their VIPs. The input is repeated while they wait.
    Depart(Departure, &'a [usize]),
    Message(&'a Envelope),
    /// Renews the offers and the channels. It is due every two seconds.
    Review,
    /// Runs the expired timers.
    Tick,
    /// Aborts all handovers.
    End,
}

/// An action that the state machines request from the driver.
pub(in crate::peers) enum Action {
    /// Receive control messages on this channel.
    Listen(SyncTarget),
    /// Close the channels that this step has not used.
    CloseOtherChannels,
    /// Send a control message, and listen for answers.
    Send(SyncTarget, Message),
    /// Start a pass over the connection table in place of the previous one.
    List(Pass, Selection),
    /// Pass on the kernel's reports of these connections. This changes sysctls and starts the kernel's sender.
    Feed(Selection),
    /// Undo `List` and `Feed`.
    StopSending,
    /// Forward the packets that the instance's successor relays.
    OpenRelay(usize),
    CloseRelays,
    /// Log the result of a handover.
    Report(LastHandover),
    /// Start the kernel's receiver, unless one is running.
    StartReceiver(SyncTarget),
    StopReceiver,
    /// Let the kernel accept FTP templates for a takeover within this time.
    AcceptFtp(Duration),
    /// Drop this host's TCP replies from these ports of the instance, and capture the clients' packets.
    Mute(usize, Vec<Endpoint>),
    /// Replay the captured packets, because all connections have arrived.
    Replay(OwnerId),
    /// Undo `Mute`.
    Unmute(OwnerId),
    /// Pass an input to the instance's VRRP router.
    Router(usize, router::Input),
}

/// Adds a message to `out`. Messages of the same kind on one channel are merged.
pub(super) fn send(out: &mut Vec<Action>, target: &SyncTarget, message: Message) {
    let channel = target.channel();
    for action in out.iter_mut() {
        let Action::Send(to, earlier) = action else { continue };
        if *to == channel && earlier.kind == message.kind {
            earlier.vips.extend(message.vips);
            earlier.endpoints.extend(message.endpoints);
            return;
        }
    }
    out.push(Action::Send(channel, message));
}
