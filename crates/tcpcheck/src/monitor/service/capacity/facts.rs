//! Reduces the state of a service and its checks to the values on which the capacity rules depend.

use lvs_core::desired::ServerHealth;
use lvs_core::time::Time;

use super::FailOpenEffect;
use crate::checks::response_times::Pace;
use crate::monitor::CheckSet;
use crate::monitor::MonitoredService;
use crate::monitor::check::responses::{Response, has_error, responds};
use crate::monitor::check::{overdue_checks, patient_checks};
use crate::monitor::server::real_server::Failure;
use crate::monitor::server::steadiness::Recovery;
use crate::monitor::service::divert_suspects;

pub(in crate::monitor) struct ServiceFacts {
    pub servers: Vec<ServerFacts>,
    pub is_sorry_active: bool,
    /// The live weight below which the sorry server takes over, or 0 without one.
    pub sorry_threshold: u32,
    /// True if `--fail-open` kept servers in the previous decision.
    pub fails_open: bool,
    /// True if the previous decision found the service in a peak.
    pub is_in_peak: bool,
    pub now: Time,
}

pub(in crate::monitor) struct ServerFacts {
    pub index: u32,
    /// Its fields `kept` and `suspected` hold the previous decision.
    pub health: ServerHealth,
    pub configured_weight: u32,
    /// The weight after manual edits, even if the server is down, or 0 if it is drained.
    pub full_weight: u64,
    /// The weight after manual edits, or 0 if the server is down or drained.
    pub live_weight: u64,
    /// True if the previous table had the server in service.
    pub serves: bool,
    /// When the server last went up or down.
    pub changed: Time,
    pub failure: Option<Failure>,
    /// True if each of its checks has passed at some time.
    pub has_passed: bool,
    /// True if the latest attempts got a response, even an error.
    pub responds: bool,
    /// True if the server responds, or has not used up its retries since it did.
    pub responded_recently: bool,
    pub response: Response,
    /// True if the server has responded with an error since it last passed.
    pub has_error: bool,
    /// True if a timeout took the server down.
    pub failed_by_timeout: bool,
    /// True if one of its retries has timed out recently.
    pub is_unsteady: bool,
    /// True if the server has failed its latest attempt with a longer timeout too.
    pub has_missed_patient_check: bool,
    pub recovery: Recovery,
    /// True if an earlier decision has qualified the server for `--fail-open`.
    pub is_qualified: bool,
    /// How quickly the server answers its checks. `None` without `--suspect-after`.
    pub pace: Option<Pace>,
    pub has_failed_probe: bool,
    /// True if the server failed a fast probe or is overdue, and the evidence outweighs the cost of moving its clients.
    pub may_divert: bool,
}

impl ServiceFacts {
    pub(in crate::monitor) fn has_overdue_server(&self) -> bool {
        self.servers.iter().any(|server| server.live_weight > 0 && server.pace.is_some_and(Pace::is_overdue))
    }
}

pub(in crate::monitor) fn collect(
    service: &MonitoredService,
    checks: &CheckSet,
    keeps_bound_clients: bool,
    now: Time,
) -> ServiceFacts {
    let mut servers = Vec::new();
    for (id, config, server) in service.servers() {
        let live_weight = match server.health().quorum_weight(config) {
            0 => 0,
            counted => service.manual_weight(id.rs).map_or(counted, u64::from),
        };
        let full_weight = service.manual_weight(id.rs).or(server.health().weight).unwrap_or(*config.weight);
        servers.push(ServerFacts {
            index: id.rs,
            health: *server.health(),
            configured_weight: *config.weight,
            full_weight: if server.health().drained { 0 } else { full_weight.into() },
            live_weight,
            serves: server.serves(),
            changed: server.changed(),
            failure: server.failure(),
            has_passed: server.has_passed_all(checks),
            responds: responds(server, checks, false),
            responded_recently: responds(server, checks, true),
            response: Response::of(server, checks),
            has_error: has_error(server, checks),
            failed_by_timeout: server.died().is_some_and(|(_, reason)| reason.is_timeout()),
            is_unsteady: server.slow_at().is_some(),
            has_missed_patient_check: patient_checks::has_missed(server, checks),
            recovery: server.recovery(),
            is_qualified: server.is_qualified(),
            pace: overdue_checks::pace(service, id.rs, checks),
            has_failed_probe: divert_suspects::has_failed_probe(server, checks),
            may_divert: divert_suspects::may_divert(service, id.rs, checks, live_weight, keeps_bound_clients),
        });
    }

    let vs = service.config();
    let sorry_threshold = if vs.sorry.is_some() { vs.quorum.saturating_sub(*vs.hysteresis) } else { 0 };
    let fails_open = matches!(service.fail_open(), FailOpenEffect::Keeps(_));
    ServiceFacts {
        servers,
        is_sorry_active: service.is_sorry_active(),
        sorry_threshold,
        fails_open,
        is_in_peak: service.is_in_peak(),
        now,
    }
}
