//! `--fail-open`: selects the failed servers that get clients because they respond, and no other server could carry their load.
//!
//! In a peak, the health page waits in the same queue as the clients. Removing a busy server then cuts its requests, and
//! overloads the next one. One passed check does not end the peak, because the server may be new, or have passed by luck.
//!
//! Failed servers are kept or restored while their service has no *steady* server: one that is up, and none
//! of whose retries has timed out for 10 seconds. No rule counts drained servers or those with weight 0.
//! The modules `steadiness`, `responses` and `patient_checks` collect the facts that the rules use.
//!
//! # Which servers are kept
//! - A server *qualifies* only if it had clients when it failed. Once removed, it returns only if the service
//!   lost its last steady server within [`QUALIFYING_TIME`] of the first failed attempt. It then stays
//!   qualified until it is up.
//! - A *slow* server is kept. Its HTTP or SMTP check connects, but times out.
//! - A server that has answered with an error since it last passed is kept only while none is up, and more
//!   than half of the servers have done so. One that drains itself therefore stays out. So does one that has
//!   never passed a check that another server has passed, such as the replica of a database.
//! - Three attempts in a row without a connection remove a kept server, as does a failed `--via vip` probe
//!   that is not ignored.
//! - The last server stays as without the option if these rules keep none, or if it went down with an error
//!   while it had all clients.
//!
//! # When a peak begins and ends
//! - A peak begins when a slow server is kept. One steady server of any weight, such as a canary, prevents
//!   that, but does not end a peak.
//! - A peak ends when one server has been up, with clients, for 20 seconds, or half of the servers for
//!   10 seconds. A retry that times out restarts that time, but a failed attempt whose retry passes does not.
//!   Hung servers therefore stay for as long as retries of all other servers keep timing out.
//! - That half ignores the servers that are unreachable, answer with an error, or do not qualify.
//! - A peak goes on while no server is reachable, because full backlogs look the same.
//! - When a single server ends the peak, each slow server stays until it misses a *patient check*, is up, or
//!   half of the servers have recovered. A patient check is an extra attempt whose timeout is 8 seconds, or
//!   `--timeout` if that is longer.
//!
//! # Effects
//! - A kept server is down for the status, the metrics, a roll and `vrrpd --follow-checks`. It finishes its
//!   connections after a drain, and needs no slow start when it is up again.
//! - A director that has lost a service's quorum in a peak keeps its low priority until the peak has ended.
//!   A roll restores the priority, but a plain drain does not.
//! - A restart keeps the kept servers, and restores no others.

use std::collections::BTreeSet;
use std::time::Duration;

use lvs_core::time::Time;
use lvs_protocol::tcpcheck::Symptom;

use super::facts::{ServerFacts, ServiceFacts};
use crate::monitor::check::responses::Response;
use crate::monitor::server::steadiness::Recovery;

/// A removed server returns only if the service loses its last steady server within this time of the first failed attempt.
/// One that has been failing for longer is probably broken, or fails on purpose.
const QUALIFYING_TIME: Duration = Duration::from_secs(30);

/// The result of the rule, whether or not the option is on.
#[derive(Default)]
pub(super) struct Selection {
    /// The failed servers that take part in the service's current trouble. They stay qualified until they are up.
    pub qualified: Vec<u32>,
    /// The qualified servers that should get clients.
    pub serving: BTreeSet<u32>,
    /// The servers that were drained or set to weight 0 while kept. They stay to finish their requests.
    pub finishing: Vec<u32>,
    /// The worst symptom for which a server is selected, unless none has shown one yet.
    pub symptom: Option<Symptom>,
    /// True from the selection of a slow server until the service has recovered.
    pub is_in_peak: bool,
}

pub(super) fn select(service: &ServiceFacts, is_on: bool) -> Selection {
    let mut selection = Selection::default();
    let pool = Pool::count(service);
    let has_half_recovered = has_half_recovered(service);
    selection.is_in_peak = is_on && service.is_in_peak && !has_one_recovered(service) && !has_half_recovered;
    let is_calm = pool.steady > 0 && !selection.is_in_peak;
    if is_calm && (!is_on || has_half_recovered) {
        return selection;
    }

    for server in &service.servers {
        if !qualifies(server, service.now) || (is_calm && !outlasts_peak(server)) {
            continue;
        }
        selection.qualified.push(server.index);
        if !pool.needs(server) {
            continue;
        }
        if is_enabled(server) {
            selection.serving.insert(server.index);
            selection.is_in_peak |= !is_calm && server.response == Response::Failing(Symptom::Slow);
            selection.symptom = selection.symptom.max(server.response.symptom());
        } else if server.health.kept && !server.health.removed {
            selection.finishing.push(server.index);
        }
    }

    if pool.up == 0 && selection.symptom == Some(Symptom::Slow) {
        selection.serving.extend(last_server_with_error(&service.servers));
    }
    selection
}

