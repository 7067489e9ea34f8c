//! Queries running tcpcheck daemons for real servers that are down, which are usually missing from the kernel's table.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::sys::clock;
use lvs_core::time::Time;
use lvs_protocol::tcpcheck::{Client, Drained, ServiceName, Status};

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);
const MIN_QUERY_INTERVAL: Duration = Duration::from_secs(1);
/// The pause after a query as a multiple of its duration. It bounds the load on a daemon with a large configuration,
/// and the time for which a hung daemon freezes the display.
const PAUSE_FACTOR: u32 = 20;
/// The maximum number of requests per daemon to find the services of failed servers in a `virtual_server_group`.
/// Each such server needs its own request.
const MAX_GROUP_REQUESTS: usize = 64;

/// The real servers that fail their health checks, by service.
pub(super) type DownServers = BTreeMap<ServiceKey, BTreeSet<Endpoint>>;

/// A rate-limited client for all tcpcheck daemons of this network namespace.
#[derive(Default)]
pub(super) struct HealthPoller {
    down: DownServers,
    next_query: Time,
}

impl HealthPoller {
    /// Returns the servers that are down, querying the daemons if due. A daemon that cannot be queried is skipped.
    pub(super) fn poll(&mut self) -> DownServers {
        let start = clock::now();
        if start >= self.next_query {
            self.down.clear();
            for daemon in Client::all(RESPONSE_TIMEOUT) {
                let Ok(status) = daemon.status() else { continue };
                for (key, server) in failed_servers(&status, |server| daemon.entries(server).ok()) {
                    self.down.entry(key).or_default().insert(server);
                }
            }
            self.next_query = start + (clock::now().since(start) * PAUSE_FACTOR).max(MIN_QUERY_INTERVAL);
        }
        self.down.clone()
    }
}

type Entries = Vec<(ServiceKey, Endpoint)>;

/// Returns the failed servers of one daemon. `entries_of` queries it for the table entries of a server.
fn failed_servers(status: &Status, entries_of: impl Fn(Drained) -> Option<Entries>) -> Entries {
    let (mut down, mut named, mut in_groups) = (Vec::new(), BTreeSet::new(), BTreeSet::new());
    for service in &status.services {
        let failed =
            service.servers.iter().filter(|s| !s.up).filter_map(|s| s.address.parse::<Endpoint>().ok());
        match ServiceName::parse_key(&service.name) {
            Some(key) => {
                named.insert(key);
                down.extend(failed.map(|server| (key, server)));
            }
            None => in_groups.extend(failed),
        }
    }
    // The status does not list the services of a group.
    for entries in in_groups.into_iter().take(MAX_GROUP_REQUESTS).map(Drained::Server).map_while(entries_of) {
        down.extend(entries.into_iter().filter(|(key, _)| !named.contains(key)));
    }
    down
}

#[cfg(test)]
mod tests {
    use lvs_protocol::tcpcheck::{Server, Service};

    use super::*;

    fn down(services: &[(&str, bool)], entries: &[(&str, &str)]) -> Vec<String> {
        let mut status = Status::default();
        for &(name, up) in services {
            let servers = vec![Server { address: "10.0.1.1:80".into(), up, ..Server::default() }];
            status.services.push(Service { name: name.into(), servers, ..Service::default() });
        }
        let entry = |(name, at): &(&str, &str)| (ServiceName::parse_key(name).unwrap(), at.parse().unwrap());
        let found = failed_servers(&status, |_| Some(entries.iter().map(entry).collect()));
        found.iter().map(|(key, server)| format!("{key} {server}")).collect()
    }

    #[test]
    fn failed_servers_are_mapped_to_their_services() {
        for (name, key) in [
            ("10.0.0.1:80", "-t 10.0.0.1:80"),
            ("[fd00::1]:53/udp", "-u [fd00::1]:53"),
            ("10.0.0.1:9/sctp", "--sctp-service 10.0.0.1:9"),
            ("fwmark 7", "-f 7"),
            ("fwmark 7 IPv6", "-f 7 -6"),
        ] {
            assert_eq!(down(&[(name, false), ("10.0.0.2:80", true)], &[]), [format!("{key} 10.0.1.1:80")]);
        }
    }

    #[test]
    fn groups_are_expanded_without_other_services() {
        let entries = [("10.0.0.1:443", "10.0.1.1:443"), ("10.0.0.2:80", "10.0.1.1:80")];
        let found = down(&[("group web", false), ("10.0.0.2:80", true)], &entries);
        assert_eq!(found, ["-t 10.0.0.1:443 10.0.1.1:443"]);
    }
}
