//! The reconciler's bookkeeping for one instance or for the static configuration.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use lvs_core::time::Time;

use crate::host::addresses::AddressId;
use crate::host::error::HostError;
use crate::host::reconciler::change_order::{Operation, Owned, plan};
use crate::host::reconciler::desired_state::DesiredState;
use crate::host::routes::InstalledLines;
use crate::host::snapshot::HostSnapshot;

#[derive(Default)]
pub(super) struct Owner {
    pub(in crate::host) desired: DesiredState,
    pub(in crate::host) owned: Owned,
    pub(in crate::host) ip_lines: InstalledLines,
    /// The desired addresses that could not be added.
    pub(in crate::host) failures: BTreeMap<AddressId, HostError>,
    pub(super) vmac_error: Option<HostError>,
    /// The operations that remain of the running reconciliation, which brings the host to the `desired` state.
    pub(super) pass: Option<VecDeque<Operation>>,
    /// What has changed since the last reconciliation finished.
    pub(in crate::host) outcome: Outcome,
    /// When the next reconciliation starts, or the running one was due.
    pub(in crate::host) due: Option<Time>,
    /// No reconciliation has finished since `desired` changed.
    pub(in crate::host) is_changed: bool,
    /// The host may have changed since the running reconciliation was planned.
    pub(super) is_outdated: bool,
    /// The state file lists everything in `desired`.
    pub(super) is_recorded: bool,
    /// The next reconciliation also verifies the sysctls of the VMACs.
    pub(super) checks_vmac_settings: bool,
    /// The next reconciliation also verifies the routes and rules.
    pub(super) checks_ip_lines: bool,
    /// The instance is gone. This record is dropped once its addresses and VMACs have been removed.
    pub(super) is_removed: bool,
    /// True if the instance's VMACs may transmit.
    pub(super) transmits: bool,
    pub(super) repairs: RepairLimit,
}

#[derive(Default)]
pub(super) struct Outcome {
    pub(super) added_address: bool,
    pub(super) created_vmac: bool,
    /// Log messages for addresses, routes and rules that someone else had removed.
    pub(in crate::host) restored: Vec<String>,
}

impl Owner {
    /// Replaces the desired state and discards the operations planned for the old one.
    pub(in crate::host) fn set_desired(&mut self, new: DesiredState) {
        let old = std::mem::replace(&mut self.desired, new);
        let new = &self.desired;
        self.is_recorded &=
            (&old.addresses, &old.ip_lines, &old.vmacs) == (&new.addresses, &new.ip_lines, &new.vmacs);
        self.failures.retain(|id, _| new.kept_addresses().iter().any(|vip| id.is(vip)));
        for vmac in &new.vmacs {
            if !self.owned.vmacs.contains(vmac) {
                self.owned.vmacs.push(vmac.clone());
            }
        }
        (self.pass, self.is_changed) = (None, true);
    }

    /// Returns the next operation towards the desired state, planning the operations first if necessary. Returns `None`
    /// when all planned operations are done.
    pub(super) fn next_operation(&mut self, host: &HostSnapshot) -> Option<Operation> {
        if self.pass.is_none() {
            let mut pass = plan(&self.desired, &self.owned, host);
            // A failure that needs no retry has been resolved by someone else.
            let added = |op: &Operation| {
                if let Operation::AddAddress(index) = op { self.desired.addresses.get(*index) } else { None }
            };
            if !self.failures.is_empty() {
                let retried: BTreeSet<AddressId> = pass.iter().filter_map(added).map(AddressId::of).collect();
                self.failures.retain(|address, _| retried.contains(address));
            }
            self.vmac_error.take_if(|_| !pass.contains(&Operation::CreateVmacs));
            // The kernel deletes routes together with their source address.
            let is_check =
                std::mem::take(&mut self.checks_ip_lines) || pass.iter().any(|op| added(op).is_some());
            pass.extend(self.ip_lines.plan(&self.desired, is_check));
            (self.pass, self.is_outdated) = (Some(pass), false);
        }
        self.pass.as_mut()?.pop_front()
    }

    /// Returns true if the kernel rejects an address without `no_track`, or the VMAC that it belongs on.
    pub(super) fn has_rejected_address(&self) -> bool {
        let vmac_rejected = self.vmac_error.as_ref().is_some_and(HostError::is_rejection);
        let mut rejected = self.failures.iter().filter(|(_, error)| vmac_rejected || error.is_rejection());
        rejected.any(|(id, _)| self.desired.addresses.iter().any(|vip| !vip.no_track && id.is(vip)))
    }
}

/// This many repairs are made without delay. After that there is one per [`REPAIR_INTERVAL`], so that vrrpd does not spin
/// against a program that keeps undoing them.
const REPAIR_BURST: u32 = 20;

const REPAIR_INTERVAL: Duration = Duration::from_secs(1);

/// A token bucket that limits how often vrrpd restores addresses and VMACs that another program removes.
#[derive(Default)]
pub(super) struct RepairLimit {
    /// When the bucket is full again.
    full_at: Time,
}

impl RepairLimit {
    pub(super) fn count(&mut self, now: Time) {
        self.full_at = self.full_at.max(now) + REPAIR_INTERVAL;
    }

    /// Returns the earliest time of the next repair.
    pub(super) fn next_allowed(&self, now: Time) -> Time {
        now + (self.full_at - now).saturating_sub(REPAIR_INTERVAL * (REPAIR_BURST - 1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Vip;
    use crate::host::reconciler::desired_state::Presence;

    #[test]
    fn a_failed_address_that_is_no_longer_desired_is_not_retried() {
        let vip = Vip::plain("eth0", "10.0.0.100/32".parse().unwrap());
        let mut owner = Owner::default();
        owner.failures.insert(AddressId::of(&vip), HostError::NoInterface("eth0".to_owned()));
        owner.set_desired(DesiredState {
            presence: Presence::Present,
            addresses: vec![vip],
            ..DesiredState::default()
        });
        assert_eq!(owner.failures.len(), 1);
        owner.set_desired(DesiredState::default());
        assert!(owner.failures.is_empty());
    }

    #[test]
    fn repairs_slow_down_after_a_burst_and_recover() {
        let (mut limit, mut now) = (RepairLimit::default(), Time::ZERO);
        for _ in 0..REPAIR_BURST + 10 {
            now = limit.next_allowed(now);
            limit.count(now);
        }
        assert_eq!(now - Time::ZERO, 10 * REPAIR_INTERVAL);
        let later = now + 2 * REPAIR_INTERVAL;
        assert_eq!(limit.next_allowed(later), later);
    }
}
