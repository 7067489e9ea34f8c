//! Performs the actions of the state machines. It owns their sockets, threads, policy rules and sysctls.

use std::collections::BTreeMap;
use std::io;

use lvs_core::sys::poll::Poll;
use lvs_core::sys::rtnl::Rtnl;
use lvs_core::time::Time;

use super::machine::{Action, DriverState, Facts};
use super::receive::{Capture, FtpServices, ReplyMute};
use super::send::{Job, KernelFeed, Relay, Selection};
use crate::host::sync_daemons::stop_handover_receiver;
use crate::instance::OwnerId;
use crate::peers::control::{Channels, Envelope};
use crate::peers::kernel::ipvs_table::start_daemon;
use crate::protocol::event::Input;

/// The resources of the running handovers.
pub(in crate::peers) struct Driver {
    pub(in crate::peers) poll: Poll,
    /// False if passes must use the last reading of the services, because keepalived clears them when it stops.
    pub(super) rereads_services: bool,
    /// The inputs that the daemon has yet to pass to its routers.
    pub(in crate::peers) router_inputs: Vec<(usize, Input)>,
    channels: Channels,
    job: Option<Job>,
    feed: Option<KernelFeed>,
    relays: BTreeMap<OwnerId, Relay>,
    captures: BTreeMap<OwnerId, Capture>,
    reply_mute: ReplyMute,
    ftp: FtpServices,
    has_receiver_failed: bool,
}

impl Driver {
    pub(in crate::peers) fn new() -> io::Result<Self> {
        Ok(Self {
            poll: Poll::new()?,
            rereads_services: true,
            router_inputs: Vec::new(),
            channels: Channels::default(),
            job: None,
            feed: None,
            relays: BTreeMap::new(),
            captures: BTreeMap::new(),
            reply_mute: ReplyMute::default(),
            ftp: FtpServices::new(),
            has_receiver_failed: false,
        })
    }

    pub(in crate::peers) fn state(&self) -> DriverState {
        let tally = self.job.as_ref().map(Job::tally).unwrap_or_default();
        DriverState { tally, has_feed: self.feed.is_some(), has_receiver_failed: self.has_receiver_failed }
    }

    /// Performs an action. Failures that lose connections are logged, or show in the outcome.
    ///
    /// # Errors
    /// Fails if a socket cannot be opened or used. The handover continues without it.
    pub(in crate::peers) fn perform(
        &mut self,
        action: Action,
        facts: &Facts<'_>,
        rtnl: &mut Rtnl,
    ) -> io::Result<()> {
        match action {
            Action::Listen(target) => drop(self.channels.open(&target, facts.host, &self.poll, facts.now)?),
            Action::CloseOtherChannels => self.channels.close_unused(facts.now),
            Action::Send(target, message) => {
                let socket = self.channels.open(&target, facts.host, &self.poll, facts.now)?;
                for datagram in message.encode() {
                    socket.send(&datagram)?;
                }
            }
            Action::List(pass, selection) => {
                self.job = Some(Job::start(pass, selection, facts.services.clone(), self.rereads_services));
            }
            Action::Feed(selection) => {
                log::info!("the connection table is large: copying it before the VIPs move");
                if let Err(e) = self.feed(&selection, facts) {
                    log::warn!("new connections may be reset: cannot use the kernel's sync daemon: {e}");
                }
            }
            Action::StopSending => (self.job, self.feed) = (None, None),
            Action::OpenRelay(at) => {
                self.relays.insert(facts.instances[at].id, Relay::open(&facts.instances[at], &self.poll)?);
            }
            Action::CloseRelays => self.relays.clear(),
            Action::Report(last) if last.lost > 0 => log::warn!("handover: {last}"),
            Action::Report(last) if last.sent > 0 => log::info!("handover: {last}"),
            Action::Report(_) => {}
            Action::StartReceiver(channel) => {
                if let Err(e) = start_daemon(channel.receiver()) {
                    log::warn!("the old master's connections will be reset: {e}");
                    self.has_receiver_failed = true;
                }
            }
            Action::StopReceiver => {
                self.has_receiver_failed = false;
                stop_handover_receiver();
            }
            Action::AcceptFtp(wait) => self.ftp.expect(facts.now + wait),
            Action::Mute(at, ports) => {
                let instance = &facts.instances[at];
                self.reply_mute.mute(instance.id, &ports, rtnl);
                self.captures.insert(instance.id, Capture::open(instance, &self.poll, facts.now)?);
            }
            Action::Replay(id) => {
                if let Some(capture) = self.captures.get_mut(&id) {
                    capture.restart_replay(facts.now);
                }
            }
            Action::Unmute(id) => {
                self.reply_mute.unmute(id, rtnl);
                // Clients whose connections did not arrive now get their reset, without waiting for a retransmission.
                if let Some(mut capture) = self.captures.remove(&id) {
                    capture.replay();
                }
            }
            Action::Router(at, input) => self.router_inputs.push((at, input)),
        }
        Ok(())
    }

    fn feed(&mut self, selection: &Selection, facts: &Facts<'_>) -> io::Result<()> {
        let outbox = selection.open(facts.services.clone())?;
        match &mut self.feed {
            Some(feed) => feed.outbox = outbox,
            None => self.feed = Some(KernelFeed::open(outbox, &self.poll)?),
        }
        Ok(())
    }

    /// Passes on relayed packets, captured packets and the kernel's reports. Returns the control messages.
    pub(in crate::peers) fn receive(&mut self) -> Vec<Envelope> {
        for relay in self.relays.values_mut() {
            relay.receive();
        }
        for capture in self.captures.values_mut() {
            capture.receive(&self.reply_mute);
        }
        if let Some(Err(e)) = self.feed.as_mut().map(KernelFeed::receive) {
            log::debug!("cannot pass the kernel's connections on: {e}");
        }
        self.channels.receive()
    }

    pub(in crate::peers) fn deadline(&self) -> Option<Time> {
        self.captures.values().filter_map(Capture::deadline).chain(self.ftp.due).min()
    }

    /// Replays captured packets and updates the FTP helper services.
    pub(in crate::peers) fn tick(&mut self, now: Time) {
        for capture in self.captures.values_mut() {
            if capture.deadline().is_some_and(|due| due <= now) {
                capture.replay();
            }
        }
        if self.ftp.due.is_some_and(|due| due <= now) {
            self.ftp.update();
        }
    }
}
