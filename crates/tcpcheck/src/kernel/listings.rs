//! Reads the servers of single services, with their counters and in the kernel's order.

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::{ServiceEntry, ServiceKey};
use lvs_core::sys::netlink::ipvs::Client;

use crate::drain::evacuation::is_tcp;
use crate::plan::facts::Clients;
use crate::plan::observation::Listed;

/// Lists a service. `written` is the daemon's copy of it, if it is the daemon's.
///
/// Returns `None` if another program has just deleted it. The next resync reports any other error.
pub(crate) fn read(
    client: &mut Client,
    key: &ServiceKey,
    written: Option<&ServiceEntry>,
) -> Option<Vec<Listed>> {
    let mut listed = Vec::new();
    let result = client.servers(key, |found| {
        let clients = Clients {
            has_connections: found.active > 0 || found.inactive > 0,
            has_open_connections: found.active > 0,
            has_flows: !is_tcp(key) && found.inactive > 0,
            has_sticky_clients: found.persistent > 0,
        };
        let own = written.and_then(|entry| entry.servers.get(&found.endpoint));
        let is_own_zero = own.is_some_and(|server| server.weight == 0);
        listed.push(Listed { endpoint: found.endpoint, server: found.server, clients, is_own_zero });
    });
    result.ok().map(|()| listed)
}

/// Returns true if a server has got a connection since its service was created.
pub(super) fn has_had_clients(client: &mut Client, key: &ServiceKey, server: Endpoint) -> bool {
    let mut has_had = false;
    let result =
        client.servers(key, |found| has_had |= found.endpoint == server && found.stats.connections > 0);
    result.is_ok() && has_had
}
