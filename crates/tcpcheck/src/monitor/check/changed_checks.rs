//! Follows the checks that a reload has changed until they pass, for `vrrpd reload --all`. This affects no server's state.

use std::time::Duration;

use lvs_core::time::Time;
use lvs_protocol::tcpcheck::UnprovenService;

use super::vip_probes::Purpose;
use crate::checks::outcome::Outcome;
use crate::config::service_names::name;
use crate::monitor::{CheckSet, MonitoredCheck, MonitoredServer, MonitoredService};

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

/// Makes the first attempts of all changed checks due soon. Returns the checks that have moved, with their new times.
pub(crate) fn skip_warmup(checks: &mut CheckSet, now: Time) -> Vec<(u32, Time)> {
    let mut moved = Vec::new();
    for number in 0..checks.end() as u32 {
        let is_needed = checks.is_needed(number);
        let Some(check) = checks.get_mut(number) else { continue };
        if !matches!(check.attempts.trial(), Trial::Awaited | Trial::Postponed) {
            continue;
        }
        check.attempts.note_reload(true);
        let due = now + Duration::from_millis(u64::from(number % SPREAD_MILLIS));
        if !check.is_idle && is_needed && due < check.state.due() {
            check.state.set_due(due);
            moved.push((number, due));
        }
    }
    moved
}

/// Returns the services in which no server has passed its changed checks.
pub(crate) fn unproven_services(services: &[MonitoredService], checks: &CheckSet) -> Vec<UnprovenService> {
    let checked = services.iter().filter(|service| !checks.is_suspended(service.index()));
    checked.filter_map(|service| unproven_service(service, checks)).collect()
}

/// Returns true if a reload has changed the checks of all of a service's servers, and none has passed them yet.
pub(in crate::monitor) fn is_on_trial(service: &MonitoredService, checks: &CheckSet) -> bool {
    let least_proven = service.servers().filter_map(|(.., server)| least_proven_check(server, checks));
    least_proven.map(|check| check.attempts.trial()).min().is_some_and(|best| best != Trial::Over)
}

fn unproven_service(service: &MonitoredService, checks: &CheckSet) -> Option<UnprovenService> {
    let (mut is_pending, mut failure) = (false, None);
    for (.., server) in service.servers() {
        let Some(check) = least_proven_check(server, checks) else { continue };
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
fn least_proven_check<'c>(server: &MonitoredServer, checks: &'c CheckSet) -> Option<&'c MonitoredCheck> {
    let probe = server.probe_check().and_then(|number| checks.get(number));
    let deciding = server.all_checks().filter_map(|(number, purpose)| match purpose {
        Purpose::Probe => None,
        Purpose::Standby if probe?.attempts.trial() != Trial::Failed => probe,
        Purpose::Standby | Purpose::Regular => checks.get(number),
    });
    deciding.max_by_key(|check| check.attempts.trial())
}
