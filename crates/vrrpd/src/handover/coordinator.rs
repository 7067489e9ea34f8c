//! Routes the events of VRRP instances to the sending side, the receiving side and the sync daemons.

use std::io;
use std::net::IpAddr;
use std::os::fd::{AsFd, BorrowedFd};
use std::path::Path;
use std::time::Duration;

use lvs_core::conf::model::SyncDaemon;
use lvs_core::ipvs::plan::Daemon;
use lvs_core::sys::netlink::NetlinkError;
use lvs_core::sys::poll::Poll;
use lvs_core::sys::rtnl::Rtnl;
use lvs_core::time::{Time, earliest};

use crate::config::Balanced;
use crate::handover::quiesce::Quiescer;
use crate::handover::receive::StateReceiver;
use crate::handover::resync::{Plan, Resync};
use crate::handover::send::{StateSender, addresses};
use crate::handover::services::ServiceCache;
use crate::handover::sync_daemon_roles::SyncDaemons;
use crate::handover::{IPVS, conn_reuse_mode, receive, send};
use crate::host::network_io::NetworkIo;
use crate::host::snapshot::HostSnapshot;
use crate::instance::Instance;
use crate::protocol::event::State;
use crate::protocol::timers::handover;
use crate::report::ConnectionSync;

/// How long a new master schedules no new connections to the old one, which might forward them again.
const QUIESCE_TIME: Duration = Duration::from_secs(1);
/// The longer quiesce time after the master was lost. If only its vrrpd died, its IPVS forwards until vrrpd restarts.
const QUIESCE_TIME_AFTER_CRASH: Duration = Duration::from_secs(3);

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

/// Coordinates the connection handovers and the connection sync of all instances.
pub struct Handover {
    poll: Poll,
    services: ServiceCache,
    receiver: StateReceiver,
    sender: StateSender,
    quiescer: Quiescer,
    daemons: SyncDaemons,
    /// A reload has changed `lvs_sync_daemon` during a takeover. The kernel's sync daemons stay as they are until the
    /// takeover ends, because it depends on the running receiver.
    defers_sync_daemons: bool,
    resync: Resync,
    is_disabled: bool,
}

impl Handover {
    /// Creates an idle coordinator. With `is_disabled`, connections move only through `lvs_sync_daemon`.
    ///
    /// # Errors
    /// Fails if the process is out of file descriptors.
    pub fn new(is_disabled: bool) -> io::Result<Self> {
        Ok(Self {
            poll: Poll::new()?,
            services: ServiceCache::default(),
            receiver: StateReceiver::new(),
            sender: StateSender::default(),
            quiescer: Quiescer::default(),
            daemons: SyncDaemons::default(),
            defers_sync_daemons: false,
            resync: Resync::default(),
            is_disabled,
        })
    }

    /// Undoes what an earlier run has changed for a handover: `conn_reuse_mode`, and the policy rules that would drop
    /// this host's replies. Returns the number of rules.
    ///
    /// # Errors
    /// Fails if the kernel refuses to delete a rule.
    pub fn clean(rtnl: &mut Rtnl) -> Result<usize, NetlinkError> {
        conn_reuse_mode::restore();
        receive::clean(rtnl)
    }

    /// Applies the `lvs_sync_daemon` setting. `always` is that setting if it names no instance.
    pub fn configure(&mut self, always: Option<SyncDaemon>, balanced: Balanced, instances: &[Instance]) {
        self.services.configure(balanced);
        let has_changed = self.daemons.configure(always, instances);
        self.defers_sync_daemons |= has_changed && !self.receiver.is_idle();
        self.resync.on_configure();
    }

    /// Notes that a network interface has changed.
    pub fn on_link_change(&mut self) {
        self.resync.on_change();
    }

    /// Returns the state of connection sync, or `None` without `lvs_sync_daemon`.
    pub fn connection_sync(&self) -> Option<ConnectionSync> {
        self.resync.report()
    }

