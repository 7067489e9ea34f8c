//! The reconciler's state, and when it runs.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;
use std::os::fd::{AsFd, BorrowedFd};
use std::time::Duration;

use lvs_core::sys::clock;
use lvs_core::sys::rtnl::Change;
use lvs_core::time::{Time, earliest};

use super::lock_probe::LockProbe;
use crate::config::{StaticConfig, Vip};
use crate::host::addresses::AddressId;
use crate::host::addresses::no_accept::AcceptFilter;
use crate::host::addresses::primary_address::HostSubnets;
use crate::host::interface_sysctls::Sysctls;
use crate::host::reconciler::desired_state::{DesiredState, Presence};
use crate::host::reconciler::owner_state::Owner;
use crate::host::routes::RouteWatch;
use crate::host::sockets::network_io::NetworkIo;
use crate::host::state_file::StateFile;
use crate::host::sync_daemons::SyncDaemons;
use crate::instance::{Instance, OwnerId};
use crate::protocol::params::OWNER;

/// The interval at which the host is compared with the desired state, to find changes that the kernel does not report.
const AUDIT_INTERVAL: Duration = Duration::from_secs(10);

/// A result of reconciling the host that the daemon must react to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// Addresses were added and need gratuitous ARP.
    AddressesAdded(OwnerId),
    /// Objects that someone else had removed were restored. The strings are log messages.
    Restored(OwnerId, Vec<String>),
    /// The list of objects that could not be set may have changed.
    Settled(OwnerId),
}

/// Keeps the host's addresses, VMACs, routes, rules, sysctls, `no_accept` filter and sync daemons in the desired state.
/// Its descriptor is readable when [`Reconciler::poll_routes`] has work.
pub struct Reconciler {
    pub(super) owners: BTreeMap<OwnerId, Owner>,
    /// The instances (or the static configuration) that are scheduled for reconciliation, earliest first.
    queue: BTreeSet<(Time, OwnerId)>,
    /// Addresses that the host had before an address owner (priority 255) listed them. They are never removed.
    pub(super) host_addresses: BTreeSet<IpAddr>,
    /// The static addresses that the host did not have when the configuration was loaded.
    pub added_statics: BTreeSet<IpAddr>,
    pub(super) routes: RouteWatch,
    host_subnets: HostSubnets,
    pub(super) sysctls: Sysctls,
    pub(super) filter: AcceptFilter,
    pub(super) sync_daemons: SyncDaemons,
    pub(super) state_file: StateFile,
    /// The sysctls, `no_accept` filter and sync daemons, which all instances share, must be reconciled.
    pub(super) shared_is_outdated: bool,
    pub(super) next_audit: Time,
    /// The latest time at which to retry the routes and rules that have failed.
    pub(super) next_route_retry: Option<Time>,
    lock_probe: LockProbe,
    pub(super) events: Vec<Event>,
}

impl Reconciler {
    /// Creates a reconciler without changing the host. `name` is the daemon's name, which its nftables table shares.
    ///
    /// # Errors
    /// Out of file descriptors.
    pub fn new(name: &str, state_file: StateFile) -> io::Result<Self> {
        Ok(Self {
            owners: BTreeMap::new(),
            queue: BTreeSet::new(),
            host_addresses: BTreeSet::new(),
            added_statics: BTreeSet::new(),
            routes: RouteWatch::new()?,
            host_subnets: HostSubnets::default(),
            sysctls: Sysctls::default(),
            filter: AcceptFilter::new(name),
            sync_daemons: SyncDaemons::default(),
            state_file,
            shared_is_outdated: false,
            next_audit: clock::now() + AUDIT_INTERVAL,
            next_route_retry: None,
            lock_probe: LockProbe::default(),
            events: Vec::new(),
        })
    }

