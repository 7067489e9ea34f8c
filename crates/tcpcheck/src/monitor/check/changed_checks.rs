//! Follows the checks that a reload has changed until they pass, for `vrrpd reload --all`. This affects no server's state.

use std::time::Duration;

use lvs_core::time::Time;
use lvs_protocol::tcpcheck::UnprovenService;

use super::vip_probes::Purpose;
use crate::checks::outcome::Outcome;
use crate::config::service_names::name;
use crate::monitor::{Monitor, MonitoredCheck, MonitoredServer, MonitoredService};

/// The time over which the first attempts are spread if the warmup is skipped.
const SPREAD_MILLIS: u32 = 1000;

/// What a check has shown since a reload added or changed it. A server has the last state that any of its checks has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Trial {
    /// The check has passed, or no reload has changed it.
    #[default]
    Over,
    /// The first attempt has not finished.
    Awaited,
    /// Likewise, but another reload has followed, which must not wait for it.
    Postponed,
    /// Every attempt has failed. Further reloads keep this state, so that repeating one repeats its warning.
    Failed,
}

impl Trial {
    pub(super) fn after_attempt(self, outcome: &Outcome) -> Self {
        match outcome {
            Outcome::Pass { .. } => Self::Over,
            Outcome::Fail(_) if self != Self::Over => Self::Failed,
            _ => self,
        }
    }

    pub(super) fn after_reload(self, has_changed: bool) -> Self {
        match self {
            _ if has_changed => Self::Awaited,
            Self::Awaited => Self::Postponed,
            _ => self,
        }
    }
}

impl Monitor {
    /// Makes the first attempts of all changed checks due soon. Returns the checks that have moved, with their new times.
    pub(crate) fn skip_warmup(&mut self, now: Time) -> Vec<(u32, Time)> {
        let mut moved = Vec::new();
        for (number, check) in (0..).zip(&mut self.checks) {
            let Some(check) = check else { continue };
            if !matches!(check.attempts.trial(), Trial::Awaited | Trial::Postponed) {
                continue;
            }
            check.attempts.note_reload(true);
            let is_suspended = check.servers.iter().all(|id| self.suspended.contains(&id.vs));
            let due = now + Duration::from_millis(u64::from(number % SPREAD_MILLIS));
            if !check.is_idle && !is_suspended && due < check.state.due() {
                check.state.set_due(due);
                moved.push((number, due));
            }
        }
        moved
    }

    /// Returns the services in which no server has passed its changed checks.
    pub(crate) fn unproven_services(&self) -> Vec<UnprovenService> {
        let checked = self.services().iter().filter(|service| !self.is_suspended(service.index()));
        checked.filter_map(|service| self.unproven_service(service)).collect()
    }

    /// Returns true if a reload has changed the checks of all of a service's servers, and none has passed them yet.
    pub(in crate::monitor) fn is_on_trial(&self, service: &MonitoredService) -> bool {
        let checks = service.servers().filter_map(|(.., server)| self.least_proven_check(server));
        checks.map(|check| check.attempts.trial()).min().is_some_and(|best| best != Trial::Over)
    }

    fn unproven_service(&self, service: &MonitoredService) -> Option<UnprovenService> {
        let (mut is_pending, mut failure) = (false, None);
        for (.., server) in service.servers() {
            let Some(check) = self.least_proven_check(server) else { continue };
            match (check.attempts.trial(), check.attempts.last()) {
                (Trial::Over | Trial::Postponed, _) => return None,
                (Trial::Failed, Some(Outcome::Fail(why) | Outcome::Unknown(why))) => {
                    failure.get_or_insert_with(|| format!("{}: {why}", check.key.task));
                }
                _ => is_pending = true,
            }
        }
        (is_pending || failure.is_some()).then(|| UnprovenService {
            name: name(service.config()),
            is_pending,
            failure,
        })
    }

    /// A failed `--via vip` probe proves nothing, because a firewall may admit only clients. Its standby then decides.
    fn least_proven_check(&self, server: &MonitoredServer) -> Option<&MonitoredCheck> {
        let probe = server.probe_check().and_then(|number| self.check(number));
        let deciding = server.all_checks().filter_map(|(number, purpose)| match purpose {
            Purpose::Probe => None,
            Purpose::Standby if probe?.attempts.trial() != Trial::Failed => probe,
            Purpose::Standby | Purpose::Regular => self.check(number),
        });
        deciding.max_by_key(|check| check.attempts.trial())
    }
}
