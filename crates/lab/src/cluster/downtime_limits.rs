//! Computes the maximum downtime for each fault, and the configuration lines that determine it.

use std::time::Duration;

use lvs_core::conf::Place;
use lvs_core::conf::model::{Check, CheckKind, Instance, RealServer, VirtualServer, VrrpVersion};
use lvs_core::ipvs::table::Forward;

use super::{Backend, Director, Holder, Plan, Service};
use crate::tools::traffic::ClientProtocol;

/// The allowance for the lab's own latency, added to the configured times.
const SLACK: Duration = Duration::from_millis(500);
/// The latency allowance for a VRRP failover, which needs only one packet.
const ELECTION_SLACK: Duration = Duration::from_millis(52);
/// The times after which tcpcheck diverts new clients from a server: first if the server refuses connections, second
/// if it does not respond.
const SUSPICION_DELAYS: [Duration; 2] = [Duration::from_millis(2500), Duration::from_millis(3500)];
/// How long a server must fail to respond to health checks before tcpcheck diverts new clients, in services where that
/// moves clients that are bound to the server, for example by persistence or hashing.
const LONG_SILENCE: Duration = Duration::from_secs(10);
/// Connections that are opened this shortly before a takeover may be lost.
const TAKEOVER_LOSS: Duration = Duration::from_millis(100);

/// The longest `preempt_delay` that the simulation waits for.
const MAX_PREEMPT_DELAY: Duration = Duration::from_secs(15);

/// A simulated event whose duration or downtime is measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// A real server's application crashes, so new clients are refused.
    ServerCrashes,
    /// A real server's application crashes, measured for the clients that persistence binds to that server.
    PersistentClientsFail,
    /// A real server's application crashes, measured for a proxy that reuses its ports.
    ProxyFails,
    /// The crashed real server is removed from the IPVS table.
    ServerRemoved,
    /// The restarted real server is added back to the IPVS table.
    ServerReturns,
    /// A real server's host stops responding.
    ServerHostDown,
    /// The application that serves the VIP on the master crashes.
    ApplicationCrashes,
    /// The master loses power and link.
    MasterLost,
    /// The former master boots again.
    MasterReturns,
    /// The master's VRRP daemon receives SIGTERM.
    MasterStops,
}

/// The maximum downtime that the configuration allows for a fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Limit {
    /// The maximum downtime, or `None` if the cluster does not recover until the fault is repaired.
    pub max_time: Option<Duration>,
    /// The reason for the limit, such as `line 6: advert_int 1`.
    pub why: String,
}

impl Limit {
    fn new(max_time: Duration, why: String) -> Self {
        Self { max_time: Some(max_time), why }
    }

    fn never(why: &str) -> Self {
        Self { max_time: None, why: why.to_owned() }
    }
}

/// Returns an explanation if the configuration makes the VIP drop all client traffic.
pub fn vip_drop_reason(plan: &Plan, service: &Service) -> Option<String> {
    let (Holder::Instance(number), Backend::Program) = (&service.holder, &service.backend) else {
        return None;
    };
    let config = &plan.directors.first()?.config;
    let instance = config.instances.get(*number)?;
    let (keyword, place) = match (instance.accept.place, instance.strict.place) {
        (accept, _) if accept.is_written() => ("no_accept:", accept),
        (_, strict) if strict.is_written() => ("strict_mode:", strict),
        _ => ("vrrp_strict:", config.global.strict.place),
    };
    (!*instance.accept && *instance.priority < 255)
        .then(|| line(keyword, place, "the VIP drops client traffic"))
}

/// Returns an explanation if the configuration keeps the VIP on the backup after the first director recovers.
pub fn no_preempt_reason(plan: &Plan, service: &Service) -> Option<String> {
    let Holder::Instance(number) = service.holder else { return None };
    let instance = plan.directors.first()?.config.instances.get(number)?;
    let (preempt, delay) = (instance.preempt, instance.preempt_delay);
    if !*preempt {
        return Some(line("nopreempt:", preempt.place, "the VIP does not move back"));
    }
    let until =
        || line("preempt_delay", delay.place, &format!("{}: the VIP moves back later", seconds(*delay)));
    (*delay > MAX_PREEMPT_DELAY).then(until)
}

