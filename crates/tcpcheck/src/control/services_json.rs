//! Describes the services in one form for the daemon and for `tcpcheck check --plan`, so that lvs-apply can compare them.

use std::time::Duration;

use lvs_core::addr::Family;
use lvs_core::conf::Config;
use lvs_core::desired;
use lvs_core::ipvs::scheduler::Scheduler;
use lvs_core::ipvs::table::{Forward, Protocol, ServiceFlags, ServiceKey};
use lvs_core::time::Time;
use lvs_protocol::paths::Mark;
use lvs_protocol::plan::{Check, Health, RunningServices, Server, Service, digest};

use crate::checks::Task;
use crate::checks::outcome::{Outcome, Reason};
use crate::config::build_checks::{CheckKey, ServerId};
use crate::config::service_names::name;
use crate::drain::drain_list::DrainList;
use crate::monitor::{Monitor, MonitoredCheck};

/// During a peak, servers have had a timeout or have gone down within this time.
const RECENT: Duration = Duration::from_secs(60);

/// Returns the services of a configuration. Their servers have no checks yet, and pass.
pub(crate) fn describe(config: &Config, drains: &DrainList) -> Vec<Service> {
    let mut services = Vec::new();
    for (vs, keys) in config.virtual_servers.iter().zip(desired::keys(config)) {
        let mut service = Service {
            name: name(vs),
            addresses: keys.iter().filter_map(|key| Some(key.vip()?.into())).collect(),
            has_mark: keys.iter().any(|key| key.vip().is_none()),
            is_tcp: *vs.protocol == Protocol::Tcp,
            protocol: (*vs.protocol).into(),
            marks: keys.iter().filter_map(mark).collect(),
            scheduler: vs.scheduler.as_str().to_owned(),
            lacks_fallback: Scheduler::needs_fallback(&vs.scheduler, true)
                && !vs.flags.has(ServiceFlags::SCHED_1),
            sorry_server: vs.sorry.as_ref().map(|sorry| ((*sorry.endpoint).into(), (*sorry.forward).into())),
            servers: Vec::new(),
        };
        for server in &vs.real_servers {
            service.servers.push(Server {
                address: (*server.endpoint).into(),
                weight: *server.weight,
                is_direct: *server.forward == Forward::Route,
                method: (*server.forward).into(),
                is_drained: drains.contains(*server.endpoint),
                is_kept: false,
                has_timeouts: false,
                has_just_failed: false,
                connections: 0,
                is_evacuated: false,
                health: Health::Passes,
                checks: Vec::new(),
            });
        }
        services.push(service);
    }
    services
}

/// Adds a check to each of its servers, unless one result of it predicts nothing.
pub(crate) fn add_check(services: &mut [Service], key: &CheckKey, servers: &[ServerId], health: &Health) {
    if key.task.needs_proof() {
        return;
    }
    let only_connects = matches!(*key.task, Task::Tcp(_) | Task::Vip(_));
    let check =
        Check { what: key.task.to_string(), digest: digest(key), only_connects, health: health.clone() };
    for id in servers {
        let checks = &mut services[id.vs as usize].servers[id.rs as usize].checks;
        checks.insert(checks.partition_point(|other| other.digest < check.digest), check.clone());
    }
}

fn mark(key: &ServiceKey) -> Option<Mark> {
    let ServiceKey::Mark { mark, family } = *key else { return None };
    Some(Mark { value: mark, is_ipv6: family == Family::Inet6 })
}

/// Converts the reason of a failure.
pub(crate) fn failure(reason: &Reason) -> Health {
    if reason.is_timeout() { Health::TimesOut(reason.to_string()) } else { Health::Fails(reason.to_string()) }
}

/// Returns the daemon's services with their current health.
pub(crate) fn running_services(monitor: &Monitor, now: Time) -> RunningServices {
    let drains = monitor.drains();
    let mut services = describe(monitor.config(), drains);
    for check in monitor.checks.iter() {
        add_check(&mut services, &check.key, &check.servers, &health_of(check));
    }
    for (vs, service) in services.iter_mut().enumerate() {
        let states = &monitor.services()[vs].health().servers;
        for (rs, (server, state)) in service.servers.iter_mut().zip(states).enumerate() {
            let id = ServerId { vs: vs as u32, rs: rs as u32 };
            server.is_kept = state.kept;
            server.has_timeouts = monitor.checks_of(id).any(|check| has_timed_out(check, now));
            if !state.up {
                let died = monitor.server(id).died();
                server.has_just_failed = died.is_some_and(|(at, _)| now < *at + RECENT);
                server.health = died.map_or(failure(&Reason::Unknown), |(_, why)| failure(why));
            }
        }
    }
    let drains_of_rolls = drains.of_rolls().iter().map(|server| format!("{server}\n")).collect();
    RunningServices { services, drains: drains.to_string(), drains_of_rolls }
}

fn health_of(check: &MonitoredCheck) -> Health {
    match check.attempts.last() {
        _ if check.state.is_up() => Health::Passes,
        Some(Outcome::Fail(reason)) => failure(reason),
        // It has not finished an attempt, or has not passed often enough.
        _ => Health::Untested("the daemon has no result yet".to_owned()),
    }
}

fn has_timed_out(check: &MonitoredCheck, now: Time) -> bool {
    let is_recent = |nanos: u64| Duration::from_nanos(now.as_nanos().saturating_sub(nanos)) < RECENT;
    matches!(check.attempts.last(), Some(Outcome::Fail(reason)) if reason.is_timeout())
        || check.attempts.failure_times().single_timeout.is_some_and(is_recent)
}
