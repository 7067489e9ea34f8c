//! The clients. Each connection has a new address, so that persistence and hashing hide no server.

use std::collections::BTreeSet;
use std::fmt;
use std::io::Read;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use lab::tools::traffic::nth;
use lab::{Host, Lab, pause};
use lvs_core::addr::Prefix;
use socket2::{Domain, Socket, Type};

use crate::machine::connect_host;
use crate::setup::{GATEWAY, Setup};

/// The time after which a client without a response has failed. It is too short for a second SYN.
const TIMEOUT: Duration = Duration::from_millis(500);
const SOURCE_PORT: u16 = 40_000;
/// A hashing scheduler sends this many clients to the same one of two servers about once in ten million samples.
const SAMPLE_SIZE: usize = 24;
/// The number of clients per service and check interval in the background traffic.
const CLIENTS_PER_INTERVAL: usize = 2;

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
}

impl<'a> Clients<'a> {
    pub(crate) fn new(lab: &Lab, setup: &'a Setup) -> Self {
        let gateway = connect_host(lab, setup, GATEWAY);
        gateway.ok(&format!("ip route add local {} dev lo", network(setup.vip)));
        gateway.write("/proc/sys/net/ipv6/ip_nonlocal_bind", "1");
        Self { setup, gateway, used_addresses: 0 }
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

    fn request(&mut self, clients_per_service: usize) -> Sample {
        let mut sockets = Vec::new();
        for service in &self.setup.services {
            for _ in 0..clients_per_service {
                sockets.push(self.connect(SocketAddr::new(self.setup.vip, service.port)));
            }
        }
        pause(TIMEOUT);
        let mut sample = Sample::default();
        for mut socket in sockets {
            let mut name = [0; 16];
            match socket.read(&mut name) {
                Ok(0) | Err(_) => sample.has_failures = true,
                Ok(length) => {
                    sample.servers.insert(String::from_utf8_lossy(&name[..length]).into_owned());
                }
            }
        }
        sample
    }

    fn connect(&mut self, service: SocketAddr) -> Socket {
        self.used_addresses += 1;
        let source = SocketAddr::new(nth(network(service.ip()), self.used_addresses), SOURCE_PORT);
        let socket = Socket::new(Domain::for_address(service), Type::STREAM.nonblocking(), None);
        let socket = socket.expect("a socket");
        socket.bind(&source.into()).expect("a client's address");
        // The connection is in progress. If it fails, so does the read.
        let _ = socket.connect(&service.into());
        socket
    }
}
