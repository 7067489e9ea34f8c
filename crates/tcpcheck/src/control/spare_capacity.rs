//! Decides whether a service can do without the servers of a drain. No I/O.

use lvs_protocol::tcpcheck::Drained;

use crate::config::options::FailOpen;
use crate::drain::drain_list::DrainList;
use crate::monitor::{Monitor, MonitoredService};

/// Returns true if `drains` takes a working server from this virtual server, and the rest does not make a quorum.
pub(crate) fn takes_needed_capacity(monitor: &Monitor, index: usize, drains: &DrainList) -> bool {
    let service = &monitor.services()[index];
    let takes_capacity = service.servers().any(|(id, config, server)| {
        let has_clients =
            server.counts_as_up() && !server.health().drained && !service.is_manually_idle(id.rs);
        has_clients && drains.contains(*config.endpoint)
    });
    takes_capacity && !has_quorum_with(monitor, index, drains)
}

/// Returns true if the passing servers that `drains` leaves to this virtual server make a quorum.
pub(crate) fn has_quorum_with(monitor: &Monitor, index: usize, drains: &DrainList) -> bool {
    let service = &monitor.services()[index];
    let mut health = service.health();
    for (state, (id, config, _)) in health.servers.iter_mut().zip(service.servers()) {
        state.drained = drains.contains(*config.endpoint) || service.is_manually_idle(id.rs);
        state.up = monitor.is_passing(id);
    }
    health.update_quorum(service.config());
    health.quorum
}

/// With `--fail-open`, returns true if `drains` takes only kept servers from this virtual server, and leaves one with clients.
pub(crate) fn can_spare_kept_servers(monitor: &Monitor, index: usize, drains: &DrainList) -> bool {
    if monitor.options().fail_open != FailOpen::On {
        return false;
    }
    let mut leaves_one = false;
    for (_, config, server) in monitor.services()[index].servers() {
        let health = server.health();
        if !drains.contains(*config.endpoint) {
            leaves_one |= server.counts_as_up() && health.effective(config) > 0;
        } else if health.up && !health.drained {
            return false;
        }
    }
    leaves_one
}

/// Returns true if a virtual server has its quorum, or lacks it only because a roll has drained servers that are up.
pub(crate) fn has_quorum_apart_from_rolls(monitor: &Monitor, service: &MonitoredService) -> bool {
    let rolls = monitor.drains().of_rolls();
    if service.quorum().is_reached || rolls.is_empty() {
        return service.quorum().is_reached;
    }
    let mut health = service.health();
    for (state, (id, config, _)) in health.servers.iter_mut().zip(service.servers()) {
        let is_rolled = rolls.iter().any(|server| server.selects(*config.endpoint));
        state.drained = (state.drained && !is_rolled) || service.is_manually_idle(id.rs);
    }
    health.update_quorum(service.config());
    health.quorum
}

/// Returns false if replacing the drain list with `drains` would take the quorum of one of the server's services, even
/// if all servers were healthy. This decides whether a director adopts a shared drain, and each one sees the health
/// change at another time.
pub(crate) fn can_spare(monitor: &Monitor, server: Drained, drains: &DrainList) -> bool {
    for index in monitor.services.with_server(server) {
        let service = &monitor.services()[index];
        let left = capacity(service, drains);
        if left < needed_capacity(service) && left < capacity(service, monitor.drains()) {
            return false;
        }
    }
    true
}

/// Returns the total weight of the servers that are neither drained nor idle by a manual edit.
fn capacity(service: &MonitoredService, drains: &DrainList) -> u64 {
    let mut total = 0;
    for (id, config, _) in service.servers() {
        if !drains.contains(*config.endpoint) && !service.is_manually_idle(id.rs) {
            total += u64::from(*config.weight);
        }
    }
    total
}

fn needed_capacity(service: &MonitoredService) -> u64 {
    let config = service.config();
    let quorum = u64::from(config.quorum.saturating_sub(*config.hysteresis)).max(1);

    // Only the weights of dynamic checks can reach such a quorum, and those are a matter of health.
    if capacity(service, &DrainList::default()) < quorum { 1 } else { quorum }
}
