//! Sends connection state on behalf of keepalived, which has no handover of its own (`vrrpd handover`).
//!
//! keepalived's checkers clear the IPVS table before its VIPs are removed. The kernel would reset connections in
//! between, so local TCP replies are dropped during that time.

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use lvs_core::sys::clock;
use lvs_core::sys::poll::Poll;
use lvs_core::sys::rtnl::Rtnl;
use lvs_core::time::earliest;

use crate::config::DaemonConfig;
use crate::handover::control::{Channels, Peers, key};
use crate::handover::receive::ReplyMute;
use crate::handover::send::{
    MAX_COPY_TIME, Member, Pass, PendingTransfers, Precopy, Progress, Surroundings, addresses,
    send_connections,
};
use crate::handover::services::{Services, Site};
use crate::handover::sync_target::SyncTarget;
use crate::host::snapshot::HostSnapshot;
use crate::report::handover::CopyProgress;

/// The pauses before the transfers of a small table once the VIPs are removed. A next master that did not take part in
/// the copy starts its receiver when the priority-0 advertisement arrives, later on a busy host.
const SEND_PAUSES_MS: [u64; 4] = [50, 250, 500, 700];

/// A connection handover on behalf of a keepalived that is about to stop.
pub struct KeepalivedHandover {
    /// A snapshot of the real servers, taken before keepalived clears the table.
    services: Arc<Services>,
    pending: PendingTransfers,
    /// The keys of the instances that are master.
    keys: Vec<IpAddr>,
    precopy: Precopy,
    peers: Peers,
    channels: Channels,
    poll: Poll,
    has_sync_daemon: bool,
    reply_mute: ReplyMute,
    rtnl: Rtnl,
}

impl KeepalivedHandover {
    /// Takes a snapshot of the IPVS table and begins to copy the connections of `vips`.
    ///
    /// # Errors
    /// Fails if the IPVS table or the network interfaces cannot be read.
    pub fn prepare(config: &DaemonConfig, vips: &BTreeSet<IpAddr>) -> io::Result<Self> {
        let (specs, mut rtnl) = (&config.instances, Rtnl::open().map_err(io::Error::other)?);
        let host = HostSnapshot::read(&mut rtnl).map_err(io::Error::other)?;
        let daemon = specs.iter().find_map(|spec| spec.sync_daemon.as_ref()).or(config.sync_daemon.as_ref());
        let mut new = Self {
            services: Arc::new(Services::read(Site::new(&config.balanced, specs, &host))?),
            pending: PendingTransfers::new(),
            keys: Vec::new(),
            precopy: Precopy::default(),
            peers: Peers::default(),
            channels: Channels::default(),
            poll: Poll::new()?,
            has_sync_daemon: daemon.is_some(),
            reply_mute: ReplyMute::default(),
            rtnl,
        };
        let now = clock::now();
        for spec in specs {
            let vips = &addresses([spec]) & vips;
            let Some(key) = key(spec).filter(|_| new.services.may_serve(&vips)) else { continue };
            let target = SyncTarget::of(spec, daemon, &host);
            new.channels.open(&target, &host, &new.poll);
            new.pending.entry(target.clone()).or_default().vips.extend(&vips);
            let member =
                Member { target, vips, wanted_until: now, ready_by: now + MAX_COPY_TIME, is_urgent: false };
            new.precopy.join(key, member, Arc::clone(&new.services), now);
            new.keys.push(key);
        }
        Ok(new)
    }

    /// Returns the state of the copy while keepalived should keep running.
    pub fn copy(&self) -> Option<CopyProgress> {
        self.precopy.progress(clock::now())
    }

    /// Works on the copy for this long.
    ///
    /// # Errors
    /// Polling fails.
    pub fn run_for(&mut self, time: Duration) -> io::Result<()> {
        let end = clock::now() + time;
        while clock::now() < end {
            self.poll.wait(earliest([Some(end), self.precopy.deadline()]), &mut Vec::new())?;
            let now = clock::now();
            self.precopy.receive();
            for (_, from, message) in self.channels.receive() {
                let named = self.keys.iter().filter(|key| message.vips.contains(key));
                named.for_each(|key| self.peers.note(*key, from, &message, now));
            }
            let (peers, channels, poll) = (&self.peers, &self.channels, &self.poll);
            let with = Surroundings { peers, channels, poll, has_sync_daemon: self.has_sync_daemon };
            self.precopy.tick(|_| true, with, now);
        }
        Ok(())
    }

    /// Suppresses TCP resets from the service ports until the value is dropped.
    pub fn mute(&mut self) {
        for selection in self.pending.values() {
            self.reply_mute.mute(self.services.ports(&selection.vips), &mut self.rtnl);
        }
    }

    /// Sends the newest connections and the notice that this host has removed the VIPs. Returns the number of
    /// connections that the next master has received.
    ///
    /// # Errors
    /// Fails if the connections cannot be read or sent.
    pub fn finish(&mut self) -> io::Result<u32> {
        let now = clock::now();
        if self.keys.iter().filter(|key| self.precopy.close(**key, now)).count() > 0 {
            while self.precopy.is_closing() {
                self.run_for(Duration::from_millis(SEND_PAUSES_MS[0]))?;
            }
            return Ok(self.precopy.tally().entries);
        }
        let mut sent = Ok(0);
        for (round, pause) in (1..).zip(SEND_PAUSES_MS) {
            self.run_for(Duration::from_millis(pause))?;
            sent = match (self.send(round == SEND_PAUSES_MS.len()), sent) {
                (Err(_), Ok(before)) if before > 0 => Ok(before),
                (now, _) => now,
            };
        }
        sent
    }

    fn send(&mut self, is_last: bool) -> io::Result<u32> {
        for selection in self.pending.values_mut() {
            selection.servers = self.peers.servers(selection.vips.first().copied(), clock::now());
            selection.given_up.extend(selection.vips.iter().filter(|_| is_last));
        }
        let progress = Progress::default();
        send_connections(Pass::Moving, &self.pending, &self.services, &progress)?;
        Ok(progress.lock().entries)
    }
}

impl Drop for KeepalivedHandover {
    fn drop(&mut self) {
        self.reply_mute.end(&mut self.rtnl);
    }
}
