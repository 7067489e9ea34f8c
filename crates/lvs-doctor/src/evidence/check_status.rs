//! The parts of `tcpcheck status --json` that the diagnosis reads.

use lvs_core::addr::Endpoint;
use serde::Deserialize;

use super::Daemon;

#[derive(Debug, Deserialize)]
pub(crate) struct CheckStatus {
    pub services: Vec<CheckedService>,
    #[serde(flatten)]
    pub daemon: Daemon,
}

impl CheckStatus {
    /// Returns the real servers of TCP services whose health checks fail.
    pub(crate) fn failed_tcp_servers(&self) -> Vec<Endpoint> {
        let tcp = self.services.iter().filter(|service| service.name.parse::<Endpoint>().is_ok());
        let failed = tcp.flat_map(|service| &service.servers).filter(|server| !server.up);
        failed.filter_map(|server| server.address.parse().ok()).filter(|at: &Endpoint| at.port != 0).collect()
    }
}

#[derive(Debug, Deserialize)]
pub(crate) struct CheckedService {
    pub name: String,
    pub quorum: bool,
    pub sorry: bool,
    pub servers: Vec<CheckedServer>,
    #[serde(default)]
    pub by_hand: Vec<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct CheckedServer {
    pub address: String,
    pub up: bool,
    pub drained: bool,
    pub kept: bool,
    pub suspected: Option<String>,
    pub checks: Vec<CheckResult>,
    pub died: Option<CheckResult>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct CheckResult {
    pub never_passed: bool,
    pub not_started: bool,
    pub reason: Option<String>,
}