    /// Returns the kernel's sync daemons that should run now, or `None` while that is undecided.
    pub fn desired_sync_daemons(&self) -> Option<Vec<Daemon>> {
        self.daemons.desired(self.receiver.has_receiver()).filter(|_| !self.defers_sync_daemons)
    }

    /// Handles an event of the instance with index `at`.
    pub fn on_event(
        &mut self,
        event: HandoverEvent,
        at: usize,
        instances: &[Instance],
        network: &mut NetworkIo,
        now: Time,
    ) {
        let instance = &instances[at];
        self.resync.on_change();
        match event {
            HandoverEvent::TakeoverExpected(wait) => self.expect(instance, instances, wait, network, now),
            HandoverEvent::AddingVips => {
                // A router that has won its election can wait for its sync group longer than a takeover stays expected.
                if instance.router.predecessor().is_some() && !self.receiver.is_taking_over(&instance.spec) {
                    self.expect(instance, instances, Duration::ZERO, network, now);
                }
                self.begin_takeover(instance, network, now);
            }
            HandoverEvent::VipsAdded => self.update_sync_daemons(at, instances),
            HandoverEvent::Transition(from, to) => {
                self.on_transition(at, instances, (from, to), network, now);
            }
            HandoverEvent::VipsRemoved => {
                if self.sender.is_leaving(&instance.spec)
                    || self.has_connections(at, instances, &network.host, now)
                {
                    let target = self.daemons.target(instance, instances, &network.host);
                    self.sender.on_vips_removed(instance, target, now);
                }
                self.quiescer.restore_by(instance.source, now + send::RELAY_DURATION);
                if instance.spec.sync_daemon.is_some()
                    && instance.router.state() != State::Master
                    && !self.daemons.stop_forwarding_later(now)
                {
                    self.update_sync_daemons(at, instances);
                }
            }
        }
    }

    /// Returns true if our services on the VIPs of the instance with index `at` have connections that can move to
    /// another director. The cost does not depend on the number of connections.
    pub fn has_connections(
        &mut self,
        at: usize,
        instances: &[Instance],
        host: &HostSnapshot,
        now: Time,
    ) -> bool {
        let vips = addresses([&instances[at].spec]);
        self.is_enabled() && self.services.current(instances, host, now).load(&vips).has_entries
    }

    fn is_enabled(&self) -> bool {
        !self.is_disabled && Path::new(IPVS).exists()
    }

    fn expect(
        &mut self,
        instance: &Instance,
        instances: &[Instance],
        wait: Duration,
        network: &mut NetworkIo,
        now: Time,
    ) {
        if self.is_enabled() {
            let target = self.daemons.target(instance, instances, &network.host);
            let services = self.services.current(instances, &network.host, now);
            self.receiver.expect(instance, target, now + wait, &self.poll, network, &services);
        }
    }

    fn begin_takeover(&mut self, instance: &Instance, network: &mut NetworkIo, now: Time) {
        if self.daemons.allows_dual_role(&instance.spec) {
            let time =
                if instance.router.predecessor().is_some() { QUIESCE_TIME } else { QUIESCE_TIME_AFTER_CRASH };
            self.quiescer.quiesce(instance.router.last_master(), now + time);
        }
        let keeps_replies = self.daemons.runs_always();
        self.receiver.begin(instance, keeps_replies, &self.poll, network, now);
    }

    /// Starts sending connections or switches the sync daemons, as a state transition requires.
    fn on_transition(
        &mut self,
        at: usize,
        instances: &[Instance],
        (from, to): (State, State),
        network: &NetworkIo,
        now: Time,
    ) {
        let instance = &instances[at];
        let end = match (from, to) {
            (_, State::Leaving) => Some(now + handover(&instance.spec.params) + send::RELAY_DURATION),
            (State::Master, State::Backup) => Some(now + send::RELAY_DURATION),
            _ => None,
        };
        if let Some(end) = end {
            let vips = addresses([&instance.spec]);
            if self.is_enabled()
                && self.services.current(instances, &network.host, now).load(&vips).has_movable_server
            {
                let target = self.daemons.target(instance, instances, &network.host);
                self.sender.leave(instance, target, to == State::Leaving, end, &self.poll, now);
            }
            if self.daemons.allows_dual_role(&instance.spec) {
                self.quiescer.quiesce(instance.source, end);
            }
        }
        // Sync daemons switch roles only after the VIPs have actually been removed or added.
        let Instance { router, work, .. } = instance;
        if to != State::Master && !router.holds_vips() && !work.is_dropping() {
            self.update_sync_daemons(at, instances);
        }
    }

