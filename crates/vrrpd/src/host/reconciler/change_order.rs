//! Computes the changes that take one owner's addresses and VMACs to the desired state.

use std::collections::{BTreeSet, VecDeque};

use lvs_core::routing::Entry;

use crate::config::{Vip, Vmac};
use crate::host::addresses::AddressId;
use crate::host::reconciler::desired_state::{DesiredState, Presence};
use crate::host::snapshot::HostSnapshot;
use crate::host::vmac;

/// The addresses and VMACs that vrrpd has created or adopted for one instance or for the static configuration. vrrpd
/// removes no others.
#[derive(Clone, Debug, Default)]
pub struct Owned {
    /// The owned addresses. One that someone else deleted stays listed.
    pub addresses: BTreeSet<AddressId>,
    /// VMACs, including those that are about to be created.
    pub vmacs: Vec<Vmac>,
}

/// One short operation on the host. Indices refer to the lists in [`DesiredState`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Create or bring up the VMACs.
    CreateVmacs,
    /// Add the addresses to the `no_accept` filter.
    Filter,
    /// Add the desired address with this index.
    AddAddress(usize),
    /// Remove an address, unless another instance or the static configuration needs it.
    RemoveAddress(AddressId),
    /// Remove a VMAC, unless another instance needs it.
    RemoveVmac(Vmac),
    /// Add the desired route or rule with this index, unless it exists.
    AddIpLine(usize),
    /// Remove a route or rule, unless another instance or the static configuration needs it.
    RemoveIpLine(Box<Entry>),
}

/// Returns the operations in execution order. New addresses are added before old ones are removed wherever the kernel allows
/// both at once.
pub fn plan(desired: &DesiredState, owned: &Owned, host: &HostSnapshot) -> VecDeque<Operation> {
    let mut operations = VecDeque::new();
    if !desired.retired && desired.vmacs.iter().any(|vmac| vmac.needs_setup(host)) {
        operations.push_back(Operation::CreateVmacs);
    }
    let kept: BTreeSet<AddressId> = desired.kept_addresses().iter().map(AddressId::of).collect();
    let mut missing = Vec::new();
    if desired.presence == Presence::Present {
        operations.extend(desired.drops_packets.then_some(Operation::Filter));
        missing.extend(
            desired.addresses.iter().enumerate().filter(|(_, vip)| needs_adding(vip, desired, owned, host)),
        );
    }
    // An interface can have an IPv6 address only once, whatever its prefix length.
    let blocks = |old: &&AddressId| {
        old.prefix.addr.is_ipv6()
            && missing.iter().any(|(_, new)| new.prefix.addr == old.prefix.addr && new.dev == old.dev)
    };
    let (first, last): (Vec<_>, Vec<_>) = owned.addresses.difference(&kept).partition(blocks);
    operations.extend(first.into_iter().cloned().map(Operation::RemoveAddress));
    operations.extend(missing.iter().map(|(index, _)| Operation::AddAddress(*index)));
    // In reverse: the lowest address of a subnet is usually its primary one, and removing that first promotes all others in turn.
    operations.extend(last.into_iter().rev().cloned().map(Operation::RemoveAddress));
    let obsolete = owned.vmacs.iter().filter(|vmac| !desired.vmacs.contains(vmac));
    operations.extend(obsolete.cloned().map(Operation::RemoveVmac));
    operations
}