/// Returns true if a kept server stays when a single other one has ended the peak, because it is slow and not hung.
fn outlasts_peak(server: &ServerFacts) -> bool {
    let works = match server.response {
        Response::Failing(Symptom::Slow) => !server.has_missed_patient_check,
        Response::Unknown | Response::Passing => server.failed_by_timeout,
        Response::Unreachable | Response::Failing(Symptom::Error) => false,
    };
    works && server.health.kept && server.is_qualified
}

/// Returns true if a server has carried its share for so long that those that are still slow may be hung.
fn has_one_recovered(service: &ServiceFacts) -> bool {
    let mut up = service.servers.iter().filter(|server| is_enabled(server) && server.health.up);
    up.any(|server| server.recovery == Recovery::Lasting)
}

/// Returns true if at least half of the servers that share a peak's load have recovered, if only briefly.
///
/// The others do not count. Otherwise, servers that are dead or fail on purpose would keep a hung one in service.
fn has_half_recovered(service: &ServiceFacts) -> bool {
    let (mut sharing, mut recovered) = (0, 0);
    for server in service.servers.iter().filter(|server| is_enabled(server)) {
        let is_busy = match server.response {
            Response::Unreachable | Response::Failing(Symptom::Error) => false,
            Response::Failing(Symptom::Slow) => qualifies(server, service.now),
            Response::Unknown | Response::Passing => server.health.kept,
        };
        sharing += usize::from(server.health.up || is_busy);
        recovered += usize::from(server.health.up && server.recovery != Recovery::None);
    }
    // A peak goes on while no server is reachable, because full backlogs look the same.
    recovered > 0 && 2 * recovered >= sharing
}

/// Returns the server that had all clients when its health page began to fail. It stays as it would without the option,
/// because the slow ones that return beside it may be hung.
fn last_server_with_error(servers: &[ServerFacts]) -> Option<u32> {
    let serving: Vec<_> = servers.iter().filter(|server| server.serves && is_enabled(server)).collect();
    for server in &serving {
        let was_last = serving.len() == 1 || server.health.kept;
        if was_last && !server.failed_by_timeout && server.response == Response::Failing(Symptom::Error) {
            return Some(server.index);
        }
    }
    None
}

/// Returns true if the administrator wants the server to get clients.
fn is_enabled(server: &ServerFacts) -> bool {
    server.configured_weight > 0 && !server.health.drained
}

fn qualifies(server: &ServerFacts, now: Time) -> bool {
    if server.health.up {
        return false;
    }
    // With long timeouts, the retries alone can outlast the qualifying time.
    let is_recent = |began| server.serves || now.since(began) <= QUALIFYING_TIME;
    server.is_qualified || server.failure.is_some_and(|failure| is_recent(failure.began))
}

/// The enabled servers of a service, counted by their state.
#[derive(Default)]
struct Pool {
    all: usize,
    up: usize,
    steady: usize,
    /// Those that have responded with an error since they last passed.
    with_error: usize,
    /// Those that are down, and have not been checked since a restart or reload.
    unchecked: usize,
    /// Those that have passed their checks at some time.
    proven: usize,
}

impl Pool {
    fn count(service: &ServiceFacts) -> Self {
        let mut pool = Self::default();
        for server in service.servers.iter().filter(|server| is_enabled(server)) {
            // A new server is up before its first attempt, but must pass to replace the kept ones.
            let is_up = server.health.up && (server.has_passed || !service.fails_open);
            pool.all += 1;
            pool.up += usize::from(is_up);
            pool.steady += usize::from(is_up && !server.is_unsteady);
            pool.with_error += usize::from(server.has_error);
            pool.unchecked += usize::from(!server.health.up && server.response == Response::Unknown);
            pool.proven += usize::from(server.has_passed);
        }
        pool
    }

    /// Returns true if clients are better off with this failed server than without it, given that the others cannot carry the load.
    fn needs(&self, server: &ServerFacts) -> bool {
        match server.response {
            Response::Unreachable => false,
            Response::Failing(Symptom::Slow) => true,
            Response::Failing(Symptom::Error) => self.up == 0 && self.shares_error_of(server),
            // The server waits for its first attempt, `--rise` or a hold-down.
            Response::Unknown | Response::Passing => server.health.kept,
        }
    }

    /// Returns true if a server's error probably has a common cause. Otherwise the server may be draining itself.
    fn shares_error_of(&self, server: &ServerFacts) -> bool {
        if server.health.kept {
            return 2 * (self.with_error + self.unchecked) > self.all;
        }
        // A replica never passes the check that its primary passes.
        let may_be_replica = !server.has_passed && self.proven > 0;
        !may_be_replica && 2 * self.with_error > self.all
    }
}
