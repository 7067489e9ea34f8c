//! Queries running tcpcheck daemons for real servers that are down, which are usually missing from the kernel's table.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use lvs_core::addr::{Endpoint, Family};
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::{Protocol, ServiceKey};
use lvs_core::rule::{self, Command, NoNames};
use lvs_core::runtime::daemon::control_socket;
use lvs_core::runtime::ownership::service_owner;
use lvs_core::sys::clock;
use lvs_core::time::Time;
use serde::Deserialize;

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

/// The part of tcpcheck's `status` response that `top` needs.
#[derive(Deserialize)]
struct Status {
    services: Vec<ServiceStatus>,
}

#[derive(Deserialize)]
struct ServiceStatus {
    name: String,
    servers: Vec<ServerStatus>,
}

#[derive(Deserialize)]
struct ServerStatus {
    address: String,
    up: bool,
}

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
            self.down = service_owner::sockets()
                .flat_map(|socket| query(|line| request(&socket, line)))
                .fold(DownServers::new(), |mut down, (key, server)| {
                    down.entry(key).or_default().insert(server);
                    down
                });
            self.next_query = start + (clock::now().since(start) * PAUSE_FACTOR).max(MIN_QUERY_INTERVAL);
        }
        self.down.clone()
    }
}

fn request(socket: &Path, line: &str) -> Option<String> {
    let response = control_socket::request(socket, line, RESPONSE_TIMEOUT).ok()?;
    response.strip_prefix("ok\n").map(str::to_owned)
}

/// Returns the failed servers of one daemon. `request` sends a request and returns the response body.
fn query(request: impl Fn(&str) -> Option<String>) -> Vec<(ServiceKey, Endpoint)> {
    let Some(status) = request("status").and_then(|body| serde_json::from_str::<Status>(&body).ok()) else {
        return Vec::new();
    };
    let (mut down, mut named, mut in_groups) = (Vec::new(), BTreeSet::new(), BTreeSet::new());
    for service in &status.services {
        let failed =
            service.servers.iter().filter(|s| !s.up).filter_map(|s| s.address.parse::<Endpoint>().ok());
        match service_key(&service.name) {
            Some(key) => {
                named.insert(key);
                down.extend(failed.map(|server| (key, server)));
            }
            None => in_groups.extend(failed),
        }
    }
    // The status does not list the services of a group, but `places` returns all services that contain a server.
    let responses =
        in_groups.iter().take(MAX_GROUP_REQUESTS).map_while(|server| request(&format!("places {server}")));
    for response in responses {
        down.extend(response.lines().filter_map(deleted_server).filter(|(key, _)| !named.contains(key)));
    }
    down
}

/// Parses tcpcheck's name of a virtual server. Returns `None` for a group.
fn service_key(name: &str) -> Option<ServiceKey> {
    if let Some(mark) = name.strip_prefix("fwmark ") {
        let (mark, family) =
            mark.strip_suffix(" IPv6").map_or((mark, Family::Inet), |mark| (mark, Family::Inet6));
        return Some(ServiceKey::Mark { mark: mark.parse().ok()?, family });
    }
    let (vip, protocol) = match name.split_once('/') {
        None => (name, Protocol::Tcp),
        Some((vip, "udp")) => (vip, Protocol::Udp),
        Some((vip, "sctp")) => (vip, Protocol::Sctp),
        Some(_) => return None,
    };
    Some(ServiceKey::Addr { protocol, vip: vip.parse().ok()? })
}

/// Parses a delete-server rule (`-d`) from tcpcheck's response to `places`, which lists the services of a real server.
fn deleted_server(line: &str) -> Option<(ServiceKey, Endpoint)> {
    match rule::parse(line.split(' '), &NoNames) {
        Ok(Command::Op(Op::DelServer(key, server))) => Some((key, server)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn down(services: &[(&str, bool)], places: &str) -> Vec<String> {
        let service = |(name, up): &(&str, bool)| json!({"name": name, "quorum": true, "servers": [{"address": "10.0.1.1:80", "up": up, "weight": 1}]});
        let status = json!({"checks": 1, "services": services.iter().map(service).collect::<Vec<_>>()});
        let found = query(|line| match line {
            "status" => Some(status.to_string()),
            "places 10.0.1.1:80" => Some(places.to_owned()),
            other => panic!("unexpected request {other}"),
        });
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
            assert_eq!(down(&[(name, false), ("10.0.0.2:80", true)], ""), [format!("{key} 10.0.1.1:80")]);
        }
    }

    #[test]
    fn groups_are_expanded_without_other_services() {
        let places = "-d -t 10.0.0.1:443 -r 10.0.1.1:443\n-d -t 10.0.0.2:80 -r 10.0.1.1:80\n";
        let found = down(&[("group web", false), ("10.0.0.2:80", true)], places);
        assert_eq!(found, ["-t 10.0.0.1:443 10.0.1.1:443"]);
    }

    #[test]
    fn missing_or_malformed_response_is_ignored() {
        assert_eq!(query(|_| None), []);
        assert_eq!(query(|_| Some("{".to_owned())), []);
    }
}
