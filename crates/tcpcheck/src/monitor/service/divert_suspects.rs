//! Rates the suspects that [`crate::passive`] and [`overdue_checks`] report, and gives weight 0 to those that
//! [`super::capacity`] selects.

use std::time::Duration;

use lvs_core::ipvs::table::{Protocol, ServiceFlags, ServiceKey};

use crate::checks::Task;
use crate::checks::outcome::Reason;
use crate::checks::response_times::Pace;
use crate::config::build_checks::ServerId;
use crate::monitor::CheckSet;
use crate::monitor::check::overdue_checks;
use crate::monitor::event::{Event, EventKind};
use crate::monitor::{Monitor, MonitoredCheck, MonitoredServer, MonitoredService};

/// A probe timeout is strong evidence once the regular attempts have been failing for this long. Most clients have
/// given up by then.
const LONG_SILENCE: Duration = Duration::from_secs(10);

/// How certain it is that a suspect, a real server that failed a fast probe or has an overdue check, is really down.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Evidence {
    /// The server has not responded for a short time, which a network gap, a full accept queue or a slow page also causes.
    Weak,
    /// The same, but another server responded at that time, so this director was not cut off.
    Witnessed,
    /// The server refused the connection, or has been failing for at least `LONG_SILENCE`.
    Strong,
}

impl Evidence {
    /// Rates the reason for which the fast probe of a check has failed.
    fn of(reason: &Reason, check: &MonitoredCheck) -> Self {
        if *reason == Reason::Refused || check.state.failing_for() >= LONG_SILENCE {
            Self::Strong
        } else if check.has_witness {
            Self::Witnessed
        } else {
            Self::Weak
        }
    }
}

/// Returns true if the evidence that a real server is down outweighs the cost of moving its clients. Weak evidence
/// suffices only where weight 0 moves no session.
pub(super) fn may_divert(
    service: &MonitoredService,
    rs: u32,
    checks: &CheckSet,
    weight: u64,
    keeps_bound_clients: bool,
) -> bool {
    let Some((_, evidence)) = suspicion(service, rs, checks) else { return false };
    // A manual edit may have changed the scheduler or the persistence, on which the cost depends.
    if weight == 0 || !service.edits().services.is_empty() {
        return false;
    }
    let vs = service.config();
    let is_strong = evidence == Evidence::Strong;
    match vs.scheduler.as_str() {
        _ if ignores_client_identity(service) => is_strong || vs.persistence.is_none() || keeps_bound_clients,
        // A director that returns from a network gap must hash like its peer, or it breaks the connections that began there.
        "mh" => is_strong || evidence == Evidence::Witnessed && hashes_each_connection(service),
        "lblc" | "lblcr" | "ovf" => is_strong,
        // Weight 0 takes one hash slot, like weight 1. Lowering a larger weight would shift the slots of the other servers.
        "sh" => is_strong && weight == 1,
        // dh refuses the clients of a server with weight 0. With fo, a second server would be active beside the first.
        _ => false,
    }
}

/// Returns true if the scheduler does not map clients to servers, so that weight 0 moves none.
pub(crate) fn ignores_client_identity(service: &MonitoredService) -> bool {
    matches!(service.config().scheduler.as_str(), "rr" | "wrr" | "lc" | "wlc" | "sed" | "nq" | "twos")
}

/// Returns true if an `mh` service chooses a server for each connection, so that no client relies on returning to one.
/// That excludes UDP, whose clients may keep their port for a whole session.
fn hashes_each_connection(service: &MonitoredService) -> bool {
    let vs = service.config();
    let has_mh_port = vs.flags.has(ServiceFlags::SCHED_2);
    has_mh_port && vs.persistence.is_none() && service.keys().iter().all(is_tcp)
}

fn is_tcp(key: &ServiceKey) -> bool {
    matches!(key, ServiceKey::Addr { protocol: Protocol::Tcp, .. })
}

impl MonitoredCheck {
    /// Returns why the fast probe of this check failed, or `None` if it has not failed or the check is already down.
    pub(crate) fn suspicion(&self) -> Option<&Reason> {
        self.suspicion.as_deref().filter(|_| self.state.is_up())
    }
}

impl Monitor {
    /// Records why the fast probe of a check failed, or clears that record. The next regular attempt that passes also
    /// clears it.
    pub(crate) fn set_suspicion(&mut self, check: u32, reason: Option<Reason>) {
        let Some(watched) = self.checks.get_mut(check) else { return };
        watched.suspicion = reason.map(Box::new);
        for id in &watched.servers {
            self.services.edit(id.vs);
        }
    }

