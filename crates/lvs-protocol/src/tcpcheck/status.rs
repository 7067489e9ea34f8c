//! The JSON of `tcpcheck status`.

use std::fmt;

use lvs_core::runtime::loaded_config::LoadedConfig;
use lvs_core::runtime::notify::NotifyStatus;
use serde::{Deserialize, Serialize};

use crate::checksums::ComparedState;
use crate::safeguards::Safeguard;

/// A snapshot of the daemon's state.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Status {
    /// The number of checks; services can share one.
    pub checks: usize,
    /// The number of check attempts in progress.
    pub in_flight: usize,
    /// The maximum number of concurrent attempts.
    pub limit: usize,
    /// The configuration file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub config: Option<LoadedConfig>,
    /// The checksum of the applied options, if they come from the options file. Only trusted clients get it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub options_checksum: Option<String>,
    /// The checksum of the options that a reload has found to need a restart. Only trusted clients get it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restart_checksum: Option<String>,
    /// With `--rules`, the number of edits that the rules file lacks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unsaved_changes: Option<usize>,
    /// With `--rules`, what this director compares with the others.
    #[serde(flatten)]
    pub compared: Option<ComparedState>,
    /// The drained servers whose evacuation has finished, as `ADDRESS[:PORT]`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub evacuated: Vec<String>,
    /// The virtual servers, in configuration order.
    pub services: Vec<Service>,
    /// Why each MISC_CHECK program that is not run at all was rejected.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub disabled_checks: Vec<String>,
    /// The checks and settings that select no service.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unused_checks: Vec<UnusedCheck>,
    /// With `--rules`, the state of each safeguard.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub safeguards: Vec<Safeguard>,
    /// The notify scripts that have failed.
    #[serde(flatten)]
    pub notify: NotifyStatus,
}

/// A `--check`, or another option with the prefix `SERVICE=`, that selects no service of the table.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnusedCheck {
    /// The option, such as `--timeout`, unless it is `--check`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub option: Option<String>,
    /// The option's value.
    pub check: String,
    /// A value that sends the same request to the servers of a similar service, if the table has one.
    pub suggestion: Option<String>,
}

impl UnusedCheck {
    /// Returns what is wrong.
    pub fn cause(&self) -> String {
        let option = self.option.as_deref().unwrap_or("--check");
        format!("{option} {}: the table has no service that it selects, so it is unused", self.check)
    }

    /// Returns how the option can be put to use.
    pub fn remedy(&self) -> String {
        if let Some(option) = &self.option {
            return format!("add that service, or correct or remove this {option}");
        }

        let example = self.suggestion.as_deref().unwrap_or("VIP:PORT=TARGET");
        format!("add that service, or name another one: --check {example}")
    }
}

impl fmt::Display for UnusedCheck {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; {}", self.cause(), self.remedy())
    }
}

/// The status of a virtual server.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Service {
    /// The [`ServiceName`](super::ServiceName).
    pub name: String,
    /// True if the virtual server has its quorum.
    pub quorum: bool,
    /// True if the sorry server is active.
    pub sorry: bool,
    /// True if a server is up only because its `--via vip` probe is ignored, although that probe has passed before.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub vip_unreachable: bool,
    /// What is wrong with the failed servers that `--fail-open` keeps, while it keeps any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fail_open: Option<Symptom>,
    /// Without `--fail-open`, the number of servers among which it would share the clients of the one that is kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fail_open_would_keep: Option<usize>,
    /// The real servers, in configuration order.
    pub servers: Vec<Server>,
    /// The manual edits in effect, as rule lines.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub by_hand: Vec<String>,
}

/// How a real server fails its checks although it responds. The worse symptom is the greater one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Symptom {
    /// It accepts the connection, but the check times out.
    Slow,
    /// It has responded with an error since it last passed.
    Error,
}

impl Symptom {
    /// Says that `--fail-open` keeps a service's servers with this symptom.
    pub fn explain(self) -> String {
        let symptom = match self {
            Self::Slow => "are slow",
            Self::Error => "answer with an error",
        };
        format!("--fail-open keeps the failed real servers in service: they {symptom}")
    }
}

/// The status of a real server within one virtual server.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Server {
    /// The configured address and port.
    pub address: String,
    /// True if the health checks consider the server up.
    pub up: bool,
    /// The weight that the server has while it is in service.
    pub weight: u32,
    /// True if the server is drained.
    pub drained: bool,
    /// True if `tcpcheck drain --now` or `--evacuate` removed the server from the table.
    pub removed: bool,
    /// Why passive failure detection diverts new clients from the server, if it does.
    pub suspected: Option<String>,
    /// True if it is suspected only because of `--suspect-after`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub overdue: bool,
    /// True if `--brake`, `--rules` or `--fail-open` keeps the server in the table although it is down.
    pub kept: bool,
    /// Seconds since the server last went up or down, or since the daemon started.
    pub since: f64,
    /// Seconds since the server was drained, if it is drained.
    pub drained_for: Option<f64>,
    /// When and why the server last went down.
    pub died: Option<Outage>,
    /// The server's health checks.
    pub checks: Vec<Check>,
    /// The server's connections in this virtual server, if the client requested them and IPVS is loaded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub connections: Option<Connections>,
}

/// When and why a real server went down.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Outage {
    /// Seconds since the server went down.
    pub since: f64,
    /// The error of the failed check.
    pub reason: String,
}

/// The status of a health check.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Check {
    /// A description of the check, such as `connect to 10.0.0.1:80`.
    pub what: String,
    /// True if this check considers the server up.
    pub up: bool,
    /// The number of passed attempts.
    pub passed: u64,
    /// The number of failed attempts.
    pub failed: u64,
    /// The number of consecutive failed attempts.
    pub failures: u32,
    /// The duration of the last attempt in milliseconds, if it passed.
    pub latency_ms: Option<f64>,
    /// Why the last attempt failed.
    pub reason: Option<String>,
    /// The remaining hold-down time in seconds, for a server that passes again but is still kept out.
    pub held_down: Option<f64>,
    /// True if the failure of a MISC_CHECK does not count, because it has passed for no server of the service.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub never_passed: bool,
    /// True if the command of a MISC_CHECK could not be started.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub not_started: bool,
    /// True if the certificate has expired, which does not count because no server of the service has a valid one.
    #[serde(rename = "expired", default, skip_serializing_if = "std::ops::Not::not")]
    pub is_expired: bool,
    /// True if the check shows only that the host has power.
    #[serde(rename = "host_only", default, skip_serializing_if = "std::ops::Not::not")]
    pub is_host_only: bool,
}

/// The connection counters of a real server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Connections {
    /// Established connections.
    pub active: u32,
    /// Connections in any other state, and UDP flows.
    pub inactive: u32,
}

impl Status {
    /// Adds connection counts, which are indexed by virtual server and then by real server.
    pub fn set_connections(&mut self, counts: &[Vec<Connections>]) {
        for (service, counts) in self.services.iter_mut().zip(counts) {
            service.servers.iter_mut().zip(counts).for_each(|(server, n)| server.connections = Some(*n));
        }
    }

    /// Returns true if all real servers are up, all services have their quorum, and no VIP has become unreachable.
    pub fn is_healthy(&self) -> bool {
        self.services.iter().all(|service| {
            service.quorum && !service.vip_unreachable && service.servers.iter().all(|server| server.up)
        })
    }
}
