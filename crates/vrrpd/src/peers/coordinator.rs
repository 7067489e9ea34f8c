//! Connects the daemon to the state machines and their driver, and to the features that depend on `lvs_sync_daemon`.

use std::io;
use std::ops::RangeInclusive;
use std::os::fd::{AsFd, BorrowedFd};
use std::path::Path;
use std::time::Duration;

use lvs_core::conf::model::SyncDaemon;
use lvs_core::ipvs::plan::Daemon;
use lvs_core::sys::netlink::NetlinkError;
use lvs_core::sys::rtnl::Rtnl;
use lvs_core::time::{Time, earliest};
use lvs_protocol::shared_drains::DrainPeer;
use lvs_protocol::vrrpd::{ConnectionSync, HandoverStatus, OtherDirector};

use super::IPVS;
use super::comparison::Comparison;
use super::control::Kind;
use super::handover::driver::Driver;
use super::handover::machine::{Departure, Facts, HandoverEvent, Input, Machine};
use super::handover::quiesce::Quiescer;
use super::handover::send::addresses;
use super::handover::{conn_reuse_mode, receive};
use super::kernel::sync_daemon_roles::SyncDaemons;
use super::kernel::{refresh_period, sync_threshold};
use super::resync::{Plan, Resync};
use super::services::ServiceCache;
use crate::config::{Balanced, DaemonConfig};
use crate::host::snapshot::HostSnapshot;
use crate::host::sockets::network_io::NetworkIo;
use crate::instance::{Instance, OwnerId};
use crate::protocol::event::{self as router, State};

/// How often a master offers its connections, and every director sends its checksums and drains.
const REVIEW_INTERVAL: Duration = Duration::from_secs(2);
/// Many instances often change state together, and share the review that follows.
const REVIEW_DELAY: Duration = Duration::from_millis(10);

/// The features that the daemon's options turn off. They cannot change while it runs.
#[derive(Clone, Copy, Debug, Default)]
pub struct DisabledFeatures {
    /// Connections move only through `lvs_sync_daemon`.
    pub handover: bool,
    /// Stale persistence templates are not corrected.
    pub template_repair: bool,
}

impl DisabledFeatures {
    /// Returns the features that a configuration turns off.
    pub fn of(config: &DaemonConfig) -> Self {
        Self { handover: config.no_connection_handover, template_repair: config.no_template_repair }
    }
}

/// Coordinates the connection handover and the connection sync of all instances.
pub struct Handover {
    machine: Machine,
    pub(super) driver: Driver,
    pub(super) services: ServiceCache,
    next_review: Time,
    quiescer: Quiescer,
    daemons: SyncDaemons,
    resync: Resync,
    comparison: Comparison,
    disabled: DisabledFeatures,
}

impl Handover {
    /// Creates an idle coordinator.
    ///
    /// # Errors
    /// Fails if the process is out of file descriptors.
    pub fn new(disabled: DisabledFeatures) -> io::Result<Self> {
        Ok(Self {
            machine: Machine::default(),
            driver: Driver::new()?,
            services: ServiceCache::default(),
            next_review: Time::ZERO,
            quiescer: Quiescer::default(),
            daemons: SyncDaemons::default(),
            resync: Resync::default(),
            comparison: Comparison::new(disabled.handover),
            disabled,
        })
    }

    /// Undoes what an earlier run has changed for a handover: the sysctls, and the policy rules that would drop
    /// this host's replies. Returns the number of rules.
    ///
    /// # Errors
    /// Fails if the kernel refuses to delete a rule.
    pub fn clean(rtnl: &mut Rtnl) -> Result<usize, NetlinkError> {
        conn_reuse_mode::restore();
        sync_threshold::restore();
        refresh_period::restore();
        receive::clean(rtnl)
    }

    /// Applies a configuration. `always` is the `lvs_sync_daemon` setting if it names no instance.
    pub fn configure(&mut self, always: Option<SyncDaemon>, balanced: Balanced, instances: &[Instance]) {
        self.services.configure(balanced);
        self.next_review = Time::ZERO;
        self.daemons.configure(always, instances, !self.machine.receiver.is_idle());
        self.resync.deadline = Some(Time::ZERO);
    }

    /// Notes that a network interface has changed.
    pub fn on_link_change(&mut self) {
        self.resync.on_change();
    }

    /// Returns the state of connection sync, or `None` without `lvs_sync_daemon`.
    pub fn connection_sync(&self, is_displaced: bool) -> Option<ConnectionSync> {
        self.resync.report(is_displaced)
    }

