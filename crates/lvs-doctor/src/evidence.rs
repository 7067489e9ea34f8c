//! The input of the diagnosis: the parts of the other commands' JSON that it reads. Their manual pages document the fields.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use serde::Deserialize;

use crate::config_summary::ConfigSummary;

/// The parsed output of a command, or why there is none.
pub(crate) type Outcome<T> = Result<T, Failure>;

#[derive(Clone, Debug)]
pub(crate) struct Failure {
    pub command: String,
    pub reason: String,
    pub timed_out: bool,
}

impl Failure {
    pub(crate) fn new(command: &str, reason: String) -> Self {
        Self { command: command.to_owned(), reason, timed_out: false }
    }
}

/// Everything that is known about this host. A field is `None` or empty if its command does not apply or failed.
#[derive(Debug, Default)]
pub(crate) struct Evidence {
    pub host: String,
    pub addresses: BTreeSet<IpAddr>,
    /// Which of vrrpd, tcpcheck and keepalived run in this network namespace.
    pub processes: BTreeSet<&'static str>,
    pub is_director: bool,
    pub config_file: String,
    pub setup: Option<ConfigSummary>,
    pub config_findings: Vec<ConfigFinding>,
    /// Why a daemon's status is missing, by daemon.
    pub status_failures: BTreeMap<&'static str, Failure>,
    /// An earlier sample of `vrrp`, which shows the counters that are still increasing.
    pub vrrp_before: Option<VrrpStatus>,
    pub vrrp: Option<VrrpStatus>,
    pub checks: Option<CheckStatus>,
    pub table: Option<Table>,
    pub settings: Vec<Setting>,
    pub probes: Vec<Findings>,
    pub real_server: Option<Findings>,
    /// The other commands that failed.
    pub failures: Vec<Failure>,
}

/// The JSON output of `vrrpd status`.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct VrrpStatus {
    pub instances: Vec<Instance>,
    pub connection_sync: Option<ConnectionSync>,
    #[serde(flatten)]
    pub daemon: Daemon,
}

/// The status fields that both vrrpd and tcpcheck report.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Daemon {
    pub config: Option<LoadedConfig>,
    #[serde(default)]
    pub notify_failures: Vec<NotifyFailure>,
}

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct LoadedConfig {
    pub file: String,
    pub id: String,
    pub changed_on_disk: Option<bool>,
}

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct NotifyFailure {
    pub subject: String,
    pub keyword: String,
    pub script: String,
    pub result: String,
    pub stderr: Option<String>,
}

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct ConnectionSync {
    pub state: String,
    pub detail: String,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Instance {
    pub name: String,
    pub state: String,
    pub age: f64,
    pub interval: f64,
    pub why: String,
    pub faults: Vec<String>,
    pub tracked: Vec<Tracker>,
    pub addresses: Vec<Vip>,
    pub unset: Vec<String>,
    pub unset_routes: Vec<String>,
    pub rivals: Vec<Conflict>,
    pub trouble: Option<String>,
    pub counters: BTreeMap<String, u64>,
    pub rejected: BTreeMap<String, u64>,
    pub transitions: Vec<Transition>,
}

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Tracker {
    pub kind: String,
    pub name: String,
    pub standing: String,
    pub effect: String,
    pub last_result: Option<String>,
}

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Vip {
    pub address: String,
    pub interface: String,
}

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Conflict {
    pub address: IpAddr,
    pub mac: String,
    pub host: Option<String>,
    pub advice: String,
}

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Transition {
    pub age: f64,
    pub to: String,
    pub cause: String,
}

/// The JSON output of `tcpcheck status`.
#[derive(Debug, Deserialize)]
pub(crate) struct CheckStatus {
    pub services: Vec<CheckedService>,
    #[serde(flatten)]
    pub daemon: Daemon,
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
    pub checks: Vec<Reason>,
    pub died: Option<Reason>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Reason {
    pub reason: Option<String>,
}

/// The JSON output of `ipvsctl list`.
#[derive(Debug, Default, Deserialize)]
pub(crate) struct Table {
    pub daemons: Vec<serde::de::IgnoredAny>,
    pub services: Vec<TableService>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct TableService {
    pub protocol: Option<String>,
    pub address: Option<IpAddr>,
    pub port: Option<u16>,
    pub mark: Option<u32>,
    pub family: Option<String>,
    pub servers: Vec<TableServer>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct TableServer {
    pub address: IpAddr,
    pub port: u16,
    pub weight: u32,
    pub upper_threshold: u64,
    pub active_connections: u64,
    pub inactive_connections: u64,
}

/// One kernel setting or firewall check in the JSON output of `ipvsctl settings`.
#[derive(Debug, Deserialize)]
pub(crate) struct Setting {
    pub name: String,
    pub key: String,
    pub value: i64,
    pub meaning: String,
    pub severity: String,
    pub fix: Option<String>,
}

/// One finding in the JSON output of `tcpcheck check`.
#[derive(Debug, Deserialize)]
pub(crate) struct ConfigFinding {
    pub code: String,
    pub severity: String,
    pub file: String,
    pub line: u32,
    pub message: String,
    pub help: Option<String>,
}

/// The JSON output of `rs-prep check` or `rs-prep probe`.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Findings {
    pub vips: Vec<String>,
    pub findings: Vec<Finding>,
    pub not_checked: Vec<String>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Finding {
    pub code: String,
    pub severity: String,
    pub subject: String,
    pub sentence: String,
    pub commands: Vec<String>,
    pub advice: Vec<String>,
}
