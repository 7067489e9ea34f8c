//! Records what vrrpd owns in the state file, and takes over from the previous run.

use std::collections::BTreeMap;

use lvs_core::sys::clock;

use super::Reconciler;
use crate::config::{Spec, StaticConfig};
use crate::host::addresses::AddressId;
use crate::host::error::HostError;
use crate::host::interface_sysctls::Sysctls;
use crate::host::leftovers::{self, Leftover};
use crate::host::reconciler::owner_state::Owner;
use crate::host::snapshot::HostSnapshot;
use crate::host::sockets::network_io::NetworkIo;
use crate::host::state_file::{Record, SaveError, SavedState};
use crate::host::sync_daemons::{self, SyncDaemons};
use crate::instance::OwnerId;
use crate::maintenance::Maintenance;
use crate::process::vrid_lock::VridLocks;

impl Reconciler {
    /// Removes what the previous run left behind. Static objects that are still configured, sysctls and sync daemons are
    /// inherited instead, so that a restart does not interrupt them.
    ///
    /// # Errors
    /// A VIP cannot be removed, or the daemon lacks the privilege to change addresses.
    pub fn recover(
        &mut self,
        mut saved: SavedState,
        static_config: &StaticConfig,
        specs: &[&Spec],
        network: &mut NetworkIo,
        locks: &mut VridLocks,
    ) -> Result<(), HostError> {
        if let Some(record) = &mut saved.static_objects {
            let is_configured =
                |address: &AddressId| static_config.addresses.iter().any(|vip| address.is(vip));
            let (inherited, obsolete) = record.addresses.drain(..).partition(is_configured);
            record.addresses = obsolete;
            let owner = self.owners.entry(OwnerId::STATIC).or_default();
            owner.owned.addresses.extend::<Vec<_>>(inherited);
            static_config
                .ip_lines
                .iter()
                .filter(|line| record.lines.contains(&line.remove))
                .for_each(|l| owner.ip_lines.inherit(l));
            record
                .lines
                .retain(|recorded| !static_config.ip_lines.iter().any(|line| line.remove == *recorded));
        }
        let is_static = |address: &AddressId| static_config.addresses.iter().any(|vip| address.is(vip));
        leftovers::remove_vips(specs, network, is_static, &mut Leftover::log)?;
        let mut errors = leftovers::remove_vmacs_and_routes(specs, network, &mut Leftover::log);
        errors.extend(leftovers::remove_recorded(&saved, network, locks, &mut |what| {
            log::warn!("{what} was left by an earlier run, and is not in the configuration: removed");
        }));
        errors.iter().for_each(|e| log::error!("cannot remove what an earlier run has left: {e}"));
        sync_daemons::stop_handover_daemons(&mut Leftover::log);
        locks.keep(specs.iter().copied());
        self.sysctls = Sysctls::inherit(saved.sysctls, clock::now());
        self.sync_daemons = SyncDaemons::inherit(saved.sync_daemons);
        Ok(())
    }

    /// Removes the VIPs of instances that a reload has added, which start as backup, unless another instance or the
    /// static configuration has them.
    pub fn remove_stray_vips(&self, specs: &[&Spec], network: &mut NetworkIo) {
        let is_desired = |address: &AddressId| {
            self.owners.values().flat_map(|owner| owner.desired.kept_addresses()).any(|vip| address.is(vip))
        };
        let keep = |address: &AddressId| {
            self.host_addresses.contains(&address.prefix.addr) || self.owns(address) || is_desired(address)
        };
        if let Err(e) = leftovers::remove_vips(specs, network, keep, &mut Leftover::log) {
            log::error!("{e}");
        }
    }

    /// Writes to the state file at once which instances are released for maintenance.
    ///
    /// # Errors
    /// The file cannot be written, and the previous maintenance state still applies.
    pub fn save_maintenance(
        &mut self,
        maintenance: &Maintenance,
        specs: &[&Spec],
        host: &HostSnapshot,
    ) -> Result<(), SaveError> {
        let previous = std::mem::replace(&mut self.state_file.intent, (maintenance, specs).into());
        self.try_save(host).inspect_err(|_| self.state_file.intent = previous)
    }

    /// Sets which instances the next write of the state file lists as released for maintenance.
    pub fn update_maintenance(&mut self, maintenance: &Maintenance, specs: &[&Spec]) {
        self.state_file.intent = (maintenance, specs).into();
        self.state_file.mark_stale();
    }

    /// Recreates the lock file and the state file after someone deleted them.
    pub fn restore_files(&mut self) {
        self.state_file.restore();
    }

    /// Brings the state file up to date. A failure is logged and retried, but must not hold up a failover.
    pub fn save(&mut self, host: &HostSnapshot) {
        let _ = self.try_save(host);
    }

    fn try_save(&mut self, host: &HostSnapshot) -> Result<(), SaveError> {
        let started = clock::now();
        let mut records: BTreeMap<&str, Record> = BTreeMap::new();
        for owner in self.owners.values() {
            self.add_to_record(records.entry(&owner.desired.claim).or_default(), owner, host);
        }
        let saved = SavedState {
            sysctls: self.sysctls.changed().to_vec(),
            sync_daemons: self.sync_daemons.owned().to_vec(),
            ..SavedState::from_records(records)
        };
        self.owners.values_mut().for_each(|owner| owner.is_recorded = true);
        self.state_file.save(saved, started)
    }

    /// Adds to `record` the addresses, VMACs, routes and rules that an instance or the static configuration has or is
    /// about to create.
    fn add_to_record(&self, record: &mut Record, owner: &Owner, host: &HostSnapshot) {
        let will_own = |address: &AddressId| {
            let is_foreign = !owner.desired.adopts_addresses && address.exists(host);
            !is_foreign && !self.host_addresses.contains(&address.prefix.addr)
        };
        let desired = owner.desired.addresses.iter().map(AddressId::of);
        record.addresses.extend(desired.filter(will_own).chain(owner.owned.addresses.iter().cloned()));
        record.links.extend(owner.owned.vmacs.iter().map(|vmac| (vmac.name.clone(), vmac.mac)));
        record.lines.extend(owner.ip_lines.owned(&owner.desired).map(|line| line.remove.clone()));
    }
}