fn needs_adding(vip: &Vip, desired: &DesiredState, owned: &Owned, host: &HostSnapshot) -> bool {
    let link = vmac::vip_link(vip, &desired.vmacs, host);
    let exists = link.is_some_and(|link| host.address(link.index, vip.prefix, vip.peer).is_some());
    if owned.addresses.contains(&AddressId::of(vip)) {
        // A tracked route cannot be restored without its source address.
        !exists
            && (!vip.no_track
                || desired.ip_lines.iter().any(|line| !line.no_track && line.has_source(vip.prefix.addr)))
    } else {
        // Adding an address that exists is how it is adopted.
        !exists || desired.adopts_addresses
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use lvs_core::sys::rtnl::{Address, Change, Link};
    use lvs_core::time::Time;

    use super::Operation::{AddAddress, Filter, RemoveAddress};
    use super::*;
    use crate::config::routes_and_rules::tests::route;
    use crate::config::tests::plain;
    use crate::instance::Instance;
    use crate::protocol::event::Input;
    use crate::protocol::params::OWNER;
    use crate::protocol::validate::Advert;

    const A: &str = "192.0.2.11/32";
    const B: &str = "192.0.2.12/32";
    const C: &str = "192.0.2.13/32";

    fn vip(prefix: &str) -> Vip {
        Vip::plain("eth0", prefix.parse().unwrap())
    }

    fn remove(prefix: &str) -> Operation {
        RemoveAddress(AddressId::of(&vip(prefix)))
    }

    fn input(instance: &mut Instance, input: Input, seconds: u64) {
        instance.router.handle(input, Time::ZERO + Duration::from_secs(seconds), &mut Vec::new());
    }

    fn backup(vips: &[&str]) -> Instance {
        let mut instance = Instance::new(plain("eth0", 51, vips.iter().map(|prefix| vip(prefix)).collect()));
        input(&mut instance, Input::Start, 0);
        instance
    }

    fn master(vips: &[&str]) -> Instance {
        let mut instance = backup(vips);
        input(&mut instance, Input::Tick, 4);
        instance
    }

    fn operations(instance: &Instance, owned: &[&str], existing: &[&str]) -> Vec<Operation> {
        let mut host = HostSnapshot::default();
        host.apply(&Change::Link(Link { index: 2, name: "eth0".to_owned(), ..Link::default() }));
        for prefix in existing {
            host.apply(&Change::Address(Address::new(2, prefix.parse().unwrap())));
        }
        let addresses = owned.iter().map(|prefix| AddressId::of(&vip(prefix))).collect();
        plan(&DesiredState::of(instance), &Owned { addresses, vmacs: Vec::new() }, &host).into()
    }

    #[test]
    fn a_master_adds_new_addresses_before_it_removes_old_ones() {
        assert_eq!(operations(&master(&[B, C]), &[A, B], &[A, B]), [AddAddress(1), remove(A)]);
        assert_eq!(operations(&master(&[B, C]), &[B, C], &[A, B, C]), []);
    }

    #[test]
    fn a_backup_removes_only_what_it_owns() {
        assert_eq!(operations(&backup(&[A, B]), &[A], &[A, B, C]), [remove(A)]);
    }

    #[test]
    fn an_ipv6_address_is_removed_before_it_is_added_with_another_prefix_length() {
        let (old, new) = ("2001:db8::100/128", "2001:db8::100/64");
        assert_eq!(operations(&master(&[new]), &[old], &[old]), [remove(old), AddAddress(0)]);
    }

    #[test]
    fn an_address_owner_does_not_adopt_the_addresses_of_the_host() {
        let mut instance = master(&[A, B]);
        assert_eq!(operations(&instance, &[], &[A]), [AddAddress(0), AddAddress(1)]);
        instance.spec.params.priority = OWNER;
        assert_eq!(operations(&instance, &[], &[A]), [AddAddress(1)]);
    }

    #[test]
    fn a_preempted_master_adds_nothing_and_still_removes_obsolete_addresses() {
        let mut instance = master(&[B, C]);
        let advert = Advert { src: [192, 0, 2, 1].into(), priority: 200, interval: Duration::from_secs(1) };
        input(&mut instance, Input::Advert(advert), 5);
        assert_eq!(operations(&instance, &[A, B], &[A, B]), [remove(A)]);
    }

    #[test]
    fn a_lost_address_is_restored_unless_it_is_untracked() {
        let mut instance = master(&[A, B]);
        instance.spec.vips[0].no_track = true;
        assert_eq!(operations(&instance, &[A, B], &[]), [AddAddress(1)]);
        instance.spec.ip_lines.push(route("10.9.0.0/16 via 192.0.2.1 src 192.0.2.11"));
        assert_eq!(operations(&instance, &[A, B], &[]), [AddAddress(0), AddAddress(1)]);
    }

    #[test]
    fn the_filter_precedes_the_addresses() {
        let mut instance = master(&[A]);
        instance.spec.accept = false;
        assert_eq!(operations(&instance, &[], &[]), [Filter, AddAddress(0)]);
    }
}