/// Returns the maximum downtime of a service for a fault. `server` is the index of the affected real server.
pub fn limit(plan: &Plan, service: &Service, server: Option<usize>, fault: Fault) -> Limit {
    let Some(director) = plan.directors.first() else { return Limit::never("there is no director") };
    match (fault, server, &service.backend) {
        (Fault::ApplicationCrashes, ..) => application_limit(plan, service),
        (Fault::ProxyFails, ..) => limit(plan, service, server, Fault::ServerCrashes),
        (Fault::PersistentClientsFail, Some(index), Backend::Servers(n, servers)) => {
            let all = &director.config.virtual_servers[*n];
            if *all.real_servers[index].inhibit_on_failure {
                Limit::never("inhibit_on_failure keeps them on the dead server")
            } else if servers.len() < 2 && all.sorry.is_none() {
                Limit::never("it is the only real server")
            } else {
                limit(plan, service, server, Fault::ServerRemoved)
            }
        }
        (
            Fault::ServerCrashes | Fault::ServerRemoved | Fault::ServerHostDown | Fault::ServerReturns,
            Some(server),
            Backend::Servers(n, servers),
        ) => {
            let all = &director.config.virtual_servers[*n];
            let is_served = servers.len() > 1 || all.sorry.is_some();
            if !is_served && matches!(fault, Fault::ServerCrashes | Fault::ServerHostDown) {
                return Limit::never("it is the only real server");
            }
            health_check_limit(all, &all.real_servers[server], service.client_protocol, fault)
        }
        _ => failover_limit(plan, service, fault),
    }
}

/// Returns the time that the health checks need to detect a real server's failure or recovery.
fn health_check_limit(
    vs: &VirtualServer,
    server: &RealServer,
    client_protocol: ClientProtocol,
    fault: Fault,
) -> Limit {
    let detects = |check: &&Check| match check.kind {
        CheckKind::Ping => fault == Fault::ServerHostDown,
        CheckKind::File(_) => false,
        _ => true,
    };
    // Any one failing check removes the server, so the fastest one decides.
    let Some(check) = server.checks.iter().filter(detects).min_by_key(|c| detection_time(c, fault)) else {
        return Limit::never("no health check detects this failure");
    };
    let loop_line = || line("delay_loop", check.interval.place, &seconds(*check.interval));
    if fault == Fault::ServerReturns {
        return Limit::new(*check.interval + SLACK, loop_line());
    }
    let check_time = detection_time(check, fault) + SLACK;
    let passive_time = diverted_after(vs, server, check, fault).unwrap_or(check_time);
    // With NAT, a refused connection looks like a short successful one.
    let is_detectable =
        fault == Fault::ServerHostDown || fault == Fault::ServerCrashes && *server.forward != Forward::Masq;
    if is_detectable && client_protocol != ClientProtocol::Udp && passive_time < check_time {
        return Limit::new(passive_time, "passive failure detection".to_owned());
    }
    let retries = if *check.retry == 0 { String::new() } else { format!(", {} retries", *check.retry) };
    Limit::new(check_time, loop_line() + &retries)
}

/// When tcpcheck diverts new clients from a failed server, if it does. See PASSIVE FAILURE DETECTION in tcpcheck(8).
fn diverted_after(vs: &VirtualServer, server: &RealServer, check: &Check, fault: Fault) -> Option<Duration> {
    let total: u64 = vs.real_servers.iter().map(|s| u64::from(*s.weight)).sum();
    let needs_strong_evidence = match vs.scheduler.as_str() {
        _ if 2 * u64::from(*server.weight) > total => return None,
        "rr" | "wrr" | "lc" | "wlc" | "sed" | "nq" | "twos" => vs.persistence.is_some(),
        "mh" | "lblc" | "lblcr" | "ovf" => true,
        "sh" if *server.weight == 1 => true,
        _ => return None,
    };
    if fault != Fault::ServerHostDown || !needs_strong_evidence {
        return Some(SUSPICION_DELAYS[usize::from(fault == Fault::ServerHostDown)]);
    }
    let (timeout, delay) = (*check.probe.timeout, *check.retry_delay);
    let mut attempt_ends = (0..=*check.retry).map(|retries| timeout + (delay + timeout) * retries);
    attempt_ends.find(|end| *end >= LONG_SILENCE).map(|end| *check.interval + end + SLACK)
}

fn detection_time(check: &Check, fault: Fault) -> Duration {
    let timeout = if fault == Fault::ServerHostDown { *check.probe.timeout } else { Duration::ZERO };
    *check.interval + (*check.retry_delay + timeout) * *check.retry + timeout
}

