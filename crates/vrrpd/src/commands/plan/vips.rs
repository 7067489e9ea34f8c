//! Lists the running and the planned VIPs. No I/O.

use std::net::IpAddr;

use lvs_protocol::plan::Vip;
use lvs_protocol::vrrpd::{Router, State};

use crate::config::{DaemonConfig, Spec};

pub(super) fn is_same_router(router: &Router, spec: &Spec) -> bool {
    router.vrid == spec.vrid && router.interface == spec.interface
}

pub(super) fn other_master(router: &Router) -> Option<IpAddr> {
    router.master.filter(|_| router.state != State::Master)
}

/// Returns an instance's VIPs without their prefix lengths.
pub(super) fn addresses(router: &Router) -> impl Iterator<Item = IpAddr> {
    router.vips.iter().filter_map(|prefix| prefix.split('/').next()?.parse().ok())
}

pub(super) fn running(routers: &[Router]) -> Vec<Vip> {
    let mut vips = Vec::new();
    for router in routers {
        for address in addresses(router) {
            vips.push(Vip {
                address,
                interface: router.interface.clone(),
                vrid: router.vrid,
                master: other_master(router),
                instance: router.name.clone(),
            });
        }
    }
    vips
}

pub(super) fn planned(config: &DaemonConfig, routers: &[Router]) -> Vec<Vip> {
    let mut vips = Vec::new();
    for spec in &config.instances {
        let master = routers.iter().find(|router| is_same_router(router, spec)).and_then(other_master);
        for vip in &spec.vips {
            // A VMAC may not exist yet.
            let is_on_vmac = spec.vmacs().any(|vmac| vmac.name == vip.dev);
            let interface = if is_on_vmac { &spec.interface } else { &vip.dev };
            vips.push(Vip {
                address: vip.prefix.addr,
                interface: interface.clone(),
                vrid: spec.vrid,
                master,
                instance: spec.name.clone(),
            });
        }
    }
    vips
}