    /// Returns the state of the least prepared instance, or `None` if no instance has load-balanced services.
    pub fn status(&self, instances: &[Instance], host: &HostSnapshot, now: Time) -> Option<HandoverStatus> {
        self.machine.status(self.disabled.handover, &self.facts(instances, host, now))
    }

    /// Returns how the other directors compare with this one, or `None` without `tcpcheck watch --rules`.
    pub fn other_directors(
        &self,
        instances: &[Instance],
        host: &HostSnapshot,
        now: Time,
    ) -> Option<Vec<OtherDirector>> {
        self.comparison.status(instances, host, now)
    }

    /// Returns the drains of the other directors, or `None` without shared drains.
    pub fn shared_drains(&self, now: Time) -> Option<Vec<DrainPeer>> {
        self.comparison.shared_drains(now)
    }

    /// Returns the first and the latest time at which another director has reported that it could serve an instance.
    pub fn serving_peer(&self, instance: OwnerId, now: Time) -> Option<RangeInclusive<Time>> {
        self.comparison.serving_peer(instance, now)
    }

    /// Returns the kernel's sync daemons that should run now, or `None` while that is undecided.
    pub fn desired_sync_daemons(&self) -> Option<Vec<Daemon>> {
        self.daemons.desired()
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
        let is_expected = self.machine.receiver.is_taking_over(instance);
        match event {
            HandoverEvent::TakeoverExpected(_) if !is_expected => self.refresh(instances, &network.host, now),
            // A router that has won its election can wait for its sync group longer than a takeover stays expected.
            HandoverEvent::AddingVips if !is_expected && instance.router.predecessor().is_some() => {
                self.on_event(HandoverEvent::TakeoverExpected(Duration::ZERO), at, instances, network, now);
            }
            HandoverEvent::Transition(from, to) => {
                self.next_review = self.next_review.min(now + REVIEW_DELAY);
                if to == State::Master {
                    self.services.deadline = self.services.deadline.min(self.next_review);
                } else if from == State::Master {
                    self.refresh(instances, &network.host, now);
                }
            }
            _ => {}
        }
        self.step(Input::Instance(at, event), instances, network, now);
        if self.daemons.allows_dual_role(&instance.spec) {
            self.quiescer.on_event(event, instance, || self.services.site(instances, &network.host), now);
        }
        let is_receiving = !self.machine.receiver.is_idle();
        self.daemons.on_event(event, instance, self.driver.state().has_feed, is_receiving, now);
        self.resync.on_change();
    }

    /// Copies the connections of the instances with the indices `masters`, which are about to give up their VIPs.
    /// Returns true while they should wait for that. The caller must then ask again after each [`Handover::tick`].
    pub fn delays(
        &mut self,
        departure: Departure,
        masters: &[usize],
        instances: &[Instance],
        network: &mut NetworkIo,
        now: Time,
    ) -> bool {
        let waits = |machine: &Machine| masters.iter().any(|at| machine.sender.delays(&instances[*at]));
        if !masters.is_empty() && !waits(&self.machine) {
            self.refresh(instances, &network.host, now);
        }
        self.step(Input::Depart(departure, masters), instances, network, now);
        waits(&self.machine)
    }

    /// Returns true if a backup should not preempt its master yet, because that is still copying its connections.
    pub fn delays_preemption(&self, instance: &Instance) -> bool {
        self.machine.receiver.preemptions.is_held(instance)
    }

    /// Returns true if our services on the VIPs that this host holds have connections that can move to another director.
    pub fn has_connections(&mut self, instances: &[Instance], host: &HostSnapshot, now: Time) -> bool {
        self.refresh(instances, host, now);
        let holders = instances.iter().filter(|instance| instance.router.holds_vips());
        self.services.latest.load(&addresses(holders.map(|instance| &instance.spec))).has_entries
    }

    /// Reads captured packets, relayed packets and control messages.
    pub fn receive(&mut self, instances: &[Instance], network: &mut NetworkIo, now: Time) {
        for envelope in self.driver.receive() {
            let (facts, kind) = (self.facts(instances, &network.host, now), envelope.message.kind);
            // Nothing is started or refused because of an old reading of the services.
            let needs_services = |(_, instance): (usize, &Instance)| match instance.router.state() {
                State::Master => kind == Kind::Request && !self.machine.sender.delays(instance),
                State::Backup if kind == Kind::Offer => facts.obstacle(&instance.spec).is_some(),
                State::Backup => {
                    kind.announces_connections() && !self.machine.receiver.is_taking_over(instance)
                }
                _ => false,
            };
            if facts.named(&envelope.message).any(needs_services) {
                self.refresh(instances, &network.host, now);
            }
            self.step(Input::Message(&envelope), instances, network, now);
        }
        self.comparison.receive(instances, now);
    }

