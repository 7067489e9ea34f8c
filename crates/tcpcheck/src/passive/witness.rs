//! Chooses other servers to probe, whose response shows that this director is not cut off from the network.

use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;

use lvs_core::sys::rtnl::{RouteKind, Rtnl};

use crate::checks::Task;
use crate::monitor::{Monitor, MonitoredCheck};
use crate::passive::fast_probe;

/// The number of hosts that are probed. A single one may have failed together with the suspect.
pub(super) const MAX_WITNESSES: usize = 3;

/// Returns probes of other hosts, if the silence of these checks must be told apart from a network gap of this director.
pub(super) fn probes_for<'a>(
    monitor: &Monitor,
    checks: impl Iterator<Item = &'a MonitoredCheck>,
) -> Vec<Task> {
    let mut by_host = BTreeMap::new();
    for witness in checks.flat_map(|check| &check.servers).flat_map(|id| monitor.witnesses(*id)) {
        let Some(probe) = fast_probe::for_check(&witness.key.task) else { continue };
        if let Some(host) = probe.dial().map(|dial| dial.to.addr) {
            by_host.entry(host).or_insert(probe);
        }
    }
    let (mut candidates, mut probes) = (VecDeque::from_iter(by_host), Vec::new());
    while probes.len() < MAX_WITNESSES {
        // Adjacent addresses often share a hypervisor or a rack, so take the first, the last and the middle one.
        let index = [0, candidates.len().saturating_sub(1), candidates.len() / 2][probes.len()];
        let Some((host, probe)) = candidates.remove(index) else { break };
        if is_remote(host) {
            probes.push(probe);
        }
    }
    probes
}

fn is_remote(host: IpAddr) -> bool {
    let Ok(mut rtnl) = Rtnl::open() else { return false };
    matches!(rtnl.route_to(host), Ok(Some(route)) if route.kind == RouteKind::Unicast)
}
