//! The clients. Most have a new address, so that persistence and hashing hide no server. A proxy reuses its ports.

use std::collections::BTreeSet;
use std::fmt;
use std::io::Read;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use lab::tools::keep_alive_clients::connect_from;
use lab::tools::traffic::nth;
use lab::{Host, Lab, pause};
use lvs_core::addr::Prefix;

use crate::machine::connect_host;
use crate::setup::{GATEWAY, Setup};

/// The time after which a client without a response has failed. It is too short for a second SYN.
const TIMEOUT: Duration = Duration::from_millis(500);
const SOURCE_PORT: u16 = 40_000;
/// A hashing scheduler sends this many clients to the same one of two servers about once in ten million samples.
const SAMPLE_SIZE: usize = 24;
/// The number of clients per service and check interval in the background traffic.
const CLIENTS_PER_INTERVAL: usize = 2;
/// The number of ports from which the proxy connects to each service.
const PROXY_PORTS: u16 = 6;

/// The two ends of a client's connection.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Flow {
    pub(crate) source: SocketAddr,
    pub(crate) service: SocketAddr,
}

/// Returns the clients' network in the family of `address`.
fn network(address: IpAddr) -> Prefix {
    let network = if address.is_ipv6() { "2001:db8:c::/112" } else { "198.18.0.0/16" };
    network.parse().expect("a network")
}

pub(crate) fn is_client(address: IpAddr) -> bool {
    network(address).contains(address)
}

/// What a group of clients has received.
#[derive(Default, PartialEq, Eq)]
pub(crate) struct Sample {
    pub(crate) servers: BTreeSet<String>,
    pub(crate) has_failures: bool,
}

impl fmt::Display for Sample {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut words: Vec<&str> = self.servers.iter().map(String::as_str).collect();
        if self.has_failures {
            words.push("FAIL");
        }
        f.pad(&words.join(" "))
    }
}

pub(crate) struct Clients<'a> {
    setup: &'a Setup,
    gateway: Host,
    used_addresses: u32,
    proxy: Vec<Flow>,
}

impl<'a> Clients<'a> {
    pub(crate) fn new(lab: &Lab, setup: &'a Setup) -> Self {
        let gateway = connect_host(lab, setup, GATEWAY);
        gateway.ok(&format!("ip route add local {} dev lo", network(setup.vip)));
        gateway.write("/proc/sys/net/ipv6/ip_nonlocal_bind", "1");
        Self { setup, gateway, used_addresses: 0, proxy: Vec::new() }
    }

    /// Sends light traffic for this many check intervals.
    pub(crate) fn run(&mut self, intervals: usize) {
        self.gateway.clone().on_net(|| {
            for _ in 0..intervals {
                self.request(CLIENTS_PER_INTERVAL);
                pause(self.setup.check_interval - TIMEOUT);
            }
        });
    }

    /// Sends enough clients to reach every server that is in service.
    pub(crate) fn sample(&mut self) -> Sample {
        self.gateway.clone().on_net(|| self.request(SAMPLE_SIZE))
    }

    /// Gives the setup's proxy, if it has one, a new address, and an IPVS entry for each of its ports.
    pub(crate) fn restart_proxy(&mut self) {
        if !self.setup.has_proxy() {
            return;
        }

        self.proxy.clear();
        for mut flow in self.new_flows(1) {
            for offset in 0..PROXY_PORTS {
                flow.source.set_port(SOURCE_PORT + offset);
                self.proxy.push(flow);
            }
        }
        self.visit(&self.proxy);
    }

    /// Connects from each port of the proxy again, and returns true if one gets no response.
    pub(crate) fn proxy_fails(&self) -> bool {
        self.setup.has_proxy() && self.visit(&self.proxy).contains(&None)
    }

    /// Returns flows from addresses that no client has used yet.
    pub(crate) fn new_flows(&mut self, clients_per_service: usize) -> Vec<Flow> {
        let vip = self.setup.vip;
        let mut flows = Vec::new();
        for service in &self.setup.services {
            for _ in 0..clients_per_service {
                self.used_addresses += 1;
                let source = SocketAddr::new(nth(network(vip), self.used_addresses), SOURCE_PORT);
                flows.push(Flow { source, service: SocketAddr::new(vip, service.port) });
            }
        }
        flows
    }

    /// Connects once for each flow, and returns the server that has responded to it, if any.
    pub(crate) fn visit(&self, flows: &[Flow]) -> Vec<Option<String>> {
        self.gateway.on_net(|| responses(flows))
    }

    fn request(&mut self, clients_per_service: usize) -> Sample {
        let servers = responses(&self.new_flows(clients_per_service));
        Sample { has_failures: servers.contains(&None), servers: servers.into_iter().flatten().collect() }
    }
}

/// Like [`Clients::visit`], for a thread that is already in the gateway's network namespace.
fn responses(flows: &[Flow]) -> Vec<Option<String>> {
    let mut sockets = Vec::new();
    for flow in flows {
        sockets.push(connect_from(flow.source, flow.service).expect("a client's socket"));
    }
    pause(TIMEOUT);

    let mut servers = Vec::new();
    for mut socket in sockets {
        let mut name = [0; 16];
        servers.push(match socket.read(&mut name) {
            Ok(0) | Err(_) => None,
            Ok(length) => Some(String::from_utf8_lossy(&name[..length]).into_owned()),
        });
    }
    servers
}
