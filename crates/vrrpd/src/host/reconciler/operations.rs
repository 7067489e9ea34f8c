//! Executes passes and applies the state that owners share.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use lvs_core::ipvs::plan::Daemon;
use lvs_core::routing::Entry;
use lvs_core::time::Time;

use super::{Event, Reconciler};
use crate::config::Vmac;
use crate::host::addresses::AddressId;
use crate::host::error::log_attempt;
use crate::host::reconciler::change_order::Operation;
use crate::host::reconciler::owner_state::Owner;
use crate::host::snapshot::HostSnapshot;
use crate::host::sockets::network_io::NetworkIo;
use crate::host::sync_daemons::OwnedDaemon;
use crate::host::vmac;
use crate::instance::OwnerId;

const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// udev applies sysctl.d to a new interface within this time, overwriting the settings of a VMAC.
const UDEV_DELAY: Duration = Duration::from_secs(1);

impl Reconciler {
    /// Executes the next operation that brings an instance or the static configuration to its desired state, planning
    /// the operations first if necessary. Returns true when none is left.
    pub fn advance(&mut self, id: OwnerId, network: &mut NetworkIo, now: Time) -> bool {
        let Some(owner) = self.owners.get_mut(&id) else { return true };
        match owner.next_operation(&network.host) {
            Some(Operation::CreateVmacs) => self.create_vmacs(id, network, now),
            Some(Operation::Filter) => {
                if let Err(e) = self.filter.add(&filtered_addresses(owner).collect()) {
                    log::error!("{e}");
                }
            }
            Some(Operation::AddAddress(index)) => self.add_address(id, index, network),
            Some(Operation::RemoveAddress(address)) => self.remove_address(id, address, network),
            Some(Operation::RemoveVmac(vmac)) => self.remove_vmac(id, &vmac, network),
            Some(Operation::AddIpLine(index)) => self.add_ip_line(id, index, network),
            Some(Operation::RemoveIpLine(entry)) => self.remove_ip_line(id, &entry, network),
            None => {
                self.finish_pass(id, network, now);
                return true;
            }
        }
        false
    }

    fn finish_pass(&mut self, id: OwnerId, network: &mut NetworkIo, now: Time) {
        self.schedule(id, None);
        let Some(owner) = self.owners.get_mut(&id) else { return };
        let (outcome, was_changed) =
            (std::mem::take(&mut owner.outcome), std::mem::take(&mut owner.is_changed));
        owner.pass = None;
        if std::mem::take(&mut owner.checks_vmac_settings) {
            for vmac in &owner.desired.vmacs {
                if let Some(link) = vmac.link(&network.host) {
                    vmac.enforce_sysctls(link.index, false, &mut network.rtnl);
                }
            }
        }
        if !was_changed && (outcome.added_address || outcome.created_vmac) {
            owner.repairs.count(now);
        }
        if was_changed || outcome.added_address {
            // Routes of any owner may depend on the addresses that came or went.
            self.routes.request_check(now);
        }
        if owner.ip_lines.has_failed() {
            self.next_route_retry.get_or_insert(now + RETRY_INTERVAL);
        }
        let has_failed = !owner.failures.is_empty() || owner.vmac_error.is_some();
        let again = owner.is_outdated.then(|| owner.repairs.next_allowed(now));
        self.schedule(id, again.or(has_failed.then(|| now + RETRY_INTERVAL)));
        self.events.extend(outcome.added_address.then_some(Event::AddressesAdded(id)));
        self.events.extend((!outcome.restored.is_empty()).then_some(Event::Restored(id, outcome.restored)));
        self.events.push(Event::Settled(id));
        if was_changed {
            self.shared_is_outdated = true;
            self.state_file.mark_stale();
        }
    }

