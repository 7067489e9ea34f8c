//! The data of `tcpcheck status`, which is also its JSON format, and the plain text output for scripts.

use std::fmt::Write;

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
}

impl Status {
    /// Takes a snapshot of the monitor. `in_flight` and `limit` come from the engine.
    pub(crate) fn of(monitor: &Monitor, in_flight: usize, limit: usize, now: Time) -> Self {
        let config = monitor.config();
        let service = |(v, vs): (usize, &lvs_core::conf::model::VirtualServer)| {
            let health = &monitor.health().services[v];
            let each = vs.real_servers.iter().zip(&health.servers).enumerate();
            let servers =
                each.map(|(r, (s, h))| server(monitor, ServerId { vs: v as u32, rs: r as u32 }, s, h, now));
            let sorry = vs.sorry.is_some() && !health.quorum;
            let by_hand = monitor.manual_edits_in(v).map(ToString::to_string).collect();
            Service { name: name(vs), quorum: health.quorum, sorry, servers: servers.collect(), by_hand }
        };
        let services = config.virtual_servers.iter().enumerate().map(service).collect();
        Self {
            checks: monitor.checks().count(),
            in_flight,
            limit,
            config: None,
            services,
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

    /// Formats the status with one line per server. Scripts rely on the positions of the columns.
    pub(crate) fn text(&self) -> String {
        let mut out = String::new();
        for service in &self.services {
            let quorum = if service.quorum { "" } else { "  QUORUM LOST" };
            let sorry = if service.sorry { ", the sorry server serves" } else { "" };
            // Writing to a string cannot fail.
            let _ = writeln!(out, "{}{quorum}{sorry}", service.name);
            service.servers.iter().for_each(|s| line(&mut out, s));
            for rule in &service.by_hand {
                let _ = writeln!(out, "  by hand: {rule}");
            }
        }
        out + &self.notify.to_string()
    }
}

fn server(
    monitor: &Monitor,
    id: ServerId,
    server: &lvs_core::conf::model::RealServer,
    health: &ServerHealth,
    now: Time,
) -> Server {
    Server {
        address: server.endpoint.to_string(),
        up: health.up,
        weight: monitor.manual_weight(id).unwrap_or_else(|| health.effective(server)),
        drained: health.drained,
        removed: health.removed,
        suspected: monitor.suspicion(id).filter(|_| health.suspected).map(ToString::to_string),
        kept: health.kept,
        since: ago(monitor.changed(id), now),
        drained_for: health.drained.then(|| ago(monitor.drain_changed(id), now)),
        died: monitor.died(id).map(|(at, why)| Outage { since: ago(*at, now), reason: why.to_string() }),
        checks: monitor.checks_of(id).map(|c| check(c, now)).collect(),
        connections: None,
    }
}

/// Returns the seconds between two times, rounded to a tenth.
fn ago(then: Time, now: Time) -> f64 {
    (now.since(then).as_secs_f64() * 10.0).round() / 10.0
}

fn check(c: &MonitoredCheck, now: Time) -> Check {
    let (latency_ms, reason) = match &c.last {
        Some(Outcome::Pass { latency, .. }) => (Some((latency.as_secs_f64() * 1e6).round() / 1e3), None),
        Some(Outcome::Fail(why) | Outcome::Unknown(why)) => (None, Some(why.to_string())),
        None => (None, None),
    };
    Check {
        what: c.key.task.to_string(),
        up: c.state.is_up(),
        passed: c.passed,
        failed: c.failed,
        failures: c.state.failures(),
        latency_ms,
        reason,
        held_down: c.state.held_down(now).map(|rest| (rest.as_secs_f64() * 10.0).ceil() / 10.0),
    }
}

impl Server {
    /// Returns the label of the state column.
    pub(super) fn state(&self) -> &'static str {
        match (self.up, self.drained, self.kept) {
            (true, true, _) if self.removed => "out",
            (true, true, _) => "drained",
            (true, false, _) if self.suspected.is_some() => "SUSPECT",
            (true, false, _) => "up",
            (false, false, true) => "KEPT",
            (false, true, _) if self.removed => "DOWN, out",
            (false, true, true) => "KEPT, drained",
            (false, false, false) => "DOWN",
            (false, true, false) => "DOWN, drained",
        }
    }

    /// Returns how long the server has been in its state. For a drained server that is up, this is the time since the drain.
    pub(super) fn seconds_in_state(&self) -> f64 {
        self.drained_for.filter(|_| self.up).unwrap_or(self.since)
    }
}

fn line(out: &mut String, s: &Server) {
    let (state, since) = (s.state(), s.seconds_in_state());
    let _ = write!(out, "  {:<24} {state:<8} weight {:<5} for {:<8}", s.address, s.weight, span(since));
    for c in &s.checks {
        let last = match (&c.reason, c.latency_ms) {
            (Some(reason), _) => reason.clone(),
            (None, Some(ms)) => format!("{ms:.3} ms"),
            (None, None) => "not tried yet".to_owned(),
        };
        let _ = write!(out, "  {} of {} passed, last: {last}", c.passed, c.passed + c.failed);
        if let Some(rest) = c.held_down {
            let _ = write!(out, ", held down for {rest} s more");
        }
    }
    if let Some(why) = &s.suspected {
        let _ = write!(out, "  suspected: {why}");
    }
    if let Some(outage) = s.died.as_ref().filter(|_| s.up) {
        let _ = write!(out, "  died {} ago: {}", span(outage.since), outage.reason);
    }
    let _ = writeln!(out);
}

/// Formats seconds in the largest unit that fits: `3s`, `12m`, `5h`, `9d`.
pub(super) fn span(seconds: f64) -> String {
    match seconds {
        s if s < 60.0 => format!("{s:.0}s"),
        s if s < 3600.0 => format!("{:.0}m", (s / 60.0).floor()),
        s if s < 86_400.0 => format!("{:.0}h", (s / 3600.0).floor()),
        s => format!("{:.0}d", (s / 86_400.0).floor()),
    }
}
