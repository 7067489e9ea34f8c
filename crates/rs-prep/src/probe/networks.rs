//! Selects the interfaces of a probe: that of the VIP's network, and that of each real server.

use std::collections::BTreeMap;
use std::net::IpAddr;

use anyhow::{Context, Result};
use lvs_core::sys::rtnl::{Link, Rtnl};

use super::instances::Instance;
use super::targets::{ProbeTarget, RealServers};
use crate::host::{HostState, Nic};

/// The interfaces on which a probe sends.
pub(crate) struct Networks<'a> {
    /// The interface on whose network clients resolve the VIP.
    pub vip_device: &'a str,
    /// The DR servers by interface. `vip_device` has an entry even without a server.
    pub targets: BTreeMap<&'a str, Vec<ProbeTarget>>,
}

impl<'a> Networks<'a> {
    /// Uses one interface for the VIP and all servers.
    pub(crate) fn single(device: &'a str, servers: &RealServers) -> Self {
        Self { vip_device: device, targets: [(device, servers.targets.clone())].into() }
    }

    /// Selects the interfaces by this host's routes and addresses.
    ///
    /// # Errors
    /// Fails if no interface leads to the VIP or to any server.
    pub(crate) fn find(
        host: &'a HostState,
        vip: IpAddr,
        instances: &'a [Instance],
        servers: &RealServers,
    ) -> Result<Self> {
        let mut rtnl = Rtnl::open()?;
        let links = rtnl.links()?;
        let is_usable = |device: &&str| links.iter().any(|link| link.name == *device && can_probe(link));
        let fallback = default_device(host, vip, servers);

        // A backup may have no address in the VIP's subnet.
        let configured = instances.iter().map(|instance| instance.vip_device.as_str());
        let vip_device = connected_device(host, vip).into_iter().chain(configured).find(is_usable);
        let vip_device = vip_device
            .or(fallback)
            .with_context(|| format!("{vip}: no interface has a route to it; specify one with --dev"))?;

        let mut targets = BTreeMap::from([(vip_device, Vec::new())]);
        for target in &servers.targets {
            // The main table has no route to a server in a VRF.
            let device =
                routed_device(&mut rtnl, host, target.rip).or_else(|| connected_device(host, target.rip));
            let device = device.filter(is_usable).or(fallback).unwrap_or(vip_device);
            targets.entry(device).or_default().push(*target);
        }
        Ok(Self { vip_device, targets })
    }
}

/// A VMAC is excluded, because the master ignores frames from its own virtual MAC address.
fn can_probe(link: &Link) -> bool {
    link.usable() && link.arp && link.mac.is_some_and(|mac| !mac.is_virtual_router())
}

/// Returns the interface of the route to `rip`, unless that route has a gateway.
fn routed_device<'a>(rtnl: &mut Rtnl, host: &'a HostState, rip: IpAddr) -> Option<&'a str> {
    let route = rtnl.route_to(rip).ok()?.filter(|route| route.gateway.is_none())?;
    let nic = host.nics.iter().find(|nic| Some(nic.index) == route.link)?;
    Some(without_vmac(host, nic, rip))
}

/// Returns the interface with the widest subnet that contains `addr`.
fn connected_device(host: &HostState, addr: IpAddr) -> Option<&str> {
    let beside =
        host.addresses.iter().filter(|own| own.prefix.contains(addr) && !host.lacks_arp(&own.device));
    Some(&beside.min_by_key(|own| own.prefix.len)?.device)
}

/// Returns the interface for addresses outside this host's networks: that of the first DR server, or else of the VIP.
fn default_device<'a>(host: &'a HostState, vip: IpAddr, servers: &RealServers) -> Option<&'a str> {
    let direct = servers.targets.iter().map(|server| server.rip);
    let routed = servers.routed.iter().map(|server| server.endpoint.addr);
    for addr in direct.chain([vip]).chain(routed) {
        if let Some(device) = connected_device(host, addr) {
            return Some(device);
        }
    }

    Some(&host.routes.iter().find(|route| route.to.contains(vip))?.device)
}

/// Prefers a real interface on the server's network to a VMAC, whose only addresses are VIPs.
pub(super) fn without_vmac<'a>(host: &'a HostState, nic: &'a Nic, rip: IpAddr) -> &'a str {
    if nic.mac.is_virtual_router() {
        for own in host.addresses.iter().filter(|own| own.prefix.contains(rip)) {
            if host.nic(&own.device).is_some_and(|other| other.arp && !other.mac.is_virtual_router()) {
                return &own.device;
            }
        }
    }
    &nic.name
}
