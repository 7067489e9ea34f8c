//! Decides when the failure of an implicit check counts. Until then, the attempt counts as passed.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use lvs_core::ipvs::table::ServiceKey;
use lvs_core::time::Time;

use crate::checks::Task;
use crate::checks::outcome::{Outcome, Reason};
use crate::config::build_checks::ServerId;
use crate::monitor::{Monitor, MonitoredCheck};

/// What the attempts have shown, across reloads.
pub(crate) struct Excuses {
    started: Time,
    /// When a server that gets clients last had a valid certificate, by service.
    valid_certificates: HashMap<ServiceKey, Time>,
    /// Since when each check has found an expired certificate.
    expired_since: HashMap<Arc<Task>, Time>,
}

impl Excuses {
    pub(crate) fn new(now: Time) -> Self {
        Self { started: now, valid_certificates: HashMap::new(), expired_since: HashMap::new() }
    }

    /// Returns the outcome that counts for an attempt. A failure that does not count is kept for the status.
    ///
    /// `has_neighbor_entry` returns true if the kernel knows the MAC address of a host, perhaps from the admin.
    pub(crate) fn apply(
        &mut self,
        monitor: &mut Monitor,
        (number, outcome): (u32, Outcome),
        has_neighbor_entry: impl Fn(IpAddr) -> bool,
        now: Time,
    ) -> Outcome {
        let Some(check) = monitor.checks.get(number) else { return outcome };
        let is_excused = match &*check.key.task {
            Task::Host(dial) => excuses_host(check, &outcome, || has_neighbor_entry(dial.to.addr)),
            Task::Http(http) if http.rejects_expired => {
                self.excuses_certificate(monitor, check, &outcome, now)
            }
            _ => return outcome,
        };

        let (outcome, excused) = match outcome {
            Outcome::Fail(why) | Outcome::Unknown(why) if is_excused => {
                (Outcome::pass(Duration::ZERO), Some(Box::new(why)))
            }
            outcome => (outcome, None),
        };
        if let Some(check) = monitor.checks.get_mut(number) {
            if matches!((&*check.key.task, &outcome, &excused), (Task::Host(_), Outcome::Pass { .. }, None)) {
                check.vip_trust.record_pass(now);
            }
            check.excused = excused;
        }
        outcome
    }

    /// An expired certificate is better than no server, so it counts only while each of its services has a valid one.
    fn excuses_certificate(
        &mut self,
        monitor: &Monitor,
        check: &MonitoredCheck,
        outcome: &Outcome,
        now: Time,
    ) -> bool {
        let service = |id: &ServerId| monitor.services[id.vs].keys().first().copied();
        if matches!(outcome, Outcome::Pass { .. }) {
            self.expired_since.remove(&check.key.task);
            let serving = check.servers.iter().filter(|id| gets_clients(monitor, **id));
            self.valid_certificates.extend(serving.filter_map(service).map(|key| (key, now)));
        }
        if *outcome != Outcome::Fail(Reason::ExpiredCertificate) {
            return false;
        }

        // An earlier pass proves nothing, because the servers often share one certificate.
        let since = *self.expired_since.entry(Arc::clone(&check.key.task)).or_insert(now);
        // Within this time, every other server has had an attempt.
        let round = check.key.schedule.interval + check.key.schedule.timeout;
        if now.since(self.started) < round && !check.state.is_up() {
            return false;
        }
        let has_valid = |key| {
            self.valid_certificates.get(&key).is_some_and(|seen| *seen > since && now.since(*seen) < round)
        };
        !check.servers.iter().filter_map(service).all(has_valid)
    }
}

/// A host may always have ignored pings, or have a static entry instead of ARP.
fn excuses_host(check: &MonitoredCheck, outcome: &Outcome, has_neighbor_entry: impl Fn() -> bool) -> bool {
    match outcome {
        Outcome::Pass { .. } => false,
        Outcome::Unknown(_) => true,
        Outcome::Fail(_) if check.vip_trust.is_proven() => false,
        Outcome::Fail(Reason::NoArpReply) => has_neighbor_entry(),
        Outcome::Fail(_) => true,
    }
}

fn gets_clients(monitor: &Monitor, id: ServerId) -> bool {
    let health = monitor.server(id).health();
    health.up && !health.drained && *monitor.services.configured(id).weight > 0
}