    /// Applies a configuration. VMACs are created at once, because the instances open their sockets on them.
    pub fn configure(
        &mut self,
        static_config: &StaticConfig,
        instances: &[Instance],
        network: &mut NetworkIo,
        now: Time,
    ) {
        self.find_host_addresses(instances, network);
        self.restore_primary_addresses(network, now);
        self.set_desired(OwnerId::STATIC, DesiredState::of_static(static_config), now);
        self.added_statics = self.static_addresses().filter(|addr| !network.host.owns(*addr)).collect();
        instances.iter().for_each(|instance| self.set_desired(instance.id, DesiredState::of(instance), now));
        self.routes.watch(instances.iter().flat_map(|i| &i.spec.ip_lines).chain(&static_config.ip_lines));
        if let Err(e) = self.filter.prepare(self.owners.values().any(|owner| owner.desired.drops_packets)) {
            log::error!("{e}");
        }
        self.save(&network.host);
        instances.iter().for_each(|instance| self.create_vmacs(instance.id, network, now));
        self.reconcile_shared(network, now);
    }

    fn find_host_addresses(&mut self, instances: &[Instance], network: &NetworkIo) {
        self.host_addresses.retain(|addr| instances.iter().any(|i| i.spec.has_vip(*addr)));
        for vip in instances.iter().filter(|i| i.spec.params.priority == OWNER).flat_map(|i| &i.spec.vips) {
            let belongs_to_host = network.has_vip(vip) && !self.owns(&AddressId::of(vip));
            if belongs_to_host && self.host_addresses.insert(vip.prefix.addr) {
                log::info!("{vip} existed already: with priority 255, it stays after a fault or a stop");
            }
        }
    }

    /// Returns the addresses of `static_ipaddress`.
    pub fn static_addresses(&self) -> impl Iterator<Item = IpAddr> {
        let owner = self.owners.get(&OwnerId::STATIC);
        owner.into_iter().flat_map(|owner| &owner.desired.addresses).map(|address| address.prefix.addr)
    }

    /// Schedules the missing `no_track` entries of an instance or the static configuration to be added again.
    pub fn restore_untracked(&mut self, id: OwnerId, network: &NetworkIo, now: Time) {
        let Some(Owner { desired, owned, ip_lines, is_outdated, .. }) = self.owners.get_mut(&id) else {
            return;
        };
        // An address that vrrpd does not own yet is added whether or not it is tracked.
        for vip in desired.kept_addresses().iter().filter(|vip| vip.no_track && !network.has_vip(vip)) {
            owned.addresses.remove(&AddressId::of(vip));
        }
        ip_lines.request_full_check();
        *is_outdated = true;
        self.schedule(id, Some(now));
    }

    pub(crate) fn owns(&self, address: &AddressId) -> bool {
        self.owners.values().any(|owner| owner.owned.addresses.contains(address))
    }

    /// Updates an instance's desired addresses, routes and rules after a VRRP state change. This is cheap if nothing
    /// changed.
    pub fn follow(&mut self, instance: &Instance, now: Time) {
        if self.owners.get(&instance.id).is_some_and(|owner| owner.desired.presence != Presence::of(instance))
        {
            self.set_desired(instance.id, DesiredState::of(instance), now);
        }
    }

    /// Schedules the removal of everything that vrrpd has set for an instance or for the static configuration.
    pub fn remove(&mut self, id: OwnerId, now: Time) {
        let Some(owner) = self.owners.get_mut(&id) else { return };
        owner.is_removed = true;
        let (name, claim) = (owner.desired.name.clone(), owner.desired.claim.clone());
        self.set_desired(id, DesiredState { name, claim, retired: true, ..DesiredState::default() }, now);
    }

    pub(super) fn set_desired(&mut self, id: OwnerId, desired: DesiredState, now: Time) {
        let owner = self.owners.entry(id).or_default();
        if owner.desired != desired {
            owner.set_desired(desired);
            self.state_file.mark_stale();
            self.schedule(id, Some(now));
        }
    }

