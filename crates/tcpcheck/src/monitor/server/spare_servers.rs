//! Decides whether a director adopts a shared drain. Health plays no part, because each one sees it change at another time.

use lvs_protocol::tcpcheck::Drained;

use crate::drain::drain_list::DrainList;
use crate::monitor::{Monitor, MonitoredService};

impl Monitor {
    /// Returns false if replacing the drain list with `drains` would take the quorum of one of the server's services, even
    /// if all servers were healthy.
    pub(crate) fn can_spare(&self, server: Drained, drains: &DrainList) -> bool {
        for index in self.services.with_server(server) {
            let service = &self.services()[index];
            let left = capacity(service, drains);
            if left < needed_capacity(service) && left < capacity(service, self.drains()) {
                return false;
            }
        }
        true
    }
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
