//! Runs the takeovers of all instances and controls the kernel's receiver for them.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::net::IpAddr;
use std::time::Duration;

use lvs_core::ipvs::plan::{Daemon, DaemonRole, Op};
use lvs_core::ipvs::wire::sync::Notice;
use lvs_core::ipvs::{Ipvs, IpvsError};
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::sys::rtnl::Rtnl;
use lvs_core::sys::socket::multicast::Listener;
use lvs_core::time::Time;
use nix::errno::Errno;

use super::capture_replay::{Capture, Directors};
use super::ftp_templates::FtpServices;
use super::suppress_resets::ReplyMute;
use super::takeover_timeouts::{FIRST_NOTICE_TIMEOUT, Takeover};
use crate::config::Spec;
use crate::handover::send::addresses;
use crate::handover::services::Services;
use crate::handover::sync_daemon_roles::is_backup_only;
use crate::handover::sync_target::SyncTarget;
use crate::host::network_io::NetworkIo;
use crate::host::sync_daemons::HANDOVER_RECEIVER_TTL;
use crate::instance::Instance;

/// How long after a takeover FTP templates may still arrive.
const FTP_TEMPLATE_WINDOW: Duration = Duration::from_secs(3);
/// Larger than any IPVS sync message.
const MAX_MESSAGE_BYTES: usize = 2048;

/// The receiving side of all handovers in progress.
pub(in crate::handover) struct StateReceiver {
    takeovers: Vec<Takeover>,
    reply_mute: ReplyMute,
    ftp: FtpServices,
    /// Sockets that receive the old masters' handover notices.
    listeners: BTreeMap<SyncTarget, Listener>,
    /// The sync ID of the kernel's backup sync daemon, if it must be stopped when the last takeover ends.
    receiver: Option<u32>,
    /// True if starting that daemon has failed. It is not retried until the current takeovers have ended.
    has_start_failed: bool,
}

impl StateReceiver {
    pub(in crate::handover) fn new() -> Self {
        Self {
            takeovers: Vec::new(),
            reply_mute: ReplyMute::default(),
            ftp: FtpServices::new(),
            listeners: BTreeMap::new(),
            receiver: None,
            has_start_failed: false,
        }
    }

    /// Prepares for a takeover at `begin` from a master that has resigned or is being preempted.
    pub(in crate::handover) fn expect(
        &mut self,
        instance: &Instance,
        target: SyncTarget,
        begin: Time,
        poll: &Poll,
        network: &mut NetworkIo,
        services: &Services,
    ) {
        let spec = &instance.spec;
        let vips = addresses([spec]);
        if services.has_ftp(&vips) {
            self.ftp.expect(begin + FTP_TEMPLATE_WINDOW);
        }
        // With `backup_only`, the kernel forwards nothing while its receiver runs, which would lose more than it saves.
        if is_backup_only() || !services.may_serve(&vips) {
            return;
        }
        self.takeovers.retain(|t| !t.belongs_to(spec));
        self.takeovers.push(Takeover::new(spec, services.ports(&vips), begin + FIRST_NOTICE_TIMEOUT));
        // A host that is also a real server must keep answering the old master's clients until it takes over.
        if !serves(spec, network) {
            self.reply_mute.mute(services.ports(&vips), &mut network.rtnl);
        }
        if let Entry::Vacant(free) = self.listeners.entry(target) {
            let listener = free.key().listener(&network.host);
            match listener.and_then(|l| poll.add(&l, 0, Interest::Read).map(|()| l)) {
                Ok(listener) => drop(free.insert(listener)),
                Err(e) => log::debug!("{}: cannot listen for the old master's connections: {e}", spec.name),
            }
        }
        self.start_receiver(spec);
    }

    /// Starts the takeover just before the VIPs are added. If this host is also a real server, its TCP replies from the
    /// VIPs are dropped meanwhile, unless `keeps_replies` is true.
    pub(in crate::handover) fn begin(
        &mut self,
        instance: &Instance,
        keeps_replies: bool,
        poll: &Poll,
        network: &mut NetworkIo,
        now: Time,
    ) {
        let spec = &instance.spec;
        let Some(takeover) = self.takeovers.iter_mut().find(|t| t.belongs_to(spec)) else { return };
        let serves = serves(spec, network);
        if serves && !keeps_replies {
            self.reply_mute.mute(takeover.ports.iter().copied(), &mut network.rtnl);
        }
        takeover.begin(serves, now);
        let (Some(link), Some(to)) = (instance.link, instance.source) else { return };
        let Some(from) = instance.router.predecessor() else { return };
        let capture = Capture::open(&spec.interface, link, Directors { to, from }, now);
        match capture.and_then(|c| poll.add(c.socket(), 0, Interest::Read).map(|()| c)) {
            Ok(capture) => takeover.capture = Some(capture),
            Err(e) => log::debug!("{}: cannot capture packets during the handover: {e}", spec.name),
        }
    }