    /// Switches the kernel's sync daemons to match this instance's state, if `lvs_sync_daemon` names the instance.
    fn update_sync_daemons(&mut self, at: usize, instances: &[Instance]) {
        let instance = &instances[at];
        let (spec, state) = (&instance.spec, instance.router.state());
        if instance.retired || spec.sync_daemon.is_none() {
            return;
        }
        let is_receiving = state == State::Master && self.receiver.is_taking_over(spec);
        if state == State::Master {
            // If a handover was cancelled, this host's real servers get new connections again.
            self.quiescer.restore_by(instance.source, Time::ZERO);
        }
        self.daemons.set_state(state, is_receiving);
        if is_receiving || state != State::Leaving {
            self.receiver
                .keep_receiver(spec.sync_daemon.as_ref().filter(|_| is_receiving).map(|daemon| *daemon.id));
        }
    }

    /// Reads captured packets, relayed packets and handover notices. Returns one VIP of each instance whose old master
    /// has reported that it removed all its VIPs.
    pub fn receive(&mut self, now: Time) -> Vec<IpAddr> {
        self.sender.receive();
        self.receiver.receive(now)
    }

    /// Returns true while this host still sends connections or forwards packets for its successor.
    pub fn is_handing_over(&self) -> bool {
        self.sender.is_handing_over() || self.daemons.stop_forwarding_at.is_some()
    }

    /// Returns the time at which [`Handover::tick`] is due.
    pub fn deadline(&self) -> Option<Time> {
        earliest([
            self.receiver.deadline(),
            self.sender.deadline(),
            self.quiescer.deadline(),
            self.daemons.stop_forwarding_at,
            self.resync.deadline(),
        ])
    }

    /// Runs the handover and resynchronization steps that are due.
    pub fn tick(
        &mut self,
        instances: &[Instance],
        has_conflict: impl Fn(&Instance) -> bool,
        network: &mut NetworkIo,
        now: Time,
    ) {
        if self.daemons.stop_forwarding_at.take_if(|at| *at <= now).is_some() {
            let former = |i: &Instance| {
                !i.retired && i.spec.sync_daemon.is_some() && i.router.state() != State::Master
            };
            if let Some(at) = instances.iter().position(former) {
                self.update_sync_daemons(at, instances);
            }
        }
        self.sender.tick(|| self.services.site(instances, &network.host), now);
        self.quiescer.tick(now);
        self.receiver.tick(&mut network.rtnl, now);
        self.defers_sync_daemons &= !self.receiver.is_idle();
        if self.resync.deadline().is_some_and(|due| due <= now) {
            let is_taking_over = |i: &Instance| self.receiver.is_taking_over(&i.spec);
            self.resync.apply(
                Plan::new(
                    self.daemons.always(),
                    || self.services.site(instances, &network.host),
                    instances,
                    is_taking_over,
                    has_conflict,
                    &network.host,
                ),
                now,
            );
        }
    }

    /// Aborts all handovers and undoes their temporary changes to the host.
    pub fn end(&mut self, rtnl: &mut Rtnl) {
        self.daemons.stop_always();
        self.quiescer.end();
        self.receiver.end(rtnl);
        self.defers_sync_daemons = false;
        self.sender = StateSender::default();
        self.resync = Resync::default();
    }
}

/// The descriptor is readable when [`Handover::receive`] has packets or notices to read.
impl AsFd for Handover {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.poll.as_fd()
    }
}