    fn add_address(&mut self, id: OwnerId, index: usize, network: &mut NetworkIo) {
        // An address that belonged to the host when the file was written is not listed in it.
        let may_be_unlisted =
            |owner: &Owner| !owner.desired.adopts_addresses && !owner.is_changed && owner.failures.is_empty();
        if self.owners.get(&id).is_some_and(|owner| !owner.is_recorded || may_be_unlisted(owner)) {
            self.save(&network.host);
        }
        let Some(owner) = self.owners.get_mut(&id) else { return };
        let Some(vip) = owner.desired.addresses.get(index) else { return };
        let belongs_to_host = self.host_addresses.contains(&vip.prefix.addr);
        let mark = id != OwnerId::STATIC && !owner.desired.adopts_addresses && !belongs_to_host;
        let (address, result) = (AddressId::of(vip), network.add_vip(vip, &owner.desired.vmacs, mark));
        let previous = owner.failures.remove(&address);
        log_attempt(&owner.desired.name, vip, previous.as_ref(), result.as_ref().err());
        match result {
            Ok(added) => {
                let existed = belongs_to_host || owner.owned.addresses.contains(&address);
                if added && existed && previous.is_none() {
                    let message = format!("{} was removed from {} by someone else", vip.prefix, vip.dev);
                    owner.outcome.restored.push(message);
                }
                if !belongs_to_host && (added || owner.desired.adopts_addresses) {
                    owner.owned.addresses.insert(address);
                }
                owner.outcome.added_address |= added;
            }
            Err(error) => drop(owner.failures.insert(address, error)),
        }
    }

    fn remove_address(&mut self, id: OwnerId, address: AddressId, network: &mut NetworkIo) {
        let Some(owner) = self.owners.get_mut(&id) else { return };
        owner.owned.addresses.remove(&address);
        let name = owner.desired.name.clone();
        let needs_it = |other: &&mut Owner| other.desired.kept_addresses().iter().any(|vip| address.is(vip));
        if let Some(new_owner) = self.owners.values_mut().find(needs_it) {
            new_owner.owned.addresses.insert(address);
            return;
        }
        network.garp.forget(address.prefix.addr);
        if let Err(e) = network.remove_address(&address) {
            log::error!("{name}: {e}");
        }
    }

    fn add_ip_line(&mut self, id: OwnerId, index: usize, network: &mut NetworkIo) {
        if self.owners.get(&id).is_some_and(|owner| !owner.is_recorded) {
            self.save(&network.host);
        }
        let Some(Owner { desired, ip_lines, outcome, .. }) = self.owners.get_mut(&id) else { return };
        let Some(line) = desired.ip_lines.get(index) else { return };
        if ip_lines.install(&desired.name, line, &mut network.rtnl) {
            outcome.restored.push(format!("{line} was gone"));
        }
        // Whether an entry without the mark is ours can change at any time.
        if !line.is_marked() {
            self.state_file.mark_stale();
        }
    }

    fn remove_ip_line(&mut self, id: OwnerId, entry: &Entry, network: &mut NetworkIo) {
        let (mut old_owner, mut heir) = (None, None);
        for (other, owner) in &mut self.owners {
            if *other == id {
                old_owner = Some(owner);
            } else if owner.desired.kept_ip_lines().iter().any(|line| line.entry == *entry) {
                heir = Some(&mut owner.ip_lines);
            }
        }
        if let Some(Owner { desired, ip_lines, .. }) = old_owner {
            ip_lines.remove(&desired.name, entry, heir, &mut network.rtnl);
        }
    }

    /// Creates the missing VMACs of an instance, unless an instance that a reload has removed still uses a conflicting
    /// one.
    pub(super) fn create_vmacs(&mut self, id: OwnerId, network: &mut NetworkIo, now: Time) {
        let Some(Owner { desired, owned, .. }) = self.owners.get(&id) else { return };
        let retiring = || self.owners.values().filter(|o| o.desired.retired).flat_map(|o| &o.owned.vmacs);
        if desired.retired || desired.vmacs.iter().any(|new| retiring().any(|old| new.excludes(old))) {
            return;
        }
        let is_replaced =
            |old: &&Vmac| desired.vmacs.iter().any(|new| new.name == old.name && new.mac != old.mac);
        for old in owned.vmacs.iter().filter(is_replaced).cloned().collect::<Vec<_>>() {
            self.remove_vmac(id, &old, network);
        }
        let Some(owner) = self.owners.get_mut(&id) else { return };
        let result = network.create_vmacs(&owner.desired.vmacs);
        let error = result.as_ref().err();
        if let Some(e) = error.filter(|_| error != owner.vmac_error.as_ref()) {
            log::error!("{}: {e}", owner.desired.name);
        }
        owner.vmac_error = error.cloned();
        if result == Ok(true) {
            owner.outcome.created_vmac = true;
            self.next_audit = self.next_audit.min(now + UDEV_DELAY);
        }
        // Transmission is disabled on a new VMAC, and possibly on one that a reload has moved from another instance.
        if owner.transmits {
            self.allow_transmit(id, true, network);
        }
    }

