//! Decides when a change of the backup's own real servers makes it request the connection table again.
//!
//! With `expire_nodest_conn`, the kernel drops the entries of a removed server, although the master may still
//! use them. Connections that arrive while the server is missing work after a failover. Persistence templates
//! work only if they arrive again after the server has returned.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::ipvs::{ServerState, ServiceState};
use lvs_core::time::Time;
use lvs_protocol::ipvs_sysctl::IpvsSysctl;

use crate::peers::kernel::ipvs_table;
use crate::peers::services::Site;

/// If a server has really failed, the master removes it within this time too. An earlier transfer would bring
/// back entries that lead to that server.
const REMOVAL_DELAY: Duration = Duration::from_secs(3);

/// One reading of this director's services.
pub(super) struct LocalTable {
    pub(super) services: Vec<(ServiceState, BTreeMap<Endpoint, ServerState>)>,
    /// The value of `net.ipv4.vs.expire_nodest_conn`.
    pub(super) drops_entries: bool,
}

impl LocalTable {
    pub(super) fn read(site: &Site) -> io::Result<Self> {
        let mut client = ipvs_table::open()?;
        let mut all = Vec::new();
        client.services(|service| all.push(service)).map_err(io::Error::other)?;
        all.retain(|service| site.may_own(&service.key));
        all.sort_by_key(|service| service.key);

        let mut services = Vec::new();
        for service in all {
            let mut servers = Vec::new();
            client.servers(&service.key, |s| servers.push((s.endpoint, s))).map_err(io::Error::other)?;
            services.push((service, servers.into_iter().collect()));
        }

        Ok(Self { services, drops_entries: IpvsSysctl::ExpireNodestConn.is_on() })
    }

    fn servers(&self) -> impl Iterator<Item = (&ServiceState, &ServerState)> {
        self.services.iter().flat_map(|(service, servers)| servers.values().map(move |s| (service, s)))
    }

    fn find(&self, key: ServiceKey, server: Endpoint) -> Option<&ServerState> {
        let at = self.services.binary_search_by_key(&key, |(service, _)| service.key).ok()?;
        self.services[at].1.get(&server)
    }

    /// Returns true if the kernel may have dropped entries since the reading `before`.
    fn has_lost_entries(&self, before: &Self) -> bool {
        if !self.drops_entries && !before.drops_entries {
            return false;
        }
        before.servers().any(|(service, old)| {
            let Some(new) = self.find(service.key, old.endpoint) else { return true };
            // A closed connection remains as an inactive one. If most have vanished instead, the server was
            // removed and added between the two readings.
            new.active.saturating_add(new.inactive) < old.active.div_ceil(2)
        })
    }

    /// Returns true if a server whose entries must arrive again was added since the reading `before`.
    fn has_new_server(&self, before: &Self) -> bool {
        self.servers().any(|(service, server)| {
            let needs_entries = self.drops_entries || service.service.persistence.is_some();
            needs_entries && before.find(service.key, server.endpoint).is_none()
        })
    }
}

/// Compares successive readings of the services.
#[derive(Default)]
pub(super) struct ServerChanges {
    previous: Option<LocalTable>,
    request_at: Option<Time>,
}

impl ServerChanges {
    /// Takes the next reading. Returns true if the backup must request the connection table now.
    pub(super) fn on_reading(&mut self, table: LocalTable, now: Time) -> bool {
        if let Some(previous) = &self.previous {
            if table.has_lost_entries(previous) {
                self.request_at.get_or_insert(now + REMOVAL_DELAY);
            } else if table.has_new_server(previous) {
                self.request_at = Some(now);
            }
        }
        self.previous = Some(table);
        self.request_at.take_if(|at| *at <= now).is_some()
    }

    /// Returns true if entries are missing that have not been requested yet.
    pub(super) fn is_request_pending(&self) -> bool {
        self.request_at.is_some()
    }
}

#[cfg(test)]
mod tests {
    use lvs_core::addr::Family;
    use lvs_core::ipvs::Stats;
    use lvs_core::ipvs::table::{Forward, Server, Service};

    use super::*;

    /// The active and inactive connections of the only server, or `None` while it is removed.
    type Reading = Option<(u32, u32)>;
    const BUSY: Reading = Some((9, 0));
    const EMPTY: Reading = Some((0, 0));

    /// Plays one reading per second, and returns the seconds at which the table is requested.
    fn requests(drops_entries: bool, persistence: Option<u32>, readings: &[Reading]) -> Vec<u64> {
        let (endpoint, stats) = (Endpoint::new([10, 0, 0, 1], 80), Stats::default());
        let service = Service { persistence, ..Service::new("rr", Family::Inet) };
        let service = ServiceState { key: ServiceKey::tcp([10, 0, 0, 100], 80), service, stats };
        let server = Server::new(Forward::Route, 1);

        let (mut changes, mut seconds) = (ServerChanges::default(), Vec::new());
        for (second, reading) in (0..).zip(readings) {
            let mut servers = BTreeMap::new();
            if let Some((active, inactive)) = *reading {
                let state = ServerState { endpoint, server, active, inactive, persistent: 0, stats };
                servers.insert(endpoint, state);
            }
            let table = LocalTable { services: vec![(service.clone(), servers)], drops_entries };
            if changes.on_reading(table, Time::ZERO + Duration::from_secs(second)) {
                seconds.push(second);
            }
        }
        seconds
    }

    #[test]
    fn only_changes_that_cost_entries_request_the_table() {
        let outage = [BUSY, None, None, None, None, None, EMPTY];
        assert_eq!(requests(true, None, &outage), [4, 6]);
        assert_eq!(requests(false, Some(600), &outage), [6]);
        assert_eq!(requests(false, None, &outage), [0; 0]);
    }

    #[test]
    fn a_short_removal_is_noticed_and_closing_connections_are_not_mistaken_for_one() {
        assert_eq!(requests(true, None, &[BUSY, None, EMPTY, BUSY, BUSY]), [2]);
        assert_eq!(requests(true, None, &[BUSY, EMPTY, EMPTY, EMPTY, EMPTY]), [4]);
        assert_eq!(requests(true, None, &[BUSY, Some((0, 9)), EMPTY, EMPTY, EMPTY, EMPTY]), [0; 0]);
    }
}
