//! Runs the takeovers of all instances and controls the kernel's receiver for them.

use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::plan::{Daemon, DaemonRole, Op};
use lvs_core::ipvs::wire::sync::Notice;
use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::sys::rtnl::Rtnl;
use lvs_core::time::Time;
use nix::errno::Errno;

use super::capture_replay::{Capture, Directors};
use super::ftp_templates::FtpServices;
use super::suppress_resets::ReplyMute;
use super::takeover_timeouts::{FIRST_NOTICE_TIMEOUT, Predecessor, Takeover};
use crate::config::Spec;
use crate::handover::ipvs_table::apply_op;
use crate::handover::send::addresses;
use crate::handover::services::Services;
use crate::handover::sync_daemon_roles::is_backup_only;
use crate::host::network_io::NetworkIo;
use crate::host::snapshot::HostSnapshot;
use crate::host::sync_daemons::HANDOVER_TTL;
use crate::instance::Instance;

/// How long after a takeover FTP templates may still arrive.
const FTP_TEMPLATE_WINDOW: Duration = Duration::from_secs(3);

/// The receiving side of all handovers in progress.
pub(in crate::handover) struct StateReceiver {
    takeovers: Vec<Takeover>,
    reply_mute: ReplyMute,
    ftp: FtpServices,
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
            receiver: None,
            has_start_failed: false,
        }
    }

    /// Prepares for a takeover at `begin`, or extends the wait for one. Returns false if the kernel's receiver does not
    /// start.
    pub(in crate::handover) fn expect(&mut self, spec: &Spec, services: &Services, begin: Time) -> bool {
        if services.has_ftp(&addresses([spec])) {
            self.ftp.expect(begin + FTP_TEMPLATE_WINDOW);
        }
        // With `backup_only`, the kernel forwards nothing while its receiver runs. That of `lvs_sync_daemon` must stop
        // when the VIPs are added.
        if is_backup_only() {
            return true;
        }
        let until = begin + FIRST_NOTICE_TIMEOUT;
        self.takeovers.retain(|t| !t.belongs_to(spec) || t.is_pending());
        match self.takeovers.iter_mut().find(|t| t.belongs_to(spec)) {
            Some(takeover) => takeover.until = takeover.until.max(until),
            None => self.takeovers.push(Takeover::new(spec, until)),
        }
        self.start_receiver(spec);
        !self.has_start_failed
    }

    /// Starts the takeover just before the VIPs are added. If connections may still arrive, TCP replies from `ports` are
    /// dropped meanwhile.
    pub(in crate::handover) fn begin(
        &mut self,
        instance: &Instance,
        predecessor: Predecessor,
        ports: Vec<Endpoint>,
        poll: &Poll,
        network: &mut NetworkIo,
        now: Time,
    ) {
        let spec = &instance.spec;
        let Some(takeover) = self.takeovers.iter_mut().find(|t| t.belongs_to(spec)) else { return };
        takeover.begin(predecessor, serves(spec, &network.host), now);
        if takeover.until <= now || self.has_start_failed {
            return;
        }
        self.reply_mute.mute(ports, &mut network.rtnl);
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

    /// Returns true if a takeover of this instance is using the kernel's receiver.
    pub(in crate::handover) fn is_receiving(&self, spec: &Spec) -> bool {
        self.is_taking_over(spec) && !self.has_start_failed
    }

    /// Reads captured packets.
    pub(in crate::handover) fn receive(&mut self) {
        let captures = self.takeovers.iter_mut().filter_map(|t| t.capture.as_mut());
        captures.for_each(|c| c.receive(|vip, port| self.reply_mute.covers(vip, port)));
    }

    /// Handles the old master's notice about an instance. Returns true if it is the final notice of a takeover.
    pub(in crate::handover) fn on_notice(&mut self, spec: &Spec, notice: Notice, now: Time) -> bool {
        self.takeovers.iter_mut().find(|t| t.belongs_to(spec)).is_some_and(|t| t.on_notice(notice, now))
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
        let (over, left): (Vec<_>, _) = self.takeovers.drain(..).partition(|t| t.until <= now);
        self.takeovers = left;
        self.reply_mute.keep(|vip| self.takeovers.iter().any(|t| t.concerns(vip)), rtnl);
        // Clients whose connections did not arrive now get their reset, without waiting for a retransmission.
        over.into_iter().filter_map(|t| t.capture).for_each(|mut capture| capture.replay());
        if self.takeovers.is_empty() {
            self.stop_receiver();
        }
    }

    /// Aborts all takeovers, removes their policy rules and stops the receiver.
    pub(in crate::handover) fn end(&mut self, rtnl: &mut Rtnl) {
        self.takeovers.clear();
        self.reply_mute.end(rtnl);
        self.stop_receiver();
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
            ttl: HANDOVER_TTL,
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

    fn stop_receiver(&mut self) {
        self.has_start_failed = false;
        let stopped = self.receiver.take().map(|id| apply_op(Op::StopDaemon(DaemonRole::Backup, id)));
        if let Some(Err(e)) = stopped {
            log::debug!("handover: {e}");
        }
    }
}

/// Returns true if this host is also a real server for one of the instance's VIPs.
pub(in crate::handover) fn serves(spec: &Spec, host: &HostSnapshot) -> bool {
    spec.vips.iter().any(|v| host.serves(v.prefix.addr))
}