    /// Returns the passing checks of a service's other servers, if diverting from a silent server needs a witness there.
    pub(crate) fn witnesses(&self, suspect: ServerId) -> Vec<&MonitoredCheck> {
        let service = &self.services[suspect.vs];
        if service.config().scheduler.as_str() != "mh" || !hashes_each_connection(service) {
            return Vec::new();
        }
        let is_passing = |check: &&MonitoredCheck| {
            check.attempts.passed() > 0 && check.state.failures() == 0 && check.suspicion.is_none()
        };
        let mut witnesses = Vec::new();
        for (id, config, _) in service.servers() {
            if config.endpoint.addr != self.endpoint(suspect).addr {
                witnesses.extend(self.checks_of(id).filter(is_passing));
            }
        }
        witnesses
    }

    /// Returns true if a check counts for a real server, and its fast `probe` connects to the port that the clients use.
    /// A failure elsewhere, such as at a health agent that restarts, does not show that clients fail.
    pub(crate) fn tests_client_port(&self, id: ServerId, check: u32, probe: &Task) -> bool {
        let Some(dial) = probe.dial().filter(|_| probe.only_connects()) else { return false };
        let may_carry_tcp = |key: &ServiceKey| is_tcp(key) || key.vip().is_none();
        dial.to == self.endpoint(id)
            && self.services[id.vs].keys().iter().any(may_carry_tcp)
            && self.server(id).checks().any(|own| own == check)
    }

    /// Records whether the admin's sysctl keeps persistent clients on a server with weight 0.
    pub(crate) fn set_keeps_bound_clients(&mut self, keeps: bool) {
        if std::mem::replace(&mut self.keeps_bound_clients, keeps) == keeps {
            return;
        }
        let suspected = self.checks.iter().filter(|check| check.suspicion.is_some());
        for id in suspected.flat_map(|check| &check.servers) {
            self.services.edit(id.vs);
        }
        for vs in &self.overdue_services {
            self.services.edit(*vs);
        }
    }

    /// Returns why a real server is a suspect, if it is one.
    pub(crate) fn suspicion(&self, id: ServerId) -> Option<Reason> {
        suspicion(&self.services[id.vs], id.rs, &self.checks).map(|(reason, _)| reason)
    }

    /// Returns true if a server is diverted for a failed fast probe. One that is merely overdue has not failed anything.
    pub(crate) fn is_failing_suspect(&self, id: ServerId) -> bool {
        self.server(id).health().suspected && has_failed_probe(self.server(id), &self.checks)
    }

    /// Iterates over the checks of a virtual server whose fast probes have failed.
    pub(crate) fn suspected_checks(&self, vs: u32) -> impl Iterator<Item = &MonitoredCheck> {
        let checks = self.services[vs].servers().flat_map(|(id, ..)| self.checks_of(id));
        checks.filter(|check| check.suspicion().is_some())
    }
}

/// Returns why a real server is a suspect, and how certain that is.
fn suspicion(service: &MonitoredService, rs: u32, checks: &CheckSet) -> Option<(Reason, Evidence)> {
    if let Some((reason, evidence)) = failed_probe(service.server(rs), checks) {
        return Some((reason.clone(), evidence));
    }
    match overdue_checks::pace(service, rs, checks)? {
        Pace::Overdue(waited) => Some((Reason::Overdue(waited), Evidence::Weak)),
        Pace::Quick | Pace::Slow => None,
    }
}

pub(super) fn has_failed_probe(server: &MonitoredServer, checks: &CheckSet) -> bool {
    failed_probe(server, checks).is_some()
}

/// Returns the best reason and the strongest evidence among a real server's failed fast probes.
fn failed_probe<'c>(server: &MonitoredServer, checks: &'c CheckSet) -> Option<(&'c Reason, Evidence)> {
    let own = checks.of(server);
    let failed = own.filter_map(|check| Some((check.suspicion()?, check)));
    let (reason, _) = failed.clone().min_by_key(|(reason, _)| **reason != Reason::Refused)?;
    Some((reason, failed.map(|(reason, check)| Evidence::of(reason, check)).max()?))
}

/// Diverts new clients from exactly these real servers, and adds an event for each change.
pub(in crate::monitor) fn apply(
    service: &mut MonitoredService,
    diverted: &[u32],
    checks: &CheckSet,
    events: &mut Vec<Event>,
) {
    let has_persistence = service.config().persistence.is_some();
    for rs in 0..service.config().real_servers.len() as u32 {
        let is_diverted = diverted.contains(&rs);
        if service.server(rs).health().suspected == is_diverted {
            continue;
        }
        service.server_mut(rs).set_suspected(is_diverted);
        let id = ServerId { vs: service.index(), rs };
        let endpoint = *service.config().real_servers[rs as usize].endpoint;
        let kind = match suspicion(service, rs, checks) {
            Some((why, _)) if is_diverted => EventKind::Suspected(id, endpoint, why, has_persistence),
            _ if service.server(rs).health().up => EventKind::Cleared(id, endpoint),
            // Going down has an event of its own.
            _ => continue,
        };
        events.push(service.event(kind));
    }
}
