//! Describes the monitor's state for `tcpcheck status`.

use lvs_core::desired::ServerHealth;
use lvs_core::time::Time;
use lvs_protocol::tcpcheck::{Check, Outage, Server, Service, SilentVip, Status};

use crate::checks::Task;
use crate::checks::http::mask_option;
use crate::checks::outcome::{Outcome, Reason};
use crate::config::build_checks::ServerId;
use crate::config::check_options::masked;
use crate::config::service_names::name;
use crate::monitor::{Monitor, MonitoredCheck, MonitoredService};

/// Takes a snapshot of the monitor. `in_flight` and `limit` come from the engine. `trusted` is true for a client
/// that may see what scripts have printed.
pub(crate) fn snapshot(
    monitor: &Monitor,
    in_flight: usize,
    limit: usize,
    trusted: bool,
    now: Time,
) -> Status {
    let mut services = Vec::new();
    for (index, state) in (0..).zip(monitor.services()) {
        services.push(service(monitor, index, state, trusted, now));
    }
    Status { checks: monitor.checks.iter().count(), in_flight, limit, services, ..Status::default() }
}

fn service(monitor: &Monitor, index: u32, state: &MonitoredService, trusted: bool, now: Time) -> Service {
    let mut servers = Vec::new();
    for (id, config, monitored) in state.servers() {
        servers.push(server(monitor, id, config, monitored.health(), trusted, now));
    }

    Service {
        name: name(state.config()),
        quorum: state.quorum().is_reached,
        sorry: state.is_sorry_active(),
        vip_unreachable: monitor.is_vip_unreachable(index),
        fail_open: state.fail_open().symptom(),
        fail_open_would_keep: state.fail_open().would_keep(),
        servers,
        by_hand: state.manual_edits().map(|op| op.to_string()).collect(),
    }
}

/// Corrects a snapshot for a suspect to which the plan has left its weight.
pub(crate) fn show_in_service(status: &mut Status, monitor: &Monitor, id: ServerId) {
    let config = &monitor.config().virtual_servers[id.vs as usize].real_servers[id.rs as usize];
    let health = ServerHealth { suspected: false, ..*monitor.server(id).health() };
    let shown = &mut status.services[id.vs as usize].servers[id.rs as usize];
    shown.weight =
        monitor.services()[id.vs as usize].manual_weight(id.rs).unwrap_or(health.effective(config));
    (shown.suspected, shown.overdue) = (None, false);
}

/// Returns a VIP that a real server may lack, according to its checks in one service.
pub(crate) fn silent_vip(monitor: &Monitor, id: ServerId, now: Time) -> Option<SilentVip> {
    if !monitor.checks_of(id).any(|check| matches!(*check.key.task, Task::Vip(_))) {
        return None;
    }
    let configured = &monitor.config().virtual_servers[id.vs as usize].real_servers[id.rs as usize];
    let status = server(monitor, id, configured, monitor.server(id).health(), false, now);
    SilentVip::among([&status]).pop_first()
}

fn server(
    monitor: &Monitor,
    id: ServerId,
    server: &lvs_core::conf::model::RealServer,
    health: &ServerHealth,
    trusted: bool,
    now: Time,
) -> Server {
    let mut checks: Vec<_> = monitor.checks_of(id).map(|c| check(c, trusted, now)).collect();
    if let Some(probe) = monitor.ignored_probe(id) {
        let probe = check(probe, trusted, now);
        let reason = probe.reason.as_ref().map(|why| format!("{why}; this probe is ignored"));
        checks.push(Check { reason, ..probe });
    }

    let suspicion = monitor.suspicion(id).filter(|_| health.suspected);
    Server {
        address: server.endpoint.to_string(),
        up: health.up,
        weight: monitor.services()[id.vs as usize].manual_weight(id.rs).unwrap_or(health.effective(server)),
        drained: health.drained,
        removed: health.removed,
        overdue: matches!(suspicion, Some(Reason::Overdue(_))),
        suspected: suspicion.map(|why| why.to_string()),
        kept: health.kept,
        since: ago(monitor.server(id).changed(), now),
        drained_for: health.drained.then(|| ago(monitor.server(id).drain_changed(), now)),
        died: monitor
            .server(id)
            .died()
            .map(|(at, why)| Outage { since: ago(*at, now), reason: why.for_client(trusted) }),
        checks,
        connections: None,
    }
}

/// Masks the queries in the options that a status repeats. The checksums still cover the real values.
pub(crate) fn mask_options(status: &mut Status) {
    for unused in &mut status.unused_checks {
        *unused = masked(unused);
    }
    if let Some(compared) = &mut status.compared {
        for option in &mut compared.check_options {
            *option = mask_option(option);
        }
    }
}

/// Returns the seconds between two times, rounded to a tenth.
fn ago(then: Time, now: Time) -> f64 {
    (now.since(then).as_secs_f64() * 10.0).round() / 10.0
}

fn check(c: &MonitoredCheck, trusted: bool, now: Time) -> Check {
    let (latency_ms, reason) = match (&c.excused, c.attempts.last()) {
        (Some(why), _) => (None, Some(format!("{}; {}", why.for_client(trusted), why.excuse()))),
        (_, Some(Outcome::Pass { latency, .. })) => (Some((latency.as_secs_f64() * 1e6).round() / 1e3), None),
        (_, Some(Outcome::Fail(why) | Outcome::Unknown(why))) => (None, Some(why.for_client(trusted))),
        (_, None) => (None, None),
    };
    let not_started = match c.attempts.last() {
        Some(Outcome::Fail(why)) => why.is_not_started(),
        _ => c.excused.as_ref().is_some_and(|why| why.is_not_started()),
    };
    Check {
        what: c.key.task.to_string(),
        up: c.state.is_up(),
        passed: c.attempts.passed(),
        failed: c.attempts.failed(),
        failures: c.state.failures(),
        never_passed: matches!(c.excused.as_deref(), Some(Reason::Command(_))) && !not_started,
        is_expired: c.excused.as_deref() == Some(&Reason::ExpiredCertificate),
        is_host_only: matches!(*c.key.task, Task::Host(_)),
        not_started,
        latency_ms,
        reason,
        held_down: c.state.held_down(now).map(|rest| (rest.as_secs_f64() * 10.0).ceil() / 10.0),
    }
}
