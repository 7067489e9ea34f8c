//! Detects ARP leaks and plans the sysctls that hide a VIP from ARP.
//!
//! Linux answers ARP for an address on `lo` on every interface (the weak host model), so the settings of `lo` have no
//! effect. The kernel applies the larger of the values for `all` and the receiving interface, but larger is not
//! stricter: arp_ignore 3 to 7 expose a VIP with global scope, and so does any arp_announce other than 2.

use lvs_core::addr::Family;
use lvs_core::sys::sysctl::Key;

use super::{HostState, Nic};
use crate::host::step::Step;

/// The arp_ignore value that `up` sets: reply only for addresses of the receiving interface.
pub(crate) const ARP_IGNORE: i32 = 1;
/// The arp_announce value that `up` sets: use the best local address as the sender, never the VIP.
pub(crate) const ARP_ANNOUNCE: i32 = 2;

/// A harmful ARP behaviour of an interface.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Leak {
    /// The interface answers ARP requests for the VIP. Contains the effective arp_ignore.
    Answers(i32),
    /// The interface answers no ARP requests, even for its own address (arp_ignore 8).
    Mute,
    /// The interface may send ARP requests with the VIP as the sender. Contains the effective arp_announce.
    Announces(i32),
}

/// Returns the problems with the effective arp_ignore and arp_announce of `nic`.
pub(crate) fn leaks(host: &HostState, nic: &Nic) -> Vec<Leak> {
    let mut found = Vec::new();
    match host.effective_arp_ignore(nic) {
        1 | 2 => {}
        8 => found.push(Leak::Mute),
        other => found.push(Leak::Answers(other)),
    }
    match host.effective_arp_announce(nic) {
        ARP_ANNOUNCE => {}
        other => found.push(Leak::Announces(other)),
    }
    found
}

/// Returns the sysctl steps that hide VIPs: first for each interface that needs them, then for `all`, which covers
/// future interfaces. `all` comes last because it masks the per-interface values, so an interrupted run can be repeated
/// with the same result. Values already in effect are not written, since /proc/sys may be read-only.
pub(crate) fn settings(host: &HostState) -> Vec<Step> {
    let mut steps = Vec::new();
    for nic in host.arp_nics() {
        let (own, has_ipv4) = (&nic.settings, host.has_ipv4(&nic.name));
        if own.arp_announce > ARP_ANNOUNCE || (has_ipv4 && host.effective_arp_announce(nic) != ARP_ANNOUNCE) {
            set(&mut steps, &nic.name, "arp_announce", own.arp_announce, ARP_ANNOUNCE);
        }
        let hides_vip = matches!(host.effective_arp_ignore(nic), 1 | 2);
        if own.arp_ignore > 2 || (own.arp_ignore == 0 && has_ipv4 && !hides_vip) {
            set(&mut steps, &nic.name, "arp_ignore", own.arp_ignore, ARP_IGNORE);
        }
    }
    set(&mut steps, "all", "arp_announce", host.all.arp_announce, ARP_ANNOUNCE);
    // Keep an existing 2, which is stricter and also hides the VIP.
    if !matches!(host.all.arp_ignore, 1 | 2) {
        set(&mut steps, "all", "arp_ignore", host.all.arp_ignore, ARP_IGNORE);
    }
    steps
}

/// Appends a step that changes an IPv4 sysctl of `interface`, unless `from` equals `to`.
pub(crate) fn set(steps: &mut Vec<Step>, interface: &str, name: &str, from: i32, to: i32) {
    if from != to {
        steps.push(Step::Set { key: Key::conf(Family::Inet, interface, name), from, to });
    }
}
