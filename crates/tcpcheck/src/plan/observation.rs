//! What a plan asks of the kernel, and the answer.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::{Server, ServiceKey};

use super::facts::{Clients, Host};

/// What must be read before the next plan.
#[derive(Debug, Default)]
pub(crate) struct Reads {
    /// The services whose counters are needed.
    pub services: BTreeSet<ServiceKey>,
    /// True if those of all persistent services are needed too, whoever owns them.
    pub all_persistent: bool,
    /// The addresses of the servers that are out of service.
    pub addresses: BTreeSet<IpAddr>,
}

/// A real server as the kernel lists it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Listed {
    pub endpoint: Endpoint,
    pub server: Server,
    pub clients: Clients,
    /// True if the service is the daemon's, and the server had weight 0 when that was last written.
    pub is_own_zero: bool,
}

/// The servers of some services, each in the kernel's order, newest first. An unreadable service is missing.
pub(crate) type Listings = BTreeMap<ServiceKey, Vec<Listed>>;

/// The answer to [`Reads`].
#[derive(Debug, Default)]
pub(crate) struct Observed {
    pub listings: Listings,
    /// The facts that come from the kernel.
    pub host: Host,
    /// How long the reading has taken.
    pub cost: Duration,
}