    /// Returns true if a takeover of this instance is expected or still receiving connection state.
    pub(in crate::handover) fn is_taking_over(&self, spec: &Spec) -> bool {
        self.takeovers.iter().any(|t| t.belongs_to(spec))
    }

    /// Returns true if no takeover is expected or still receiving connection state.
    pub(in crate::handover) fn is_idle(&self) -> bool {
        self.takeovers.is_empty()
    }

    /// Reads captured packets and handover notices. Returns one VIP of each takeover whose final notice has arrived.
    pub(in crate::handover) fn receive(&mut self, now: Time) -> Vec<IpAddr> {
        let captures = self.takeovers.iter_mut().filter_map(|t| t.capture.as_mut());
        captures.for_each(|c| c.receive(|vip, port| self.reply_mute.covers(vip, port)));
        let (mut given_up, mut buffer) = (Vec::new(), [0; MAX_MESSAGE_BYTES]);
        for listener in self.listeners.values() {
            while let Some(message) = listener.receive(&mut buffer) {
                let Some((notice, vips)) = Notice::read(message) else { continue };
                let mut is_last =
                    |vip: &IpAddr| self.takeovers.iter_mut().any(|t| t.on_notice(notice, *vip, now));
                given_up.extend(vips.into_iter().filter(|vip| is_last(vip)));
            }
        }
        given_up
    }

    /// Returns the time at which [`StateReceiver::tick`] is due.
    pub(in crate::handover) fn deadline(&self) -> Option<Time> {
        self.takeovers.iter().flat_map(Takeover::deadlines).chain(self.ftp.due).min()
    }

    /// Replays captured packets, updates the FTP helper services and ends expired takeovers.
    pub(in crate::handover) fn tick(&mut self, rtnl: &mut Rtnl, now: Time) {
        let captures = self.takeovers.iter_mut().filter_map(|t| t.capture.as_mut());
        captures.filter(|c| c.deadline().is_some_and(|d| d <= now)).for_each(Capture::replay);
        if self.ftp.due.is_some_and(|due| due <= now) {
            self.ftp.update();
        }
        self.takeovers.retain(|t| t.until > now);
        self.reply_mute.keep(|vip| self.takeovers.iter().any(|t| t.concerns(vip)), rtnl);
        if self.takeovers.is_empty() {
            self.stop_listening();
        }
    }

    /// Aborts all takeovers, removes their policy rules and stops the receiver.
    pub(in crate::handover) fn end(&mut self, rtnl: &mut Rtnl) {
        self.takeovers.clear();
        self.reply_mute.end(rtnl);
        self.stop_listening();
    }

    /// Starts the kernel's backup sync daemon. One that is already running, for whatever reason, is used instead.
    fn start_receiver(&mut self, spec: &Spec) {
        if self.receiver.is_some() || self.has_start_failed {
            return;
        }
        let daemon = Daemon {
            role: DaemonRole::Backup,
            interface: spec.interface.clone(),
            // ID 0 accepts messages with any sync ID.
            sync_id: 0,
            max_len: 0,
            group: None,
            port: 0,
            ttl: HANDOVER_RECEIVER_TTL,
        };
        match apply_op(Op::StartDaemon(daemon)) {
            Ok(()) => self.receiver = Some(0),
            Err(e) if e.errno == Errno::EEXIST as i32 => log::debug!("handover: {e}"),
            Err(e) => {
                log::warn!("{}: the old master's connections will be reset: {e}", spec.name);
                self.has_start_failed = true;
            }
        }
    }

    /// Sets the sync ID of the receiver to stop when the last takeover ends. `None` leaves it running, as a backup needs.
    pub(in crate::handover) fn keep_receiver(&mut self, sync_id: Option<u32>) {
        self.receiver = sync_id;
    }

    /// Returns true while a takeover needs the kernel's receiver.
    pub(in crate::handover) fn has_receiver(&self) -> bool {
        self.receiver.is_some()
    }

    fn stop_listening(&mut self) {
        self.listeners.clear();
        self.has_start_failed = false;
        let stopped = self.receiver.take().map(|id| apply_op(Op::StopDaemon(DaemonRole::Backup, id)));
        if let Some(Err(e)) = stopped {
            log::debug!("handover: {e}");
        }
    }
}

/// Returns true if this host is also a real server for one of the instance's VIPs.
fn serves(spec: &Spec, network: &NetworkIo) -> bool {
    spec.vips.iter().any(|v| network.host.serves(v.prefix.addr))
}

fn apply_op(op: Op) -> Result<(), IpvsError> {
    let client = Client::open().map_err(|e| IpvsError { errno: 0, text: e.to_string() });
    client?.apply(&[op]).into_iter().collect()
}
