//! The real servers to which an edit must not give clients.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::{Forward, Server, ServiceKey};
use serde::{Deserialize, Serialize};

use crate::server_selection::Drained;

/// The value of both thresholds in an entry that is [closed by the checks](closed_by_checks).
const MARK: u32 = 65535;

/// Returns the kernel's entry of a server to which only its checks give weight 0.
///
/// Its thresholds are a mark without any effect. `ipvsadm -e` resets them, which shows the daemon even a weight of 0.
pub fn closed_by_checks(forward: Forward) -> Server {
    Server { upper: MARK, lower: MARK, ..Server::new(forward, 0) }
}

/// Returns true for such an entry.
pub fn is_closed_by_checks(server: &Server) -> bool {
    *server == closed_by_checks(server.forward)
}

/// The real servers that get no new clients. They are identified by address, so this also covers a service that is new.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Withheld {
    /// Each server that is down or suspected in some service, with the services in which it still gets clients.
    pub failed: BTreeMap<SocketAddr, BTreeSet<ServiceKey>>,
    /// The drained servers and hosts.
    pub drained: BTreeSet<Drained>,
}

impl Withheld {
    /// Returns true if the health checks keep new clients of `service` away from `server`.
    pub fn has_failed(&self, service: &ServiceKey, server: Endpoint) -> bool {
        let serving = self.failed.get(&SocketAddr::new(server.addr, server.port));
        serving.is_some_and(|serving| !serving.contains(service))
    }

    /// Returns true if `server` has failed or is drained.
    pub fn contains(&self, service: &ServiceKey, server: Endpoint) -> bool {
        self.has_failed(service, server)
            || self.drained.contains(&Drained::Server(server))
            || self.drained.contains(&Drained::Host(server.addr))
    }
}