    fn remove_vmac(&mut self, id: OwnerId, old: &Vmac, network: &mut NetworkIo) {
        if let Some(owner) = self.owners.get_mut(&id) {
            owner.owned.vmacs.retain(|vmac| vmac != old);
        }
        let Some(link) = vmac::find(&network.host, &old.name, old.mac) else { return };
        let mut desired = self.owners.values().flat_map(|owner| &owner.desired.vmacs);
        if !desired.any(|vmac| vmac.name == old.name && vmac.link(&network.host).is_some()) {
            if let Err(e) = vmac::remove(link, &mut network.rtnl) {
                log::error!("{e}");
            }
        }
    }

    /// Lets the VMACs of an instance transmit, or blocks those that no other transmitting instance shares. This takes
    /// effect at once, because its order relative to an advertisement matters.
    pub fn allow_transmit(&mut self, id: OwnerId, allow: bool, network: &mut NetworkIo) {
        let Some(owner) = self.owners.get_mut(&id) else { return };
        owner.transmits = allow;
        let Some(Owner { desired, .. }) = self.owners.get(&id) else { return };
        let transmitting = || self.owners.values().filter(|o| o.transmits).flat_map(|o| &o.desired.vmacs);
        for vmac in desired.vmacs.iter().filter(|vmac| allow || !transmitting().any(|other| other == *vmac)) {
            if let Err(e) = vmac.allow_transmit(allow, &network.host, &mut network.rtnl) {
                log::warn!("{}: {e}", desired.name);
            }
        }
    }

    /// Sets the sync daemons that should run and applies a change at once. `None` leaves the kernel's daemons as they are.
    pub fn set_sync_daemons(&mut self, desired: Option<Vec<Daemon>>, host: &HostSnapshot) {
        if desired.is_some_and(|desired| self.sync_daemons.set_desired(desired)) {
            self.reconcile_sync_daemons(host);
        }
    }

    /// Returns the sync daemons that vrrpd has started or adopted.
    pub fn owned_sync_daemons(&self) -> &[OwnedDaemon] {
        self.sync_daemons.owned()
    }

    /// Returns true if another program's sync daemon stays in the place of vrrpd's.
    pub fn is_sync_daemon_displaced(&self) -> bool {
        self.sync_daemons.is_displaced()
    }

    fn reconcile_sync_daemons(&mut self, host: &HostSnapshot) {
        let operations = self.sync_daemons.prepare(host);
        if !operations.is_empty() {
            self.save(host);
        }
        if self.sync_daemons.apply(&operations) {
            self.state_file.mark_stale();
        }
    }

    /// Reconciles the sysctls, the `no_accept` filter and the sync daemons, and forgets removed instances whose cleanup
    /// is complete.
    pub(super) fn reconcile_shared(&mut self, network: &mut NetworkIo, now: Time) {
        self.shared_is_outdated = false;
        self.owners.retain(|_, o| !o.is_removed || o.due.is_some());
        let required = self.owners.values().flat_map(|owner| &owner.desired.sysctls).collect();
        let writes = self.sysctls.prepare(&required, &network.host, now);
        if !writes.is_empty() {
            self.save(&network.host);
        }
        if self.sysctls.apply(&writes) {
            self.state_file.mark_stale();
        }
        let filtered: BTreeSet<IpAddr> = self.owners.values().flat_map(filtered_addresses).collect();
        if let Err(e) = self.filter.set_to(&filtered) {
            log::error!("{e}");
        }
        self.reconcile_sync_daemons(&network.host);
    }
}

/// Returns an instance's addresses that the `no_accept` filter must contain: those that are or will be set.
fn filtered_addresses(owner: &Owner) -> impl Iterator<Item = IpAddr> {
    let desired = owner.desired.kept_addresses().iter().map(|vip| vip.prefix.addr);
    let owned = owner.owned.addresses.iter().map(|address| address.prefix.addr);
    desired.chain(owned).take_while(|_| owner.desired.drops_packets)
}
