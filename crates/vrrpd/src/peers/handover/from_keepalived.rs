//! Sends connection state on behalf of keepalived, which has no handover of its own (`vrrpd handover`).
//!
//! keepalived's checkers clear the IPVS table before its VIPs are removed. The kernel would reset connections in
//! between, so local TCP replies are dropped during that time.

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;
use std::time::Duration;

use lvs_core::sys::clock;
use lvs_protocol::vrrpd::CopyProgress;

use super::machine::{Input, POLL_INTERVAL};
use super::receive::ReplyMute;
use super::send::addresses;
use crate::config::DaemonConfig;
use crate::host::sockets::network_io::NetworkIo;
use crate::instance::{Instance, OwnerId};
use crate::peers::services::Services;
use crate::peers::{Departure, DisabledFeatures, Handover, HandoverEvent};
use crate::protocol::event::State;

/// The pauses between the passes over a small table once the VIPs are removed. A next master that did not take part in
/// the copy starts its receiver when the priority-0 advertisement arrives, later on a busy host.
const SEND_PAUSES_MS: [u64; 3] = [250, 500, 750];

/// A connection handover on behalf of a keepalived that is about to stop.
pub struct KeepalivedHandover {
    handover: Handover,
    /// keepalived's instances. Their routers are never started.
    instances: Vec<Instance>,
    /// The indices of the instances that are master, until they have removed their VIPs.
    masters: Vec<usize>,
    network: NetworkIo,
    reply_mute: ReplyMute,
}

impl KeepalivedHandover {
    /// Takes a snapshot of the IPVS table and begins to copy the connections of `vips`.
    ///
    /// # Errors
    /// Fails if the IPVS table or the network interfaces cannot be read.
    pub fn prepare(config: &DaemonConfig, vips: &BTreeSet<IpAddr>) -> io::Result<Self> {
        let instances: Vec<Instance> = config.instances.iter().cloned().map(Instance::new).collect();
        let is_master = |at: &usize| !addresses([&instances[*at].spec]).is_disjoint(vips);
        let masters: Vec<usize> = (0..instances.len()).filter(is_master).collect();
        let (mut handover, mut network) =
            (Handover::new(DisabledFeatures::default())?, NetworkIo::open(config.garp_intervals.clone())?);
        handover.configure(config.sync_daemon.clone(), config.balanced.clone(), &instances);
        handover.services.latest = Services::read(handover.services.site(&instances, &network.host))?.into();
        handover.driver.rereads_services = false;
        handover.step(Input::Depart(Departure::Release, &masters), &instances, &mut network, clock::now());
        Ok(Self { handover, instances, masters, network, reply_mute: ReplyMute::default() })
    }

    /// Returns the state of the copy while keepalived should keep running.
    pub fn copy(&self) -> Option<CopyProgress> {
        self.handover.status(&self.instances, &self.network.host, clock::now())?.copy
    }

    /// Works on the copy for this long.
    ///
    /// # Errors
    /// Polling fails.
    pub fn run_for(&mut self, time: Duration) -> io::Result<()> {
        let Self { handover, instances, masters, network, .. } = self;
        let end = clock::now() + time;
        while clock::now() < end {
            handover.driver.poll.wait(Some(end.min(clock::now() + POLL_INTERVAL)), &mut Vec::new())?;
            let now = clock::now();
            handover.receive(instances, network, now);
            handover.step(Input::Depart(Departure::Release, masters), instances, network, now);
            handover.step(Input::Tick, instances, network, now);
        }
        Ok(())
    }

    /// Suppresses TCP resets from the service ports until the value is dropped.
    pub fn mute(&mut self) {
        for at in &self.masters {
            let ports = self.handover.services.latest.ports(&addresses([&self.instances[*at].spec]));
            self.reply_mute.mute(OwnerId::STATIC, &ports, &mut self.network.rtnl);
        }
    }

    /// Sends the newest connections and the notice that this host has removed the VIPs. Returns the number of
    /// connections that were sent.
    ///
    /// # Errors
    /// Fails if the connections cannot be read or sent.
    pub fn finish(&mut self) -> io::Result<u32> {
        let (masters, mut sent) = (std::mem::take(&mut self.masters), 0);
        for pause in SEND_PAUSES_MS {
            self.on_event(&masters, HandoverEvent::Transition(State::Master, State::Stopped));
            self.run_for(Duration::from_millis(pause))?;
            sent = sent.max(self.handover.driver.state().tally.entries);
        }
        let error = self.handover.driver.state().tally.error;
        self.on_event(&masters, HandoverEvent::VipsRemoved);
        while self.handover.is_handing_over() {
            sent = sent.max(self.handover.driver.state().tally.entries);
            self.run_for(POLL_INTERVAL)?;
        }
        match error {
            Some(error) if sent == 0 => Err(io::Error::other(error)),
            _ => Ok(sent),
        }
    }

    fn on_event(&mut self, masters: &[usize], event: HandoverEvent) {
        for at in masters {
            self.handover.step(Input::Instance(*at, event), &self.instances, &mut self.network, clock::now());
        }
    }
}

impl Drop for KeepalivedHandover {
    fn drop(&mut self) {
        self.reply_mute.unmute(OwnerId::STATIC, &mut self.network.rtnl);
    }
}
