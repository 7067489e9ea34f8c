//! Chooses a second server to probe, whose response shows that this director is not cut off from the network.

use lvs_core::sys::rtnl::{RouteKind, Rtnl};

use crate::checks::Task;
use crate::monitor::{Monitor, MonitoredCheck};
use crate::passive::fast_probe;

/// Returns a probe of another host, if the silence of `check` must be told apart from a network gap of this director.
pub(super) fn probe_for(monitor: &Monitor, check: &MonitoredCheck) -> Option<Task> {
    for witness in check.servers.iter().flat_map(|id| monitor.witnesses(*id)) {
        if let Some(probe) = fast_probe::for_check(&witness.key.task).filter(leaves_this_host) {
            return Some(probe);
        }
    }
    None
}

fn leaves_this_host(probe: &Task) -> bool {
    let dial = match probe {
        Task::Tcp(dial) | Task::Ping(dial) => dial,
        Task::Vip(via) => &via.dial,
        _ => return false,
    };
    let Ok(mut rtnl) = Rtnl::open() else { return false };
    matches!(rtnl.route_to(dial.to.addr), Ok(Some(route)) if route.kind == RouteKind::Unicast)
}
