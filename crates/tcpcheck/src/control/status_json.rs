//! The data of `tcpcheck status`, which is also its JSON format.

use lvs_core::desired::ServerHealth;
use lvs_core::runtime::loaded_config::LoadedConfig;
use lvs_core::runtime::notify::NotifyStatus;
use lvs_core::time::Time;
use serde::{Deserialize, Serialize};

use crate::checks::outcome::Outcome;
use crate::config::build_checks::ServerId;
use crate::config::service_names::name;
use crate::monitor::{Monitor, MonitoredCheck};
use crate::passive::stall_detection::Connections;

/// Requests the status with each server's connection counts. It is a separate request because it reads the IPVS table.
pub(crate) const STATUS_WITH_CONNECTIONS: &str = "status connections";

/// A snapshot of the daemon's state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Status {
    /// The number of checks; services can share one.
    pub checks: usize,
    /// The number of check attempts in progress.
    pub in_flight: usize,
    /// The maximum number of concurrent attempts.
    pub limit: usize,
    /// The configuration file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub config: Option<LoadedConfig>,
    /// The virtual servers, in configuration order.
    pub services: Vec<Service>,
    /// Why each MISC_CHECK program that is not run at all was rejected.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub disabled_checks: Vec<String>,
    /// The notify scripts that have failed.
    #[serde(flatten)]
    pub notify: NotifyStatus,
}

/// The status of a virtual server.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Service {
    /// The display name: `192.168.15.111:443`, `192.168.15.111:53/udp`, `fwmark 7` or `group web`.
    pub name: String,
    /// True if the virtual server has its quorum.
    pub quorum: bool,
    /// True if the sorry server is active.
    pub sorry: bool,
    /// The real servers, in configuration order.
    pub servers: Vec<Server>,
    /// The manual edits in effect, as rule lines.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub by_hand: Vec<String>,
}

/// The status of a real server within one virtual server.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Server {
    /// The configured address and port.
    pub address: String,
    /// True if the health checks consider the server up.
    pub up: bool,
    /// The weight that the server has while it is in service.
    pub weight: u32,
    /// True if the server is drained.
    pub drained: bool,
    /// True if `tcpcheck drain --now` removed the server from the table.
    #[serde(default)]
    pub removed: bool,
    /// Why passive failure detection diverts new clients from the server, if it does.
    #[serde(default)]
    pub suspected: Option<String>,
    /// True if `--brake` keeps the server in the table although it is down.
    pub kept: bool,
    /// Seconds since the server last went up or down, or since the daemon started.
    pub since: f64,
    /// Seconds since the server was drained, if it is drained.
    #[serde(default)]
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
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Outage {
    /// Seconds since the server went down.
    pub since: f64,
    /// The error of the failed check.
    pub reason: String,
}

/// The status of a health check.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Check {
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
}

impl Status {
    /// Takes a snapshot of the monitor. `in_flight` and `limit` come from the engine. `trusted` is true for a client
    /// that may see what scripts have printed.
    pub(crate) fn of(monitor: &Monitor, in_flight: usize, limit: usize, trusted: bool, now: Time) -> Self {
        let config = monitor.config();
        let service = |(v, vs): (usize, &lvs_core::conf::model::VirtualServer)| {
            let health = monitor.services()[v].health();
            let each = vs.real_servers.iter().zip(&health.servers).enumerate();
            let servers = each.map(|(r, (s, h))| {
                server(monitor, ServerId { vs: v as u32, rs: r as u32 }, s, h, trusted, now)
            });
            let sorry = vs.sorry.is_some() && !health.quorum;
            let by_hand = monitor.services()[v].manual_edits().map(|op| op.to_string()).collect();
            Service { name: name(vs), quorum: health.quorum, sorry, servers: servers.collect(), by_hand }
        };
        let services = config.virtual_servers.iter().enumerate().map(service).collect();
        Self {
            checks: monitor.checks().count(),
            in_flight,
            limit,
            config: None,
            services,
            disabled_checks: Vec::new(),
            notify: NotifyStatus::default(),
        }
    }

    /// Adds connection counts, which are indexed by virtual server and then by real server.
    pub(crate) fn set_connections(&mut self, counts: &[Vec<Connections>]) {
        for (service, counts) in self.services.iter_mut().zip(counts) {
            service.servers.iter_mut().zip(counts).for_each(|(server, n)| server.connections = Some(*n));
        }
    }

    /// Returns true if all real servers are up and all services have their quorum.
    pub(crate) fn is_healthy(&self) -> bool {
        self.services.iter().all(|service| service.quorum && service.servers.iter().all(|server| server.up))
    }
}

fn server(
    monitor: &Monitor,
    id: ServerId,
    server: &lvs_core::conf::model::RealServer,
    health: &ServerHealth,
    trusted: bool,
    now: Time,
) -> Server {
    Server {
        address: server.endpoint.to_string(),
        up: health.up,
        weight: monitor.services()[id.vs as usize].manual_weight(id.rs).unwrap_or(health.effective(server)),
        drained: health.drained,
        removed: health.removed,
        suspected: monitor.suspicion(id).filter(|_| health.suspected).map(ToString::to_string),
        kept: health.kept,
        since: ago(monitor.server(id).changed(), now),
        drained_for: health.drained.then(|| ago(monitor.server(id).drain_changed(), now)),
        died: monitor
            .server(id)
            .died()
            .map(|(at, why)| Outage { since: ago(*at, now), reason: why.for_client(trusted) }),
        checks: monitor.checks_of(id).map(|c| check(c, trusted, now)).collect(),
        connections: None,
    }
}

/// Returns the seconds between two times, rounded to a tenth.
fn ago(then: Time, now: Time) -> f64 {
    (now.since(then).as_secs_f64() * 10.0).round() / 10.0
}

fn check(c: &MonitoredCheck, trusted: bool, now: Time) -> Check {
    let (latency_ms, reason) = match (&c.excused, &c.last) {
        (Some(why), _) => (None, Some(format!("{}; {}", why.for_client(trusted), why.excuse()))),
        (_, Some(Outcome::Pass { latency, .. })) => (Some((latency.as_secs_f64() * 1e6).round() / 1e3), None),
        (_, Some(Outcome::Fail(why) | Outcome::Unknown(why))) => (None, Some(why.for_client(trusted))),
        (_, None) => (None, None),
    };
    let not_started = match &c.last {
        Some(Outcome::Fail(why)) => why.is_not_started(),
        _ => c.excused.as_ref().is_some_and(|why| why.is_not_started()),
    };
    Check {
        what: c.key.task.to_string(),
        up: c.state.is_up(),
        passed: c.passed,
        failed: c.failed,
        failures: c.state.failures(),
        never_passed: c.excused.is_some() && !not_started,
        not_started,
        latency_ms,
        reason,
        held_down: c.state.held_down(now).map(|rest| (rest.as_secs_f64() * 10.0).ceil() / 10.0),
    }
}