/// Returns the time until another host takes over after the master's application crashes.
fn application_limit(plan: &Plan, service: &Service) -> Limit {
    let (Holder::Instance(number), [first, second, ..]) = (&service.holder, plan.directors.as_slice()) else {
        return Limit::never("no other host can take the address");
    };
    let Some(instance) = first.config.instances.get(*number) else { return Limit::never("no instance") };
    let group = first.config.sync_groups.iter().find(|g| g.members.contains(&instance.name));
    let tracked = instance.track.scripts.iter().chain(group.iter().flat_map(|g| &g.track.scripts));
    let found = tracked.filter_map(|r| Some((r, first.config.scripts.iter().find(|s| s.name == r.name)?)));
    let Some((reference, script)) = found.min_by_key(|(_, s)| *s.interval * *s.fall) else {
        if !instance.track.processes.is_empty() {
            return Limit::new(election_time(second, instance) + SLACK, "vrrp_track_process".to_owned());
        }
        return Limit::never("no track_script detects this failure");
    };
    let weight = reference.weight.value.value;
    let theirs = counterpart(second, instance);
    let other = theirs.map_or(0, |i| i32::from(*i.priority));
    // A positive weight is added on both nodes while the script succeeds, so only its magnitude matters.
    if weight != 0 && i32::from(*instance.priority) - weight.abs() >= other {
        let max_time = line("weight", reference.weight.place, &weight.to_string());
        return Limit::never(&format!("{max_time} leaves the priority above the backup's {other}"));
    }
    if let Some(preempt) = theirs.map(|i| i.preempt).filter(|p| weight != 0 && !**p) {
        return Limit::never(&line("nopreempt:", preempt.place, "a lower priority does not move the VIP"));
    }
    let max_time = *script.interval * (*script.fall + 1) + election_time(second, instance) + SLACK;
    Limit::new(
        max_time,
        line(
            "interval",
            script.interval.place,
            &format!("{}, fall {}", seconds(*script.interval), *script.fall),
        ),
    )
}

fn failover_limit(plan: &Plan, service: &Service, fault: Fault) -> Limit {
    let (Holder::Instance(number), [first, second, ..]) = (&service.holder, plan.directors.as_slice()) else {
        return Limit::never("no vrrp_instance manages the address, so it cannot fail over");
    };
    let Some(instance) = first.config.instances.get(*number) else { return Limit::never("no instance") };
    let own: Vec<_> = first.machine.interfaces.values().flatten().map(|p| p.addr).collect();
    let machine_indices = match &service.backend {
        Backend::Servers(_, servers) => servers.as_slice(),
        Backend::Program => &[],
    };
    let mut gateways = machine_indices
        .iter()
        .filter_map(|(_, machine_index)| Some(&plan.servers.get((*machine_index)?)?.machine.gateways));
    if gateways.any(|g| g.iter().any(|g| own.contains(g))) {
        return Limit::never(
            "NAT: no VIP is the real servers' gateway, so replies go to the failed director",
        );
    }
    match fault {
        Fault::MasterLost => {
            let why = line("advert_int", instance.advert_interval.place, &seconds(*instance.advert_interval));
            Limit::new(election_time(second, instance) + ELECTION_SLACK, why)
        }
        Fault::MasterReturns => {
            let takeover = match service.backend {
                Backend::Program => "the VIP moves back, and open connections are not carried over",
                Backend::Servers(..) => "the returning master takes over the connection state",
            };
            Limit::new(TAKEOVER_LOSS, no_preempt_reason(plan, service).unwrap_or_else(|| takeover.to_owned()))
        }
        _ if service.backend == Backend::Program => {
            Limit::new(TAKEOVER_LOSS, "a priority-0 advertisement triggers an immediate failover".to_owned())
        }
        _ => Limit::new(Duration::ZERO, "the connection state is synchronized to the new master".to_owned()),
    }
}

/// Returns the other director's instance of the same virtual router. The interface names may differ.
fn counterpart<'d>(other: &'d Director, instance: &Instance) -> Option<&'d Instance> {
    let same = || other.config.instances.iter().filter(|i| i.vrid == instance.vrid);
    same().find(|i| i.interface == instance.interface).or_else(|| same().next())
}

/// Returns the other director's master down interval.
fn election_time(other: &Director, instance: &Instance) -> Duration {
    let priority = counterpart(other, instance).map_or(1, |i| *i.priority);
    let skew =
        if *instance.version == VrrpVersion::V2 { Duration::from_secs(1) } else { *instance.advert_interval };
    *instance.advert_interval * *instance.down_timer_adverts + skew * (256 - u32::from(priority)) / 256
}

/// Formats a setting as `line 6: advert_int 1`, or marks it as a default.
fn line(keyword: &str, place: Place, value: &str) -> String {
    if place.is_written() {
        format!("line {}: {keyword} {value}", place.line)
    } else {
        format!("{keyword} {value}, the default")
    }
}

fn seconds(time: Duration) -> String {
    format!("{}", time.as_secs_f64())
}
