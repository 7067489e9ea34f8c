//! Finds the entry of a configured real server in an IPVS service.

use lvs_core::addr::Endpoint;
use lvs_core::conf::model::RealServer;
use lvs_core::desired::table_endpoint;
use lvs_core::ipvs::table::ServiceKey;

/// Returns the endpoint under which [`lvs_core::desired::entry`] lists a real server. A server from a table file has no
/// source location, and already has the kernel's port.
pub(crate) fn entry_endpoint(server: &RealServer, key: &ServiceKey) -> Endpoint {
    let endpoint = server.endpoint;
    if endpoint.is_written() { table_endpoint(*endpoint, *server.forward, key) } else { *endpoint }
}