    /// Schedules the reconciliation of `id` for `due`, unless it is due earlier already. `None` cancels it.
    pub(super) fn schedule(&mut self, id: OwnerId, due: Option<Time>) {
        let Some(owner) = self.owners.get_mut(&id) else { return };
        let due = due.map(|due| owner.due.map_or(due, |old| old.min(due)));
        if let Some(old) = std::mem::replace(&mut owner.due, due) {
            self.queue.remove(&(old, id));
        }
        self.queue.extend(due.map(|due| (due, id)));
    }

    /// Schedules the reconciliation of whatever these link and address changes may have affected.
    pub fn observe(&mut self, changes: &[Change], now: Time) {
        // The kernel deletes routes together with their interface or source address, and does not report that.
        let loses_objects = |c: &Change| !matches!(c, Change::Address(_) | Change::ReversePath(_));
        let alters_settings = |c: &Change| matches!(c, Change::ReversePath(_) | Change::Lost);
        if changes.iter().any(loses_objects) {
            self.routes.request_check(now);
        }
        if changes.iter().any(|c| !matches!(c, Change::Address(_))) {
            self.compare_all(changes.iter().any(alters_settings), now);
        }
        self.shared_is_outdated |= !changes.is_empty();
    }

    /// Moves the VIPs that have displaced the host's primary address in their subnet behind it.
    pub fn restore_primary_addresses(&mut self, network: &mut NetworkIo, now: Time) {
        let instances = self.owners.iter().filter(|(id, _)| **id != OwnerId::STATIC);
        let vips = instances.flat_map(|(_, owner)| &owner.owned.addresses).collect();
        let displacing = self.host_subnets.displacing_vips(&network.host, &vips);
        let Some(primary) = displacing.last() else { return };
        log::warn!(
            "{primary} has displaced this host's own address as the primary one: adding the subnet's VIPs again"
        );
        for address in &displacing {
            if let Err(e) = network.make_secondary(address) {
                log::error!("{e}");
            }
        }
        self.compare_all(false, now);
    }

    fn compare_all(&mut self, with_vmac_settings: bool, now: Time) {
        let mut due = Vec::new();
        for (id, owner) in &mut self.owners {
            if !owner.desired.kept_addresses().is_empty() || !owner.desired.vmacs.is_empty() {
                owner.is_outdated = true;
                owner.checks_vmac_settings |= with_vmac_settings;
                due.push((*id, owner.repairs.next_allowed(now)));
            }
        }
        due.into_iter().for_each(|(id, due)| self.schedule(id, Some(due)));
    }

    /// Reads the kernel's reports of deleted routes and rules.
    pub fn poll_routes(&mut self, now: Time) {
        let mut destinations = BTreeSet::new();
        self.routes.read(now, |to| _ = destinations.insert(to));
        self.owners.values_mut().for_each(|owner| owner.ip_lines.on_deleted(&destinations));
    }

    fn check_ip_lines(&mut self, now: Time) {
        self.routes.start_check(now);
        let mut due = Vec::new();
        for (id, owner) in
            self.owners.iter_mut().filter(|(_, owner)| !owner.desired.kept_ip_lines().is_empty())
        {
            (owner.is_outdated, owner.checks_ip_lines) = (true, true);
            due.push(*id);
        }
        due.into_iter().for_each(|id| self.schedule(id, Some(now)));
    }

    fn retry_ip_lines(&mut self, now: Time) {
        self.next_route_retry = None;
        let mut due = Vec::new();
        for (id, owner) in self.owners.iter_mut().filter(|(_, owner)| owner.ip_lines.has_failed()) {
            owner.ip_lines.request_retry();
            due.push(*id);
        }
        due.into_iter().for_each(|id| self.schedule(id, Some(now)));
    }

    fn next_verification(&self) -> Option<Time> {
        earliest([self.routes.deadline(), self.next_route_retry, Some(self.next_audit)])
            .map(|due| due.max(self.lock_probe.next_poll))
    }

