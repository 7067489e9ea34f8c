//! Builds and queues the probes of a master.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use lvs_core::addr::Family;
use lvs_core::sys::ethernet;
use lvs_core::sys::rtnl::Link;
use lvs_core::time::Time;

use super::instance_view::Monitored;
use crate::config::{Spec, Vip};
use crate::host::snapshot::HostSnapshot;
use crate::host::sockets::arp_rate_limit::Request;
use crate::host::sockets::network_io::NetworkIo;

/// Queues a probe for each of the instance's addresses that is among `targets`.
pub(super) fn probe_vips(instance: &Monitored<'_>, targets: &[IpAddr], network: &mut NetworkIo, now: Time) {
    let Monitored { spec, split_brain: state, .. } = instance;
    let NetworkIo { host, garp, .. } = network;
    for vip in spec.vips.iter().filter(|vip| targets.contains(&vip.prefix.addr)) {
        let Some(&Link { index: link, mac: Some(mac), .. }) = probe_link(spec, vip, host) else { continue };
        let target = vip.prefix.addr;
        // The reply to an IPv6 probe without a source is multicast, which a VMAC with the same MAC address would consume.
        let frame = match host.primary(link, Family::Inet6, |a| spec.has_vip(a)) {
            Some(source) if target.is_ipv6() => ethernet::cache_update_request(mac, source, target),
            _ => ethernet::address_probe(mac, target),
        };
        garp.request(
            host,
            Request { link, target, frame, is_urgent: state.schedule.is_claimed(target) },
            now,
        );
    }
}

/// Returns true if the rate limit still holds back a probe whose result the next round would evaluate.
pub(super) fn are_queued(instance: &Monitored<'_>, network: &NetworkIo) -> bool {
    let Monitored { spec, split_brain: state, .. } = instance;
    let claimed = spec.vips.iter().filter(|vip| state.schedule.is_claimed(vip.prefix.addr));
    let probes =
        claimed.filter_map(|vip| Some((probe_link(spec, vip, &network.host)?.index, vip.prefix.addr)));
    probes
        .chain(instance.link.zip(state.gateway.address()))
        .any(|(link, target)| network.garp.is_requesting(link, target))
}

/// The interface on which an address is probed: its own, or the parent of its VMAC.
pub(super) fn probe_link<'h>(spec: &Spec, vip: &Vip, host: &'h HostSnapshot) -> Option<&'h Link> {
    let name = spec.vmacs().find(|vmac| vmac.name == vip.dev).map_or(&vip.dev, |vmac| &vmac.base);
    host.link(name).filter(|link| link.arp)
}

/// The interfaces on which ARP or neighbor discovery messages about `vip` arrive. The kernel passes broadcasts from a
/// virtual MAC address only to the VMAC with that address, while replies to probes arrive on its parent.
pub(super) fn claim_links(spec: &Spec, vip: &Vip, host: &HostSnapshot) -> impl Iterator<Item = u32> {
    let links = probe_link(spec, vip, host)
        .map(|link| [Some(link.index), spec.vip_link(vip, host).map(|own| own.index)]);
    links.into_iter().flatten().flatten()
}

/// Returns the VIPs of all instances that are master, and the gateways being probed, by interface index.
pub(super) fn watched_addresses(
    instances: &[Monitored<'_>],
    host: &HostSnapshot,
) -> BTreeMap<u32, BTreeSet<IpAddr>> {
    let mut watched: BTreeMap<u32, BTreeSet<IpAddr>> = BTreeMap::new();
    for Monitored { spec, split_brain: state, link, .. } in
        instances.iter().filter(|i| i.split_brain.schedule.deadline().is_some())
    {
        let vips =
            spec.vips.iter().flat_map(|vip| claim_links(spec, vip, host).map(|link| (link, vip.prefix.addr)));
        for (link, addr) in vips.chain(link.zip(state.gateway.address())) {
            watched.entry(link).or_default().insert(addr);
        }
    }
    watched
}
