//! Facts about the local host that the checks use.

use std::collections::BTreeMap;
use std::net::IpAddr;

use crate::ipvs::plan::Timeouts;

/// How this host reaches an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// The address is configured on this host.
    Local,
    /// The address is on a directly connected network.
    Link,
    /// The address is reached through this gateway.
    Router(IpAddr),
    /// There is no route to the address.
    Nowhere,
}

/// Facts about the local host. Checks whose facts are missing are skipped or assume the kernel's defaults.
#[derive(Clone, Debug, Default)]
pub struct Host {
    /// How the real servers are reached.
    pub reach: BTreeMap<IpAddr, Reach>,
    /// The host's current IPVS connection timeouts.
    pub timeouts: Option<Timeouts>,
    /// A one-line description of the kernel setting that most harms clients of this table, if any.
    pub setting: Option<String>,
}