    /// Once the rtnl lock is free, retries failed routes and starts the route check and the audit if they are due.
    fn verify(&mut self, now: Time) {
        let needs_lock = |o: &Owner| !o.desired.vmacs.is_empty() || !o.desired.ip_lines.is_empty();
        if self.owners.values().any(needs_lock) && !self.lock_probe.poll(now) {
            return;
        }
        self.retry_ip_lines(now);
        if self.routes.deadline().is_some_and(|due| due <= now) {
            self.check_ip_lines(now);
        }
        if self.next_audit <= now {
            (self.next_audit, self.shared_is_outdated) = (now + AUDIT_INTERVAL, true);
            self.sync_daemons.request_check();
            self.compare_all(true, now);
        }
    }

    /// Returns when [`Reconciler::step`] has work.
    pub fn deadline(&self) -> Option<Time> {
        earliest([
            self.queue.first().map(|(due, _)| *due),
            self.shared_is_outdated.then_some(Time::ZERO),
            self.state_file.deadline(),
            self.next_verification(),
        ])
    }

    /// Performs the next short piece of reconciliation work. Returns false if nothing was due.
    pub fn step(&mut self, network: &mut NetworkIo, now: Time) -> bool {
        let is_due = |deadline: Option<Time>| deadline.is_some_and(|due| due <= now);
        if let Some((_, id)) = self.queue.first().copied().filter(|(due, _)| *due <= now) {
            self.advance(id, network, now);
        } else if self.shared_is_outdated {
            self.reconcile_shared(network, now);
        } else if is_due(self.state_file.deadline()) {
            self.save(&network.host);
        } else if is_due(self.next_verification()) {
            self.verify(now);
        } else {
            return false;
        }
        true
    }

    /// Blocks until the desired state is applied. Only for use while no router runs.
    pub fn settle(&mut self, network: &mut NetworkIo) {
        while !self.is_settled() && self.step(network, clock::now()) {}
    }

    /// Removes everything that vrrpd has set. Blocks until that is done.
    pub fn shut_down(&mut self, network: &mut NetworkIo) {
        let ids: Vec<OwnerId> = self.owners.keys().copied().collect();
        ids.into_iter().for_each(|id| self.remove(id, clock::now()));
        self.settle(network);
        self.reconcile_shared(network, clock::now());
        if let Err(e) = self.filter.remove_table() {
            log::error!("{e}");
        }
        self.save(&network.host);
    }

    /// Returns true if the last change to the desired state of an instance or the static configuration is not
    /// completely applied yet.
    pub fn is_busy(&self, id: OwnerId) -> bool {
        self.owners.get(&id).is_some_and(|owner| owner.is_changed)
    }

    /// Returns true if every change of the desired state has been applied or has failed.
    pub fn is_settled(&self) -> bool {
        !self.shared_is_outdated && self.owners.keys().all(|id| !self.is_busy(*id))
    }

    /// Takes the events since the last call.
    pub fn take_events(&mut self) -> Vec<Event> {
        std::mem::take(&mut self.events)
    }

    /// Returns the addresses of an instance or the static configuration that could not be set, with the reasons.
    pub fn failed_addresses(&self, id: OwnerId) -> Vec<(Vip, String)> {
        let Some(owner) = self.owners.get(&id).filter(|owner| !owner.failures.is_empty()) else {
            return Vec::new();
        };
        let failure = |vip: &Vip| Some((vip.clone(), owner.failures.get(&AddressId::of(vip))?.to_string()));
        owner.desired.addresses.iter().filter_map(failure).collect()
    }

    /// Describes the routes and rules of an instance or the static configuration that could not be set.
    pub fn failed_ip_lines(&self, id: OwnerId) -> Vec<String> {
        let Some(Owner { desired, ip_lines, .. }) = self.owners.get(&id) else { return Vec::new() };
        desired
            .kept_ip_lines()
            .iter()
            .filter_map(|line| Some(format!("{line}: {}", ip_lines.error(line)?)))
            .collect()
    }

    /// Returns true if the kernel rejects one of the instance's addresses that do not have `no_track`.
    pub fn has_rejected_address(&self, id: OwnerId) -> bool {
        self.owners.get(&id).is_some_and(Owner::has_rejected_address)
    }
}

impl AsFd for Reconciler {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.routes.as_fd()
    }
}
