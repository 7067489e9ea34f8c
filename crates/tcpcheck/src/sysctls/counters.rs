//! Reads the kernel's counters of the servers that have weight 0.

use lvs_core::ipvs::table::Table;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_protocol::ipvs_sysctl::IpvsSysctl;

use super::demand::{Counters, IdleServer, UnhealthyServers};
use crate::drain::evacuation::is_tcp;

/// Reads the services in which the cached `table` has a weight of 0. Without any, it makes no system call.
///
/// While a sticky server is out, it reads all persistent services, because other programs change them without notice.
pub(super) fn read(client: &mut Client, table: &Table, unhealthy: &UnhealthyServers) -> Counters {
    let counts_packets = !unhealthy.parked.is_empty() && !IpvsSysctl::RunEstimation.is_off();
    let mut counters = Counters::default();
    for (key, service) in &table.services {
        let is_at_risk = unhealthy.has_sticky_outage && service.service.persistence.is_some();
        if !is_at_risk && service.servers.values().all(|server| server.weight > 0) {
            continue;
        }

        let is_foreign = is_at_risk && !unhealthy.own_services.contains(key);
        // A service that another program has just deleted has no servers. The next resync reports any other error.
        _ = client.servers(key, |found| {
            counters.has_foreign_templates |= is_foreign && found.persistent > 0;
            if found.server.weight == 0 {
                counters.idle.push(IdleServer {
                    entry: (*key, found.endpoint),
                    has_connections: found.active > 0 || found.inactive > 0,
                    has_open_connections: found.active > 0,
                    has_flows: !is_tcp(key) && found.inactive > 0,
                    packets: counts_packets.then_some(found.stats.packets_in),
                    has_templates: found.persistent > 0,
                });
            } else if service.servers.get(&found.endpoint).is_some_and(|cached| cached.weight == 0) {
                counters.has_raised_weight = true;
            }
        });
    }
    counters
}
