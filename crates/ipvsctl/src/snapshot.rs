//! A snapshot of the kernel's IPVS state, used by `list`, `metrics`, `top` and `drain`.

use lvs_core::ipvs::plan::{Daemon, Timeouts};
use lvs_core::ipvs::{Info, IpvsError, ServerState, ServiceState};
use lvs_core::sys::netlink::ipvs::Client;

/// A service with its real servers, sorted by address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    /// The service with its counters.
    pub service: ServiceState,
    /// The real servers with their counters.
    pub servers: Vec<ServerState>,
}

/// The IPVS state of a network namespace at one moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Snapshot {
    /// The IPVS version and connection table size.
    pub info: Info,
    /// The connection timeouts.
    pub timeouts: Timeouts,
    /// The running sync daemons.
    pub daemons: Vec<Daemon>,
    /// The services, sorted by key.
    pub entries: Vec<Entry>,
}

impl Snapshot {
    /// Reads the complete IPVS state.
    ///
    /// # Errors
    /// Fails if a netlink request fails.
    pub(crate) fn read(client: &mut Client) -> Result<Self, IpvsError> {
        let (info, timeouts) = (client.info()?, client.timeouts()?);
        Ok(Self { info, timeouts, daemons: client.daemons()?, entries: entries(client)? })
    }
}

/// Reads all services and their real servers, sorted by key and address.
pub(crate) fn entries(client: &mut Client) -> Result<Vec<Entry>, IpvsError> {
    let mut entries = Vec::new();
    client.services(|service| entries.push(Entry { service, servers: Vec::new() }))?;
    for entry in &mut entries {
        client.servers(&entry.service.key, |s| entry.servers.push(s))?;
        // Spare capacity adds up with a hundred thousand servers.
        entry.servers.shrink_to_fit();
        entry.servers.sort_by_key(|s| s.endpoint);
    }
    entries.sort_by_key(|e| e.service.key);
    Ok(entries)
}