    /// Tells a tcpcheck that shares its drains if this director's role has changed.
    pub fn update_role(&mut self, instances: &[Instance]) {
        self.comparison.update_role(instances);
    }

    /// Returns the inputs for the routers that [`Handover::receive`] or [`Handover::tick`] has just produced.
    pub fn take_router_inputs(&mut self) -> Vec<(usize, router::Input)> {
        std::mem::take(&mut self.driver.router_inputs)
    }

    /// Returns true while this host still sends connections or forwards packets for its successor.
    pub fn is_handing_over(&self) -> bool {
        self.machine.sender.is_moving()
            || self.machine.sender.is_relaying()
            || self.daemons.switch_at.is_some()
    }

    /// Returns the time at which [`Handover::tick`] is due.
    pub fn deadline(&self) -> Option<Time> {
        earliest([
            Some(self.next_review.min(self.services.deadline)),
            self.machine.sender.deadline(),
            self.machine.receiver.deadline(),
            self.driver.deadline(),
            self.quiescer.deadline(),
            self.daemons.switch_at,
            self.resync.deadline,
            self.comparison.deadline(),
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
        let has_read = self.services.deadline <= now
            && self.services.tick(self.is_enabled(), instances, &network.host, now);
        if has_read || self.next_review <= now {
            self.next_review = now + REVIEW_INTERVAL;
            self.step(Input::Review, instances, network, now);
            self.comparison.review(instances, self.daemons.config(), &network.host, &self.driver.poll, now);
        }
        self.step(Input::Tick, instances, network, now);
        self.driver.tick(now);
        self.comparison.tick(instances, now);
        self.daemons.tick(instances, !self.machine.receiver.is_idle(), now);
        self.quiescer.tick(now);
        if self.resync.deadline.is_some_and(|due| due <= now) {
            // During a takeover or a split brain, the other director may have the newer state.
            let is_stale = |i: &Instance| self.machine.receiver.is_taking_over(i) || has_conflict(i);
            let repairs_templates = !self.disabled.template_repair;
            let plan =
                Plan::new(self.daemons.config(), repairs_templates, instances, is_stale, &network.host);
            self.resync.apply(plan, || self.services.site(instances, &network.host), now);
        }
    }

    /// Aborts all handovers and undoes their temporary changes to the host.
    pub fn end(&mut self, network: &mut NetworkIo) {
        self.step(Input::End, &[], network, Time::ZERO);
        self.daemons.end();
        self.quiescer.end();
        self.resync = Resync::default();
    }

    fn is_enabled(&self) -> bool {
        !self.disabled.handover && Path::new(IPVS).exists()
    }

    fn refresh(&mut self, instances: &[Instance], host: &HostSnapshot, now: Time) {
        if self.is_enabled() {
            self.services.refresh(instances, host, now);
        }
    }

    fn facts<'a>(&self, instances: &'a [Instance], host: &'a HostSnapshot, now: Time) -> Facts<'a> {
        let (balanced, services) = (self.services.balanced.clone(), self.services.latest.clone());
        let (sync_daemon, syncs_always) = (self.daemons.config().cloned(), self.daemons.always.is_some());
        Facts {
            instances,
            host,
            balanced,
            services,
            sync_daemon,
            syncs_always,
            driver: self.driver.state(),
            now,
        }
    }

    /// Passes an input to the state machines and performs their actions.
    pub(super) fn step(
        &mut self,
        input: Input<'_>,
        instances: &[Instance],
        network: &mut NetworkIo,
        now: Time,
    ) {
        let is_busy = self.machine.sender.deadline().is_some() || self.machine.receiver.deadline().is_some();
        if !is_busy && !self.is_enabled() {
            return;
        }
        let facts = self.facts(instances, &network.host, now);
        for action in self.machine.step(input, &facts) {
            if let Err(e) = self.driver.perform(action, &facts, &mut network.rtnl) {
                log::debug!("cannot use a socket of the handover: {e}");
            }
        }
    }
}

/// The descriptor is readable when [`Handover::receive`] has packets or notices to read.
impl AsFd for Handover {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.driver.poll.as_fd()
    }
}
